package log

import (
	"errors"
	"hash/crc32"
	"io/fs"
	"math"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/internal/env"
)

// examination compares all files of one segment with each other and with the state in memory.
type examination struct {
	survey
	reading
	log *Log
	of  *segment

	// The state of the segment at the beginning.
	size            int64
	cuts            int32
	active, checked bool
	holes           []hole
	indexes         [3]indexState
	gapSum          uint32
	aborted         []abortedEntry
	newest          int64

	missing bool // the .log file
	// wrongIndex is the path of an index file that does not match the batches, or "".
	wrongIndex   string
	wrongAborted bool
	// wrongEpochs is set if the batches agree with each other, but not with the leader epochs of the log.
	wrongEpochs bool
}

// reading describes how an examination reads.
type reading struct {
	// fromDisk bypasses the page cache. Only then can a known hole turn out to be good.
	fromDisk bool
	pace     func(bytes int64) error
}

// on returns the file system for reads.
func (r reading) on(f env.FS) env.FS {
	if r.fromDisk {
		return uncachedFS{f}
	}
	return f
}

type uncachedFS struct{ env.FS }

func (f uncachedFS) OpenFile(name string, flag int, perm fs.FileMode) (env.File, error) {
	return f.FS.OpenFile(name, flag|env.Uncached, perm)
}

func (r reading) open(f env.FS, path string) (env.File, error) {
	return r.on(f).OpenFile(path, os.O_RDONLY, 0)
}

// readFile returns the first n bytes of a file, or all if n is negative. ok is false if they are missing or unreadable.
func (r reading) readFile(f env.FS, path string, n int64) (p []byte, ok bool, err error) {
	if n == 0 {
		return nil, true, nil
	}
	file, err := r.open(f, path)
	if err == nil {
		defer file.Close()
		var info fs.FileInfo
		if info, err = file.Stat(); err == nil && n < 0 {
			n = info.Size()
		}
	}
	if err == nil {
		p = make([]byte, n)
		err = readFull(file, p, 0)
	}
	if errors.Is(err, fs.ErrNotExist) || isUnreadable(err) {
		return nil, false, nil
	}
	return p, err == nil, storage("read", path, err)
}

// newDraft returns a segment whose indexes stay in memory.
func newDraft(dir string, base int64) *segment {
	s := newSegment(dir, base, time.Time{})
	for _, x := range s.allIndexes() {
		x.held = true
	}
	return s
}

// plan returns an examination of the current state of a segment. The caller must hold l.mu.
func (l *Log) plan(s *segment, how reading) *examination {
	config := l.config.Load()
	e := &examination{
		reading: how, log: l, of: s, size: s.size.Load(), cuts: s.cuts.Load(), checked: s.checked.Load(), holes: s.holeList(),
		gapSum: s.gapSum, aborted: s.abortedEntries(),
	}
	e.newest, _ = s.newest()
	e.rules = rules{
		dir: l.dir, span: Span{s.base, s.end.Load()}, mayEndEarly: s.mayEndEarly, lost: s.lost, history: l.epochs.history(),
		compacted: config.Compact || l.compactedTo() > s.base, interval: config.IndexIntervalBytes,
	}
	for i, x := range s.allIndexes() {
		e.indexes[i] = x.state()
	}
	for _, h := range e.holes {
		if h.Final || !how.fromDisk {
			e.kept = append(e.kept, h)
		}
	}
	if s.wrongIndex {
		e.wrongIndex = s.path(kindOffsetIndex)
	}
	return e
}

// inspect reads the files. It needs no lock.
func (e *examination) inspect() error {
	f, s := e.log.env.FS, e.of
	var content [3][]byte
	for i, x := range s.allIndexes() {
		p, ok, err := e.readFile(f, x.file.path(), e.indexes[i].bytes)
		if err != nil {
			return err
		}
		if content[i] = append(p, e.indexes[i].tail...); !ok {
			e.wrongIndex = x.file.path()
		}
	}
	e.index = content[0]
	if e.exact = e.checked && crc32.Checksum(content[2], castagnoli) == e.gapSum; e.exact {
		e.gaps = gapList{s.base, content[2]}
	} else if e.checked {
		e.wrongIndex = s.path(kindGaps)
	}
	e.file = &window{pace: e.pace}
	file, err := e.open(f, s.path(kindLog))
	if e.missing = errors.Is(err, fs.ErrNotExist); !e.missing {
		if err != nil {
			return storage("open", s.path(kindLog), err)
		}
		defer file.Close()
		info, err := file.Stat()
		if err != nil {
			return storage("stat", s.path(kindLog), err)
		}
		e.file.file, e.file.size = file, min(e.size, info.Size())
		if e.fromDisk && e.file.size > windowBytes {
			stop := e.file.readAhead()
			defer stop()
		}
	}
	if whole, err := e.isWholeAgain(); whole || err != nil {
		return err
	}
	return e.compare(content[1])
}

