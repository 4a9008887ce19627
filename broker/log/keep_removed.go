package log

import (
	"fmt"
	"os"
	"path/filepath"
)

// removedSuffix ends the name of a file with batches that [Log.TruncateAndKeep] has removed from the log. Only an operator
// or the deletion of the log removes such a file.
const removedSuffix = ".removed"

// TruncateAndKeep is like [Log.TruncateTo], but keeps the removed batches in the directory of the log. It is for records
// that were committed. The files have the format of segments, and the names OFFSET.TIME.removed: the offset from which a
// file has batches, and the time of the truncation in milliseconds since the Unix epoch. Whole segments are renamed, so the
// call needs at most the space of one segment.
func (l *Log) TruncateAndKeep(offset int64) (end int64, err error) {
	defer l.announce()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.keeping = true
	defer func() { l.keeping = false }()
	return l.truncate(offset)
}

func (l *Log) removedPath(offset int64) string {
	return filepath.Join(l.dir, fmt.Sprintf("%020d.%d%s", offset, l.env.Now().UnixMilli(), removedSuffix))
}

// keepSegment renames the file of a segment that a truncation removes. The caller syncs the directory.
func (l *Log) keepSegment(s *segment) error {
	if !l.keeping || !s.onDisk || s.size.Load() == 0 {
		return nil
	}
	return storage("rename", s.path(kindLog), l.env.FS.Rename(s.path(kindLog), l.removedPath(s.base)))
}

// keepTail copies and syncs the part of a segment that a truncation removes. It starts at this position and offset.
func (l *Log) keepTail(s *segment, position, offset int64) error {
	size := s.size.Load() - position
	if !l.keeping || !s.onDisk || size <= 0 {
		return nil
	}
	from, err := l.handles.acquire(&s.log, false)
	if err != nil {
		return err
	}
	defer l.handles.release(&s.log)
	path := l.removedPath(offset)
	to, err := l.env.FS.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return storage("create", path, err)
	}
	err = copyWindow(to, &window{file: from, size: position + size}, position)
	if cerr := to.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		return storage("write", path, err)
	}
	return storage("sync", l.dir, l.env.FS.SyncDir(l.dir))
}
