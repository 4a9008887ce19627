package history

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/quorate/quorate/internal/env"
)

// Scrub reads all segments from the disk, not from the page cache, and returns the paths of those with new damage. The
// damaged entries become gaps with [ReasonDamage], which are filled like other gaps. Scrub calls pace with the number of
// bytes after each entry, and stops if pace returns an error. It may only be called while Run runs.
func (h *History) Scrub(ctx context.Context, pace func(bytes int) error) (damaged []string) {
	s := &h.store
	s.mu.Lock()
	list := s.list
	s.mu.Unlock()
	for _, seg := range list {
		cause := s.checkSegment(seg, pace)
		if ctx.Err() != nil {
			break
		}
		if cause == nil {
			s.checkIndex(seg)
			continue
		}
		before := h.metrics.Damaged.Load()
		if err := s.rescan(seg.name, cause); err != nil {
			h.cfg.Logger.Warn("history file not checked", "file", seg.name, "error", err)
		}
		if h.metrics.Damaged.Load() > before {
			damaged = append(damaged, filepath.Join(h.cfg.Dir, seg.name))
			h.filler.wake()
		}
	}
	return damaged
}

// checkSegment returns an error if the header of a segment, or an entry in one of its runs, cannot be read.
func (s *store) checkSegment(seg *segment, pace func(int) error) error {
	file, err := s.cfg.Env.FS.OpenFile(filepath.Join(s.cfg.Dir, seg.name), os.O_RDONLY|env.Uncached, 0)
	if err != nil {
		return err
	}
	defer file.Close() // opened only for reading, so the error does not matter
	head := make([]byte, headerBytes)
	if _, err := file.ReadAt(head, 0); err != nil {
		return short(err)
	}
	if _, err := decodeHeader(head); err != nil {
		return err
	}
	for _, r := range seg.runs {
		in := bufio.NewReaderSize(io.NewSectionReader(file, r.start, r.end-r.start), readBufferBytes)
		for at, chain := r.start, r.before.Chain; at < r.end; {
			i, size, err := readFrame(in)
			if err == nil && i.before.Chain != chain {
				err = fmt.Errorf("%w: the entry at offset %d does not follow the one before", errDamaged, i.BaseOffset)
			}
			if err == nil {
				err = pace(size)
			}
			if err != nil {
				return err
			}
			at, chain = at+int64(size), i.Chain
		}
	}
	return nil
}

// checkIndex writes the index of a closed segment again if it is missing or damaged.
func (s *store) checkIndex(seg *segment) {
	if !seg.indexed {
		return
	}
	data, _ := env.ReadFile(uncachedFS{s.cfg.Env.FS}, filepath.Join(s.cfg.Dir, seg.name+indexSuffix))
	s.wmu.Lock()
	defer s.wmu.Unlock()
	if !bytes.Equal(data, encodeIndex(seg)) && slices.Contains(s.list, seg) {
		s.writeIndex(seg)
	}
}

// isUnusable reports whether the error of a scan means that no part of the file can be used.
func isUnusable(err error) bool {
	return errors.Is(err, errDamaged) || errors.Is(err, errTorn) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.EIO)
}

// uncachedFS opens files for reading from the disk, not from the page cache.
type uncachedFS struct{ env.FS }

// OpenFile implements env.FS.
func (f uncachedFS) OpenFile(name string, flag int, perm fs.FileMode) (env.File, error) {
	return f.FS.OpenFile(name, flag|env.Uncached, perm)
}
