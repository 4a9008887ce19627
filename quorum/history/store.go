package history

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

// floorFile is the name of the file with the oldest metadata offset that retention has not removed.
const floorFile = "floor"

// store manages the segments. New entries are written to the last one.
type store struct {
	cfg     *Config
	metrics *Metrics

	// wmu serialises changes of files. It is locked before mu.
	wmu  sync.Mutex
	file env.File // the last segment's file, or nil if it is closed

	mu    sync.Mutex
	list  []*segment // ascending by offset
	floor image.MetadataOffset

	// gapped is set when a gap was found and the filler was not yet woken.
	gapped atomic.Bool
}

// noteGap counts a new gap and sets gapped, so that the filler is woken.
func (s *store) noteGap() {
	s.metrics.Gaps.Add(1)
	s.gapped.Store(true)
}

// open reads the existing files. It may be called again after an error.
func (s *store) open() error {
	s.wmu.Lock()
	defer s.wmu.Unlock()
	files := s.cfg.Env.FS
	if err := env.MakeDir(files, s.cfg.Dir, 0o700); err != nil {
		return err
	}
	floor, err := s.readFloor()
	if err != nil {
		return err
	}
	entries, err := files.ReadDir(s.cfg.Dir)
	if err != nil {
		return err
	}
	var list []*segment
	for _, e := range entries {
		name := e.Name()
		switch {
		case strings.HasSuffix(name, fillSuffix), strings.HasSuffix(name, ".tmp"):
			err = files.Remove(filepath.Join(s.cfg.Dir, name))
		case strings.HasSuffix(name, otherSuffix):
			err = s.removeOld(name)
		case strings.HasSuffix(name, segmentSuffix):
			var seg *segment
			if seg, err = s.openSegment(name); seg != nil {
				list = append(list, seg)
			}
		}
		if err != nil {
			return err
		}
	}
	slices.SortFunc(list, compareSegments)
	if err := s.reopenLast(list); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list, s.floor = list, floor
	return nil
}

// compareSegments orders segments by their first and then by their last offset. So the segments that fill a gap come
// before the segment after the gap.
func compareSegments(a, b *segment) int {
	return cmp.Or(cmp.Compare(a.header.before.Offset, b.header.before.Offset), cmp.Compare(a.after().Offset, b.after().Offset), cmp.Compare(a.name, b.name))
}

// openSegment reads the index of a segment. If there is no valid index, it scans the whole file. If the file is not a
// segment, it renames the file and returns nil.
func (s *store) openSegment(name string) (*segment, error) {
	path := filepath.Join(s.cfg.Dir, name)
	info, err := s.cfg.Env.FS.Stat(path)
	if err != nil {
		return nil, err
	}
	size, runs, err := readIndex(s.cfg.Env.FS, s.cfg.Dir, name)
	if err == nil && size == info.Size() {
		if h, err := s.readHeader(path); err == nil {
			return &segment{name: name, header: h, runs: runs, size: size, indexed: true}, nil
		}
	}
	found, err := scan(s.cfg.Env.FS, s.cfg.Dir, name, errors.Is(err, os.ErrNotExist)) // the index is written after the sync
	if errors.Is(err, errDamaged) || errors.Is(err, errTorn) {
		s.metrics.Damaged.Add(1)
		s.cfg.Logger.Error("history file refused and renamed", "file", path, "error", err)
		return nil, s.cfg.Env.FS.Rename(path, path+otherSuffix)
	}
	if err != nil {
		return nil, err
	}
	s.reportScan(path, found)
	return found.segment, nil
}

func (s *store) reportScan(path string, found scanned) {
	for _, at := range found.damaged {
		s.metrics.Damaged.Add(1)
		s.cfg.Logger.Error("history file damaged; its readable part stays in use", "file", path, "position", at)
	}
	if found.torn > 0 {
		s.cfg.Logger.Info("history file ends in an unfinished frame", "file", path, "position", found.segment.size, "bytes", found.torn)
	}
}

func (s *store) readHeader(path string) (header, error) {
	file, err := s.cfg.Env.FS.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return header{}, err
	}
	defer file.Close() // opened only for reading, so the error does not matter
	b := make([]byte, headerBytes)
	if _, err := file.ReadAt(b, 0); err != nil {
		return header{}, err
	}
	return decodeHeader(b)
}

// reopenLast opens the last segment, so that new entries can be appended to it. If the last segment has an index, it is
// complete, and reopenLast does not open it. reopenLast also writes the missing indexes of earlier segments.
func (s *store) reopenLast(list []*segment) error {
	s.closeFile()
	for i, seg := range list {
		if seg.indexed {
			continue
		}
		if i < len(list)-1 {
			s.writeIndex(seg)
			continue
		}
		file, err := s.cfg.Env.FS.OpenFile(filepath.Join(s.cfg.Dir, seg.name), os.O_RDWR, 0)
		if err != nil {
			return err
		}
		if err := file.Truncate(seg.size); err != nil {
			return errors.Join(err, file.Close())
		}
		s.file = file
	}
	return nil
}

