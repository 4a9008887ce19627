package log

import (
	"slices"

	"github.com/quorate/quorate/broker/recordbatch"
)

// replay follows the transactions in a part of a log. It does not change the log.
type replay struct {
	producers *producers
	unstable  unstable
	aborted   []abortedEntry
	// crossed is set if the replay has passed a hole. doubt contains the records whose marker may be in such a hole.
	crossed bool
	doubt   []Span
}

// replayFrom replays the log from the newest snapshot at or below an offset. It stops at the offset to, or before the
// first batch for which done returns true. r.producers.end is where it has stopped. The caller must hold l.mu.
func (l *Log) replayFrom(offset, to int64, done func(r *replay, b recordbatch.Batch) bool) (r *replay, err error) {
	err = l.retryingLocked(func() error {
		snapshots, err := l.listSnapshots()
		if err != nil {
			return err
		}
		r = &replay{producers: newProducers(0)}
		if err := r.producers.restore(l.env.FS, l.dir, snapshots, (*l.segments.Load())[0].base, offset); err != nil {
			return err
		}
		r.unstable.open = r.producers.openTransactions()
		start, stopped := l.LogStartOffset(), false
		err = l.eachBatch(Span{r.producers.end, to}, func(damaged Span) error {
			if damaged.End <= start {
				r.producers.forgetTransactions()
				r.unstable.open = nil
			} else if r.crossed = true; len(r.unstable.open) > 0 {
				r.doubt = append(r.doubt, Span{r.unstable.open[0].first, damaged.Start})
			}
			return nil
		}, func(b recordbatch.Batch, _ *segment) (bool, error) {
			if stopped = done != nil && done(r, b); !stopped {
				r.add(b)
			}
			return !stopped, nil
		})
		if !stopped {
			r.producers.end = to
		}
		return err
	})
	return r, err
}

func (r *replay) add(b recordbatch.Batch) {
	t, changed := r.producers.update(b, 0)
	if !changed {
		return
	}
	r.unstable.note(t)
	r.unstable.ended = nil
	if t.aborted {
		r.aborted = append(r.aborted, r.unstable.abortedEntry(t))
	}
}

// abortedEntry returns the index entry of a transaction that was just aborted.
func (u *unstable) abortedEntry(t transaction) abortedEntry {
	stable := t.last + 1
	if len(u.open) > 0 {
		stable = min(stable, u.open[0].first)
	}
	return abortedEntry{AbortedTransaction{t.producerID, t.first}, t.last, stable}
}

// forgetTransactions closes the open transactions at a hole below the log start. Their records cannot be read any more,
// and their markers may be lost. A transaction that continues is opened again by its next batch.
func (p *producers) forgetTransactions() {
	for _, e := range p.byID {
		e.transaction = noOffset
	}
}

// settleTransactions builds the state of the producers and the aborted transactions again, if damage has made them
// unreliable and has changed since. The caller must hold l.mu.
func (l *Log) settleTransactions() error {
	if l.damage.stale && l.producers.blind {
		return l.reloadProducers(l.LogEndOffset(), noNext)
	}
	return l.rebuildAborted()
}

// rebuildAborted does the part of settleTransactions that concerns the aborted transactions.
func (l *Log) rebuildAborted() error {
	d := &l.damage
	for d.stale { // the replay can find more damage
		d.stale = false
		unsure := d.unsure
		if unsure.Empty() {
			d.doubt.set(nil)
			return nil
		}
		// A transaction with records among the unsure offsets can end after them.
		r, err := l.replayFrom(max(unsure.Start, (*l.segments.Load())[0].base), l.LogEndOffset(), func(r *replay, b recordbatch.Batch) bool {
			return r.producers.end >= unsure.End && (len(r.unstable.open) == 0 || r.unstable.open[0].first >= unsure.End)
		})
		if err != nil {
			return err
		}
		d.doubt.set(slices.Concat(d.doubt.get(), r.doubt))
		replayed, complete := Span{unsure.Start, r.producers.end}, !r.crossed && d.unsure == unsure
		if r.crossed { // all results of this replay must be replaced after the repair
			d.unsure = d.unsure.hull(replayed)
			if err := l.storeChecksums(storeChanged); err != nil {
				return err
			}
		}
		if err := l.replaceAborted(replayed, r.aborted); err != nil {
			return err
		}
		if d.doubt.set(r.doubt); complete {
			d.unsure = Span{}
		}
		if err := l.storeChecksums(storeChanged); err != nil {
			return err
		}
	}
	return nil
}

// replaceAborted replaces the aborted transactions whose markers are in a span by those of a replay. It keeps those whose
// markers are in holes.
func (l *Log) replaceAborted(span Span, replayed []abortedEntry) error {
	list := *l.segments.Load()
	for i, s := range list {
		in := span.intersect(Span{s.base, noNext})
		if i+1 < len(list) {
			in.End = min(in.End, list[i+1].base)
		}
		if in.Empty() {
			continue
		}
		entries := slices.DeleteFunc(slices.Clone(s.abortedEntries()), func(e abortedEntry) bool {
			return in.Start <= e.lastOffset && e.lastOffset < in.End && !l.isDamaged(e.lastOffset)
		})
		entries = append(entries, abortedWithin(replayed, in)...)
		slices.SortFunc(entries, compareMarkers)
		if slices.Equal(entries, s.abortedEntries()) {
			continue
		}
		if err := s.rewriteAborted(l.handles, entries); err != nil {
			return err
		}
	}
	return nil
}

// afterStartMoved forgets the holes that are now below the log start. The caller must hold l.mu.
func (l *Log) afterStartMoved() error {
	known := l.damage.known.get()
	if len(known) == 0 || known[0].End > l.LogStartOffset() {
		return nil
	}
	l.collectHoles()
	l.damage.stale = true
	return l.settleTransactions()
}
