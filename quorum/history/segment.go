package history

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

const (
	segmentSuffix = ".history"
	indexSuffix   = ".index"
	fillSuffix    = ".fill"
	otherSuffix   = ".other"
	fileMode      = 0o600
	// sectorBytes is the smallest unit that a disk writes.
	sectorBytes = 512
)

// run is a part of a segment in which no entries are missing.
type run struct {
	start, end    int64 // positions in the file
	before, after Mark
	entries       int64
	lastTimeMs    int64
}

// add appends an entry of n bytes to the run.
func (r *run) add(i item, n int) {
	r.end += int64(n)
	r.after = i.after()
	r.entries++
	r.lastTimeMs = i.TimeMs
}

// segment describes one file of the history. Other goroutines may read it, so it is never changed: a changed copy
// replaces it.
type segment struct {
	name   string // without the directory
	header header
	// runs contains the parts of the segment without missing entries. There is one, or none if the segment is empty.
	// There are several if bytes in the middle are damaged.
	runs []run
	size int64 // position of the next frame
	// indexed is set if the segment is closed and has an index.
	indexed bool
}

// after returns the log position at the end of the segment.
func (s *segment) after() Mark {
	if len(s.runs) == 0 {
		return s.header.before
	}
	return s.runs[len(s.runs)-1].after
}

func (s *segment) lastTimeMs() int64 {
	if len(s.runs) == 0 {
		return s.header.timeMs
	}
	return s.runs[len(s.runs)-1].lastTimeMs
}

// segmentName returns the name of a segment's file. Segments with the same first offset have different numbers.
func segmentName(base image.MetadataOffset, number int) string {
	return fmt.Sprintf("%020d-%d%s", base, number, segmentSuffix)
}

// scanned is the result of scanning a segment's file.
type scanned struct {
	segment *segment
	// damaged contains the positions of unreadable bytes.
	damaged []int64
	// torn is the size of an incomplete frame at the end.
	torn int64
}

// scan reads a whole segment and finds its valid frames. With unsynced, the segment ends at a sector that a power loss has
// left unwritten. This is no damage, although later sectors may have been written.
func scan(fs env.FS, dir, name string, unsynced bool) (scanned, error) {
	data, err := env.ReadFile(fs, filepath.Join(dir, name))
	if err != nil {
		return scanned{}, err
	}
	h, err := decodeHeader(data)
	if err != nil {
		return scanned{}, err
	}
	out := scanned{segment: &segment{name: name, header: h}}
	s := out.segment
	at, previous := headerBytes, h.before
	for at < len(data) {
		i, n, err := frameAt(data[at:])
		if err != nil {
			next := nextFrame(data, at+1)
			if next == len(data) || unsynced && hasUnwrittenSector(data, at, next) {
				out.torn = int64(len(data) - at)
				break
			}
			out.damaged = append(out.damaged, int64(at))
			at = next
			continue
		}
		if len(s.runs) == 0 || i.before.Chain != previous.Chain || i.before.Offset < previous.Offset {
			s.runs = append(s.runs, run{start: int64(at), end: int64(at), before: i.before})
		}
		s.runs[len(s.runs)-1].add(i, n)
		at, previous = at+n, i.after()
	}
	s.size = int64(len(data)) - out.torn
	return out, nil
}

// hasUnwrittenSector reports whether a sector ends with a zero between two positions. The part of a sector that never
// reached the disk contains zeros.
func hasUnwrittenSector(data []byte, from, to int) bool {
	for at := from | (sectorBytes - 1); at < to; at += sectorBytes {
		if data[at] == 0 {
			return true
		}
	}
	return false
}

// frameAt decodes the frame at the start of data.
func frameAt(data []byte) (item, int, error) {
	n, err := frameLength(data)
	if err != nil {
		return item{}, 0, err
	}
	if n > len(data) {
		return item{}, 0, errTorn
	}
	i, err := decodeFrame(data[:n])
	return i, n, err
}

// nextFrame returns the position of the next valid frame, or the end.
func nextFrame(data []byte, from int) int {
	magic := binary.LittleEndian.AppendUint32(nil, frameMagic)
	for from < len(data) {
		found := bytes.Index(data[from:], magic)
		if found < 0 {
			break
		}
		from += found
		if _, _, err := frameAt(data[from:]); err == nil {
			return from
		}
		from++
	}
	return len(data)
}

// createSegment creates a segment's file with the header h.
func createSegment(fs env.FS, dir, name string, h header) (env.File, error) {
	path := filepath.Join(dir, name)
	file, err := fs.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, fileMode)
	if err != nil {
		return nil, err
	}
	if _, err = file.WriteAt(h.encode(), 0); err == nil {
		err = fs.SyncDir(dir)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close(), fs.Remove(path))
	}
	return file, nil
}