// removeOld deletes a renamed file after the retention time. A file was renamed if it was damaged or belonged to another
// log. The first start that finds the file adds the current time to its name. The modification time is not used, because
// it may be long before the renaming, and copies and restores change it.
func (s *store) removeOld(name string) error {
	path, now := filepath.Join(s.cfg.Dir, name), s.cfg.Env.Now()
	stem := strings.TrimSuffix(path, otherSuffix)
	foundMs, err := strconv.ParseInt(strings.TrimPrefix(filepath.Ext(stem), "."), 10, 64)
	if err != nil {
		return s.cfg.Env.FS.Rename(path, fmt.Sprintf("%s.%d%s", stem, now.UnixMilli(), otherSuffix))
	}
	if now.Sub(time.UnixMilli(foundMs)) < s.cfg.RetentionTime {
		return nil
	}
	return s.cfg.Env.FS.Remove(path)
}

func (s *store) readFloor() (image.MetadataOffset, error) {
	b, err := env.ReadFile(s.cfg.Env.FS, filepath.Join(s.cfg.Dir, floorFile))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	n, err := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64)
	if err != nil || n < 0 {
		s.cfg.Logger.Error("file with the first offset of the history is damaged; using 0", "file", filepath.Join(s.cfg.Dir, floorFile))
		return 0, nil
	}
	return image.MetadataOffset(n), nil
}

// close stops writing. It syncs the last segment, so that its entries are not lost if the machine stops afterwards.
func (s *store) close() {
	s.wmu.Lock()
	defer s.wmu.Unlock()
	if s.file != nil {
		if err := s.file.Sync(); err != nil {
			s.cfg.Logger.Warn("history not synced", "error", err)
		}
	}
	s.closeFile()
}

// syncLast syncs the last segment if it is open, and returns its name.
func (s *store) syncLast() (name string, err error) {
	s.wmu.Lock()
	defer s.wmu.Unlock()
	if s.file == nil {
		return "", nil
	}
	return s.last().name, s.file.Sync()
}

// closeFile closes the current file. The caller holds wmu.
func (s *store) closeFile() {
	if s.file == nil {
		return
	}
	if err := s.file.Close(); err != nil {
		s.cfg.Logger.Warn("history file not closed", "error", err)
	}
	s.file = nil
}

// last returns the last segment, or nil. The caller holds wmu or mu.
func (s *store) last() *segment {
	if len(s.list) == 0 {
		return nil
	}
	return s.list[len(s.list)-1]
}

// tail returns the log position at the end of the history.
func (s *store) tail() Mark {
	s.mu.Lock()
	defer s.mu.Unlock()
	if seg := s.last(); seg != nil {
		return seg.after()
	}
	return begin
}

// freeName returns an unused name for a segment that starts at an offset. The caller holds wmu.
func (s *store) freeName(base image.MetadataOffset) string {
	for n := 0; ; n++ {
		name := segmentName(base, n)
		if !slices.ContainsFunc(s.list, func(o *segment) bool { return o.name == name }) {
			return name
		}
	}
}

// writeIndex writes the index of a closed segment. It only logs an error, because the next start scans a segment
// without an index.
func (s *store) writeIndex(seg *segment) {
	path := filepath.Join(s.cfg.Dir, seg.name+indexSuffix)
	if err := env.WriteFileAtomic(s.cfg.Env.FS, path, encodeIndex(seg), fileMode); err != nil {
		s.cfg.Logger.Warn("history index not written", "file", path, "error", err)
	}
}

// replace replaces the segment with the same name by seg, which is a changed copy. The caller holds wmu.
func (s *store) replace(seg *segment) {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := slices.Clone(s.list)
	for i, o := range list {
		if o.name == seg.name {
			list[i] = seg
		}
	}
	s.list = list
}

// remove deletes the files of a segment. The caller holds wmu and has removed the segment from the list.
func (s *store) remove(seg *segment) error {
	path := filepath.Join(s.cfg.Dir, seg.name)
	if err := s.cfg.Env.FS.Remove(path + indexSuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return s.cfg.Env.FS.Remove(path)
}

// renameAll renames all segments, because they belong to another log. The history is empty then. The caller holds wmu.
func (s *store) renameAll() error {
	s.closeFile()
	for _, seg := range s.list {
		path := filepath.Join(s.cfg.Dir, seg.name)
		if err := s.cfg.Env.FS.Remove(path + indexSuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := s.cfg.Env.FS.Rename(path, path+otherSuffix); err != nil {
			return err
		}
	}
	if err := s.writeFloor(0); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list, s.floor = nil, 0
	return nil
}

func (s *store) writeFloor(floor image.MetadataOffset) error {
	return env.WriteFileAtomic(s.cfg.Env.FS, filepath.Join(s.cfg.Dir, floorFile), fmt.Appendf(nil, "%d\n", floor), fileMode)
}