// isWholeAgain reports whether a segment with final holes has all its batches and gaps again, because a read error has
// passed or the operator has restored the file. The survey then contains this result.
func (e *examination) isWholeAgain() (bool, error) {
	if !e.fromDisk || len(e.kept) == 0 {
		return false, nil
	}
	trial := e.survey
	trial.kept, trial.exact, trial.gaps = nil, false, gapList{}
	if err := trial.run(); err != nil || len(trial.draft().holeList()) > 0 || trial.draft().gapSum != e.kept[0].GapSum {
		return false, err
	}
	e.survey = trial
	return true, nil
}

// compare surveys the batches and compares them with the indexes.
func (e *examination) compare(times []byte) error {
	c := indexCheck{base: e.of.base, offsets: e.index, times: times, aborted: e.aborted, newest: recordbatch.NoTimestamp, transactions: !e.checked}
	e.visit = c.visit
	if err := e.run(); err != nil {
		return err
	}
	e.visit = nil
	switch {
	case e.wrongIndex != "":
	case c.wrongOffsets || len(c.offsets) > 0:
		e.wrongIndex = e.of.path(kindOffsetIndex)
	case c.wrongTimes || len(c.times) > 0 || c.newest != e.newest:
		e.wrongIndex = e.of.path(kindTimeIndex)
	}
	damaged := len(e.drafts[0].holeList()) > 0
	e.wrongAborted = !e.checked && (c.wrongAborted || len(c.aborted) > 0 || damaged)
	if damaged && !e.checked {
		// Nothing has confirmed the leader epochs yet. One damaged entry contradicts many batches.
		other := e.survey
		other.history = history{}
		if err := other.run(); err != nil {
			return err
		}
		if e.wrongEpochs = other.batches > e.batches+1; e.wrongEpochs {
			e.survey = other
		}
	}
	allBytesGood := e.file.size == e.size && !slices.ContainsFunc(e.draft().holeList(), func(h hole) bool { return h.From < h.To })
	if e.checked && !e.exact && allBytesGood && e.draft().gapSum != e.gapSum {
		// The list of gaps is lost, and an offset has changed. Any batch can be the wrong one.
		e.drafts, e.starts = nil, nil
		e.beginDraft(e.span.Start, 0)
		e.addHole(hole{Span: e.span, To: e.file.size})
	}
	e.describeHoles()
	return nil
}

// describeHoles sets the fields of the holes that the survey cannot find in the file.
func (e *examination) describeHoles() {
	newest, final, gapSum := e.newest, e.gapSum != 0 || len(e.lost) > 0, e.gapSum
	if !e.checked {
		newest = math.MaxInt64
	}
	for _, h := range e.holes {
		newest, final, gapSum = max(newest, h.Newest), final || h.Final, h.GapSum
	}
	for _, d := range e.drafts {
		holes := d.holeList()
		for i := range holes {
			holes[i].Newest, holes[i].Final, holes[i].GapSum = newest, final || d.gapSum != 0, gapSum
		}
	}
}

// isSound reports whether the examination has found what was already known.
func (e *examination) isSound() bool {
	d := e.draft()
	return !e.missing && e.wrongIndex == "" && !e.wrongEpochs && d.gapSum == e.gapSum && d.end.Load() == e.span.End &&
		d.size.Load() == e.size && slices.Equal(d.holeList(), e.holes)
}

// locked is the lock for callers of examine that already hold l.mu.
type locked struct{}

func (locked) Lock()   {}
func (locked) Unlock() {}

