package history

import (
	"context"
	"sync"
	"time"

	"github.com/quorate/quorate/fsm"
)

// syncDelay is the longest time for which written entries are not synced. The Raft log usually still contains them.
const syncDelay = time.Second

// History stores the applied metadata entries of one controller in files. [New] creates it. Entries are written while
// Run runs.
type History struct {
	cfg     Config
	metrics Metrics
	store   store
	queue   queue
	readers chan struct{}
	filler  filler

	// The following fields are used only by the writer's goroutine.
	opened  bool
	failing bool
	lost    Reason
}

// New returns a History. It checks the configuration and does not open any file.
func New(cfg Config) (*History, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	h := &History{cfg: cfg, readers: make(chan struct{}, readersMax)}
	h.store = store{cfg: &h.cfg, metrics: &h.metrics}
	h.queue = queue{entriesMax: cfg.QueueEntriesMax, bytesMax: cfg.QueueBytesMax, wake: make(chan struct{}, 1)}
	h.filler = filler{h: h, tried: map[Gap]attempt{}, found: make(chan struct{}, 1)}
	return h, nil
}

// Metrics returns the counters of the history.
func (h *History) Metrics() *Metrics { return &h.metrics }

// Bytes returns the size of the segments on disk.
func (h *History) Bytes() int64 { return h.store.bytes() }

// Open reads the existing files. If this fails, Open logs the error and Run tries again. The controller can continue
// without its history.
func (h *History) Open() {
	if err := h.store.open(); err != nil {
		h.fail("not opened", err)
		return
	}
	h.opened = true
}

// Offer adds applied entries in order. It only copies pointers and never waits.
func (h *History) Offer(entries []*fsm.Entry) {
	if n := h.queue.putEntries(entries); n > 0 {
		h.metrics.Dropped.Add(int64(n))
	}
}

// Missed must be called if the caller could not pass some applied entries to [History.Offer]. The history then records
// a gap.
func (h *History) Missed() { h.queue.putLost() }

// Restored must be called when the state machine has loaded a snapshot. m is the log position of the snapshot.
// recovered is the log position of the last record that the newest offline recovery could save, or the zero Mark if
// there was no recovery.
func (h *History) Restored(m, recovered Mark) { h.queue.putRestored(restored{m, recovered}) }

// Run writes entries, applies retention and fills gaps until the context ends.
func (h *History) Run(ctx context.Context) {
	var parts sync.WaitGroup
	parts.Go(func() { h.filler.run(ctx) })
	h.write(ctx)
	parts.Wait()
	h.store.close()
}

// write runs the writer's loop until the context ends.
func (h *History) write(ctx context.Context) {
	retention := time.NewTicker(h.cfg.RetentionInterval)
	defer retention.Stop()
	retry := time.NewTicker(h.cfg.RetryInterval)
	defer retry.Stop()
	var syncDue <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			h.drain()
			return
		case <-h.queue.wake:
			if h.drain(); syncDue == nil {
				syncDue = time.After(syncDelay)
			}
		case <-syncDue:
			syncDue = nil
			h.sync()
		case <-retention.C:
			if err := h.retain(); err != nil {
				h.fail("nothing removed", err)
			}
		case <-retry.C:
			if h.failing {
				h.retry()
			}
		}
	}
}

// sync syncs the last segment. After a failure, the entries that the disk lacks become a gap at once, while the Raft log can
// still fill it.
func (h *History) sync() {
	name, err := h.store.syncLast()
	if err == nil {
		return
	}
	if err := h.store.rescan(name, err); err != nil {
		h.fail("not synced", err)
	}
	h.filler.wake()
}

func (h *History) retain() error {
	if h.failing {
		return nil
	}
	return h.store.retain(h.cfg.Env.Now())
}

// drain writes everything in the queue.
func (h *History) drain() {
	list, lost := h.queue.take()
	if lost && h.lost == ReasonNone {
		h.lost = ReasonQueue
	}
	if h.failing {
		h.metrics.Dropped.Add(int64(len(list)))
		h.lost = ReasonDisk
		return
	}
	if err := h.writeAll(list); err != nil {
		h.fail("not written", err)
		return
	}
	if h.lost != ReasonNone {
		h.skip()
	}
	if h.store.gapped.Swap(false) {
		h.filler.wake()
	}
}

// writeAll writes entries and the positions of snapshots, in the order of the queue.
func (h *History) writeAll(list []queued) error {
	var items []item
	put := func() error {
		reason := h.lost
		if reason == ReasonNone {
			reason = ReasonSnapshot
		}
		err := h.store.append(items, reason)
		items = items[:0]
		return err
	}
	for _, q := range list {
		if q.restored != nil {
			if err := put(); err != nil {
				return err
			}
			reason := ReasonSnapshot
			if h.store.tail() == q.restored.recovered {
				reason = ReasonLineage
			}
			if err := h.store.skipTo(q.restored.at, reason); err != nil {
				return err
			}
			continue
		}
		i, err := itemOf(q.entry)
		if err != nil {
			return err // cannot happen, because the state machine has already applied the entry
		}
		items = append(items, i)
	}
	return put()
}

// skip records a gap from the end of the history to the state machine's position, if the last entries were lost.
func (h *History) skip() {
	if err := h.store.skipTo(h.cfg.Position(), h.lost); err != nil {
		h.fail("not written", err)
		return
	}
	h.lost = ReasonNone
}

// fail stops writing until the next retry. The controller continues without its history.
func (h *History) fail(what string, err error) {
	h.metrics.WriteErrors.Add(1)
	if !h.failing {
		h.cfg.Logger.Warn("history stops: "+what+"; the controller continues without it", "dir", h.cfg.Dir, "error", err, "again in", h.cfg.RetryInterval)
	}
	h.failing, h.lost = true, ReasonDisk
}

// retry tries to write again after a failure. It records a gap for the entries that were lost.
func (h *History) retry() {
	if !h.opened {
		if err := h.store.open(); err != nil {
			h.metrics.WriteErrors.Add(1)
			return
		}
		h.opened = true
	}
	if err := h.store.skipTo(h.cfg.Position(), ReasonDisk); err != nil {
		h.metrics.WriteErrors.Add(1)
		return
	}
	h.failing, h.lost = false, ReasonNone
	h.cfg.Logger.Info("history continues", "dir", h.cfg.Dir, "metadataOffset", int64(h.store.tail().Offset))
	h.filler.wake()
}
