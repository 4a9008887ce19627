package log

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/env"
)

const (
	// scrubProgressFile records how far the scrubber has come.
	scrubProgressFile = ".quorate_scrub"
	// scrubberWakeInterval is the longest time between two searches for logs without current checksums. It is also the
	// shortest time between two writes of scrubProgressFile during a pass.
	scrubberWakeInterval = time.Minute
	// scrubLogBytes is what the rate limit counts for the small files of each log.
	scrubLogBytes = 64 << 10
)

// scrubProgress is the content of scrubProgressFile.
type scrubProgress struct {
	// Began is the start of the newest pass, and Completed the start of the newest complete one.
	Began, Completed time.Time
	// Log and Offset are where the pass continues.
	Log    Name
	Offset int64
}

// scrubber is the state of the goroutine that checks all logs. Other goroutines use only stats.
type scrubber struct {
	progress scrubProgress
	saved    time.Time
	// next is the time at which the next bytes may be read.
	next time.Time

	mu    sync.Mutex
	stats ScrubberStats
}

// ScrubberStats describes the checks of all logs of a directory.
type ScrubberStats struct {
	// Bytes is the number of bytes that [Manager.RunScrubber] has read.
	Bytes int64
	// FilesRebuilt is the number of missing or damaged files that were built again without another replica.
	FilesRebuilt int64
	// Completed is the start of the last complete pass: all older data was checked since. It is zero before the first one.
	Completed time.Time
}

// ScrubberStats returns the current figures of [Manager.RunScrubber].
func (m *Manager) ScrubberStats() ScrubberStats {
	m.scrubber.mu.Lock()
	defer m.scrubber.mu.Unlock()
	return m.scrubber.stats
}

func (m *Manager) updateScrubberStats(change func(s *ScrubberStats)) {
	m.scrubber.mu.Lock()
	defer m.scrubber.mu.Unlock()
	change(&m.scrubber.stats)
}

// RunScrubber checks all open logs like [Log.Scrub] until ctx ends. A pass starts every Config.ScrubInterval and reads at
// most Config.ScrubBytesPerSecondMax. After a restart, it continues where it has stopped. Segments without checksums are
// checked first. RunScrubber must be called after the logs were loaded.
func (m *Manager) RunScrubber(ctx context.Context) {
	p, interval := &m.scrubber.progress, m.config.ScrubInterval
	if interval <= 0 {
		return
	}
	if ok, _ := readChecked(m.env.FS, reading{}, m.path(scrubProgressFile), p); !ok {
		*p = scrubProgress{}
	}
	m.updateScrubberStats(func(s *ScrubberStats) { s.Completed = p.Completed })
	how := reading{fromDisk: true, pace: func(bytes int64) error {
		m.updateScrubberStats(func(s *ScrubberStats) { s.Bytes += bytes })
		return m.paceScrubber(ctx, bytes)
	}}
	for {
		m.addChecksums(ctx, how)
		age := m.env.Now().Sub(p.Began)
		if !p.Began.Equal(p.Completed) || age >= interval || age < 0 {
			m.scrubAll(ctx, how)
		}
		if !env.Sleep(ctx, min(scrubberWakeInterval, max(0, interval-m.env.Now().Sub(p.Began)))) || ctx.Err() != nil {
			return
		}
	}
}

// addChecksums checks the segments that have no checksums, and writes the checksums that have changed.
func (m *Manager) addChecksums(ctx context.Context, how reading) {
	for _, l := range m.Logs() {
		var err error
		for _, s := range *l.segments.Load() {
			if !s.checked.Load() && err == nil {
				_, err = l.scrubSegment(ctx, s, how)
			}
		}
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			err = l.updateChecksums()
		}
		m.scrubFailed(l, err)
	}
}

// scrubAll starts a pass, or continues an incomplete one.
func (m *Manager) scrubAll(ctx context.Context, how reading) {
	p := &m.scrubber.progress
	if p.Began.Equal(p.Completed) {
		*p = scrubProgress{Began: m.env.Now(), Completed: p.Completed}
	}
	defer m.saveScrubProgress()
	for _, l := range m.Logs() {
		if order := l.name.Compare(p.Log); order < 0 {
			continue
		} else if order > 0 {
			p.Log, p.Offset = l.name, 0
		}
		reached := func(offset int64) {
			if p.Offset = offset; m.env.Now().Sub(m.scrubber.saved) >= scrubberWakeInterval {
				m.saveScrubProgress()
			}
		}
		err := l.scrub(ctx, p.Offset, how, reached)
		if m.paceScrubber(ctx, scrubLogBytes) != nil {
			return
		}
		m.scrubFailed(l, err)
		reached(p.Offset)
	}
	if err := m.scrubCheckpoints(how); err != nil {
		m.logger.Error("checkpoints not checked", "err", err)
	}
	p.Completed = p.Began
	m.updateScrubberStats(func(s *ScrubberStats) { s.Completed = p.Completed })
}

// scrubFailed logs an error of the scrubber, unless the log is closed or has reported the error itself.
func (m *Manager) scrubFailed(l *Log, err error) {
	if err != nil && l.usable() == nil {
		m.logger.Error("log not checked", "log", l.name.String(), "err", err)
	}
}

func (m *Manager) saveScrubProgress() {
	m.scrubber.saved = m.env.Now()
	if err := env.WriteFileAtomic(m.env.FS, m.path(scrubProgressFile), marshalChecked(m.scrubber.progress), 0o600); err != nil {
		m.logger.Warn("progress of the scrubber not saved", "err", err)
	}
}

// paceScrubber waits until the bytes that were just read do not exceed Config.ScrubBytesPerSecondMax.
func (m *Manager) paceScrubber(ctx context.Context, bytes int64) error {
	const creditMax = 100 * time.Millisecond // the time of the read itself counts
	s, now, rate := &m.scrubber, m.env.Now(), m.config.ScrubBytesPerSecondMax
	if rate <= 0 {
		return ctx.Err()
	}
	if earliest := now.Add(-creditMax); s.next.Before(earliest) {
		s.next = earliest
	}
	s.next = s.next.Add(time.Duration(float64(bytes) / float64(rate) * float64(time.Second)))
	if wait := s.next.Sub(now); wait > 0 {
		env.Sleep(ctx, wait)
	}
	return ctx.Err()
}

// scrubCheckpoints writes the checkpoints and their checksums again if they are damaged.
func (m *Manager) scrubCheckpoints(how reading) error {
	var file directoryChecksums
	var wrong []checkpointKind
	m.writing.Lock()
	ok, err := readChecked(m.env.FS, how, m.path(directoryChecksumsFile), &file)
	if err == nil && (!ok || file != m.sums.file) {
		m.rebuilt(m.path(directoryChecksumsFile))
		err = m.storeDirectoryChecksums()
	}
	for k := range checkpointKinds {
		if offsets, err := readOffsets(how.on(m.env.FS), m.path(checkpointFile[k])); err != nil || sumOfOffsets(offsets) != m.sums.current[k] {
			wrong = append(wrong, k)
		}
	}
	m.writing.Unlock()
	for _, k := range wrong {
		m.rebuilt(m.path(checkpointFile[k]))
		err = errors.Join(err, m.write(k, true))
	}
	return err
}