// examine checks a segment completely. It records holes and builds wrong indexes again. It holds mu, which is &l.mu or
// locked{}, except while it reads the segment. changed reports whether a read may now have another result than before.
func (l *Log) examine(s *segment, mu sync.Locker, how reading) (changed bool, err error) {
	mu.Lock()
	defer mu.Unlock()
	for {
		if err := l.usable(); err != nil || !l.has(s) || !s.onDisk {
			return !l.has(s), err
		}
		e := l.plan(s, how)
		e.active = s == l.active()
		mu.Unlock()
		err := e.inspect()
		mu.Lock()
		if l.usable() != nil || !l.has(s) || s.cuts.Load() != e.cuts || !e.active && s.size.Load() != e.size ||
			!slices.Equal(s.holeList(), e.holes) {
			return true, l.usable()
		}
		if err != nil {
			return false, err
		}
		if e.isSound() && (e.checked || s.gaps.entries() == 0) {
			s.checked.Store(true)
			s.mayEndEarly = false
			l.distrustAborted(e)
			return false, nil
		}
		if e.missing {
			if err := l.createMissing(s); err != nil {
				return false, err
			}
		}
		if !e.active || s.size.Load() == 0 {
			return true, l.conclude(e)
		}
		if s == l.active() { // appends continue in a new segment, so that this one does not change any more
			if err := l.roll(l.env.Now()); err != nil {
				return false, err
			}
		}
	}
}

func (l *Log) has(s *segment) bool {
	list := *l.segments.Load()
	i := segmentAt(list, s.base)
	return i >= 0 && list[i] == s
}

// createMissing creates an empty file in place of the lost .log file of a segment.
func (l *Log) createMissing(s *segment) error {
	file, err := l.env.FS.OpenFile(s.path(kindLog), os.O_WRONLY|os.O_CREATE, 0o600)
	if err == nil {
		err = file.Close()
	}
	if err == nil {
		err = l.env.FS.SyncDir(l.dir)
	}
	return storage("create", s.path(kindLog), err)
}

// distrustAborted requests that the aborted transactions of an examined segment are built again, if they may be wrong.
func (l *Log) distrustAborted(e *examination) {
	if e.wrongAborted {
		l.damage.unsure, l.damage.stale = l.damage.unsure.hull(e.span), true
	}
}

// conclude replaces a segment by the result of its examination.
func (l *Log) conclude(e *examination) error {
	if e.wrongIndex != "" && len(e.draft().holeList()) == 0 && len(e.holes) == 0 {
		l.host.rebuilt(e.wrongIndex)
	}
	l.distrustAborted(e)
	if e.wrongEpochs {
		if err := l.epochs.correct(e.epochs, e.span, l.LogStartOffset()); err != nil {
			return err
		}
		l.host.rebuilt(l.epochs.path())
	}
	e.draft().setAborted(e.of.abortedEntries())
	if err := l.install(e.of, e.drafts); err != nil {
		return err
	}
	l.damage.stale = l.damage.stale || len(e.holes) > 0 // a hole may have turned out to be good
	return l.storeChecksums(storeChanged)
}

// install replaces a segment by drafts, and writes their indexes. The first draft has the same .log file as the segment.
// The files of the other ones must exist.
func (l *Log) install(old *segment, drafts []*segment) error {
	list := *l.segments.Load()
	at := slices.Index(list, old)
	for _, s := range drafts {
		s.created, s.written, s.onDisk = old.created, old.written, true
	}
	drafts[0].cuts = old.cuts // slices of the old segment must notice a later truncation
	l.truncations++           // a compaction in progress has the old segment
	l.reads.Lock()            // no read may use the index files while they change
	old.close(l.handles)
	var err error
	for _, s := range drafts {
		err = errors.Join(err, s.writeIndexes(l.handles))
	}
	l.setSegments(slices.Concat(list[:at], drafts, list[at+1:]))
	l.collectHoles()
	l.reads.Unlock()
	for _, s := range drafts {
		if err == nil {
			err = s.sync(l.handles, true)
		}
	}
	if err != nil {
		return err
	}
	return storage("sync", l.dir, l.env.FS.SyncDir(l.dir))
}

// writeIndexes replaces the index files by the entries of a draft, which is a normal segment afterwards.
func (s *segment) writeIndexes(h *handles) error {
	for _, x := range s.indexes() {
		if err := removeIfThere(h.fs, x.file.path()); err != nil {
			return err
		}
	}
	if err := removeIfThere(h.fs, s.gaps.file.path()); err != nil {
		return err
	}
	err := s.finish(h)
	for _, x := range s.allIndexes() {
		x.held, x.tail = false, slices.Clone(x.tail) // releases the memory of the written entries
	}
	return err
}
