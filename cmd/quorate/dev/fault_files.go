package dev

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"

	"github.com/quorate/quorate/internal/chaos"
)

// tailMax is the maximum number of bytes that the fault CutTail removes from a file.
const tailMax = 64 << 10

// segmentFile matches the files of a segment of a partition. The groups are the base offset and the extension.
var segmentFile = regexp.MustCompile(`^(\d{20})\.(log|index|timeindex|txnindex|snapshot)$`)

// checkFiles returns an error unless a node has files that a fault with this pattern can damage.
func checkFiles(n Node, pattern string) error {
	files, err := filesToDamage(n.DataDir, pattern)
	if err != nil {
		return refuse(codeInvalid, "cannot list the files %q in %s: %v", pattern, n.DataDir, err)
	}
	if len(files) == 0 {
		return refuse(codeNoFiles, "no file with content in %s matches %q; use a pattern of names, for example '*.log'", n.DataDir, pattern)
	}
	return nil
}

// damage damages the files of a node that does not run. It appends a line for each file to the log of the node.
func damage(n *Node, f chaos.Fault) error {
	files, err := filesToDamage(n.DataDir, f.Files)
	if err != nil {
		return err
	}
	log, err := os.OpenFile(n.Log, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer log.Close()
	for name, size := range files {
		at := rand.Int64N(size)
		if f.Kind == chaos.CutTail {
			at = size - 1 - at%tailMax
			err = os.Truncate(name, at)
		} else {
			err = flipByte(name, at)
		}
		if err != nil {
			return err
		}
		fmt.Fprintf(log, "quorate fault %s: %s at byte %d of %d\n", f.Kind, name, at, size)
	}
	return nil
}

// filesToDamage returns the sizes of the files below dir whose names match the pattern, by path. It omits empty files. It
// also omits all segments of a partition except the newest. The fault corrupt damages those.
func filesToDamage(dir, pattern string) (map[string]int64, error) {
	files := map[string]int64{}
	newest := map[string]string{} // base offsets by directory
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = entry.Info()
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil // a running node has removed it
		}
		if err != nil || !info.Mode().IsRegular() {
			return err
		}
		if m := segmentFile.FindStringSubmatch(entry.Name()); m != nil && m[2] == "log" {
			newest[filepath.Dir(path)] = m[1] // the walk is in lexical order
		}
		matches, err := filepath.Match(pattern, entry.Name())
		if matches && info.Size() > 0 {
			files[path] = info.Size()
		}
		return err
	})
	for path := range files {
		if m := segmentFile.FindStringSubmatch(filepath.Base(path)); m != nil && m[1] < newest[filepath.Dir(path)] {
			delete(files, path)
		}
	}
	return files, err
}

// flipByte inverts one byte of a file.
func flipByte(name string, at int64) error {
	file, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	var b [1]byte
	if _, err = file.ReadAt(b[:], at); err == nil {
		_, err = file.WriteAt([]byte{^b[0]}, at)
	}
	return errors.Join(err, file.Close())
}
