package model

import (
	"slices"

	"github.com/quorate/quorate/fsm"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/fsm/record"
	"github.com/quorate/quorate/internal/chaos/invariant"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum/controller"
)

// pendingMax is the maximum number of uncommitted decisions in the metadata log.
const pendingMax = 2

// pending returns the number of decisions that are not committed yet.
func (w *World) pending() (n int) {
	for d := w.newest; d != w.tip; d = d.parent {
		if d.last {
			n++
		}
	}
	return n
}

// decide appends a decision of the active controller to the metadata log. The parameter make is the function that
// computes the decision. Its argument is the log entry that [Bug.base] returns. decide returns nil if there is nothing
// to append, or if the log already has pendingMax uncommitted decisions.
func (w *World) decide(r request, make func(*node) decided) *World {
	if w.pending() >= pendingMax {
		return nil
	}
	on := w.m.bug.base(w)
	o := on.decide(r, func() decided { return make(on) })
	if len(o.entries) == 0 {
		return nil
	}
	next := w.fork()
	if on != w.newest {
		next.appendStale(o.entries)
		return next
	}
	next.newest = o.entries[len(o.entries)-1]
	if w.m.bug == AnswerBeforeCommit && next.newest.answer != nil && next.newest.answer.message != nil {
		next.deliver(next.newest.answer)
	}
	return next.commitAll()
}

// commitAll commits all entries if the budget allows no further failover. If a failover is still possible, commitAll
// does nothing. The search then commits each entry in a separate step, so that it can also try a failover before the
// commit.
func (w *World) commitAll() *World {
	if w.left.Of[Failover] > 0 && w.left.Total > 0 {
		return w
	}
	for w.tip != w.newest {
		w.commitNext()
	}
	return w
}

// commitOne commits the oldest uncommitted entry.
func (w *World) commitOne() *World {
	if w.tip == w.newest {
		return nil
	}
	next := w.fork()
	next.commitNext()
	return next
}

func (w *World) commitNext() {
	n := w.newest
	for n.parent != w.tip {
		n = n.parent
	}
	before := w.tip
	w.tip = n
	if n.bad != nil {
		w.bad = n.bad
	}
	w.m.trace("apply offset=%d claim=%d", n.im.Offset(), n.claim)
	if w.m.cfg.recovers() {
		w.checkRecovery(n, before.parts[0])
	}
	for i := range w.promises {
		if w.m.tracing() {
			w.m.trace("t-%d %v", i, n.parts[i])
		}
		w.excuse(n, i, before.parts[i], n.parts[i])
	}
	if n.answer != nil && (w.m.bug != AnswerBeforeCommit || n.answer.message == nil) {
		w.deliver(n.answer)
	}
}

// excuse updates the promise of a partition (the records that must not be lost) after a metadata change. Two changes
// allow the loss of committed records:
//   - An unclean election.
//   - The last ISR member registers again after it has lost records in a crash. Without eligible leader replicas
//     (KIP-966), this broker stays in the ISR and can become the leader again.
//
// In both cases, excuse removes from the promise all records that the elected or registered broker does not have. A
// previous leader may still have these records, and may act as leader until it applies the change. Its log would then
// contradict the promise. So [World.commit] no longer checks leaders of earlier leader epochs.
func (w *World) excuse(n *node, part int, old, p image.Partition) {
	successor := image.NoBroker
	switch {
	case p.Recovering && isOutsider(old, p.Leader):
		successor = p.Leader
	case !w.m.cfg.ELR && len(p.ISR) == 1 && registers(n, p.ISR[0]) && w.broker(p.ISR[0]).short:
		successor = p.ISR[0]
	default:
		return
	}
	w.reduce(successor, part).since = p.LeaderEpoch
}

// excuseCut updates the promise of a partition after a broker has truncated its log. This is necessary only after an
// unclean election. Until the elected broker has applied the election, it still follows the previous leader and can
// truncate its log. excuseCut then removes the truncated records from the promise.
func (w *World) excuseCut(id image.BrokerID, part int) {
	if p := w.tip.parts[part]; p.Recovering && slices.Equal(p.ISR, []image.BrokerID{id}) && w.broker(id).parts[part].LeaderEpoch < w.promises[part].since {
		w.reduce(id, part)
	}
}

// reduce updates the promise of a partition. It removes all records that are missing in the log of the broker
// successor, and returns the promise.
func (w *World) reduce(successor image.BrokerID, part int) *promise {
	w.promises = slices.Clone(w.promises)
	q := &w.promises[part]
	q.committed = q.committed[:common(q.committed, w.broker(successor).parts[part].log.entries)]
	return q
}

// isOutsider reports whether leader was elected although it was not a candidate for a clean election. old is the
// partition before the election.
func isOutsider(old image.Partition, leader image.BrokerID) bool {
	return leader != image.NoBroker && leader != old.Leader && !image.Contains(invariant.Candidates(old), leader)
}

// registers reports whether the entry n contains a new registration of the broker.
func registers(n *node, id image.BrokerID) bool {
	for _, r := range n.records {
		if b := r.GetRegisterBroker(); b != nil && image.BrokerID(b.BrokerId) == id {
			return true
		}
	}
	return false
}

// deliver sends the response of a committed decision. The response to an AlterPartition request becomes a message in
// the network. The response to a broker's registration or heartbeat takes effect immediately.
func (w *World) deliver(a *answer) {
	if a.message != nil {
		w.send(*a.message)
		return
	}
	b := w.edit(image.BrokerID(a.broker))
	switch {
	case b.life != a.life:
		return
	case a.exits:
		b.end(metadatapb.StopKind_STOP_KIND_CLEAN)
		return
	}
	b.epoch, b.registered, b.short, b.wiped = a.epoch, a.offset, false, false
	im := w.at[a.broker-1].im
	w.act(b, im, im) // the broker may have applied the metadata before it receives the response
}

// appendStale appends entries of a controller that had not applied the newest entries of the metadata log when it made
// the decision. As in the real nodes, fsm.Judge decides whether the appended entries are applied.
func (w *World) appendStale(entries []*node) {
	for _, e := range entries {
		s := fsm.State{
			ClaimIndex: w.tip.claim, ClaimTerm: w.tip.claim, ExpectedSequence: w.tip.sequence + 1, Offset: w.tip.im.Offset(),
		}
		raw := record.RawEntry{Count: len(e.records)}
		raw.ClaimIndex, raw.Term, raw.Sequence, raw.BaseOffset = e.claim, e.claim, e.sequence, e.base
		switch w.m.bug {
		case ServingBeforeClaimApplied:
			raw.ClaimIndex, raw.Term, raw.Sequence = s.ClaimIndex, s.ClaimTerm, s.ExpectedSequence
		case EntryFenceDropped: // sequence and offset are still checked
			raw.ClaimIndex, raw.Term = s.ClaimIndex, s.ClaimTerm
		}
		v, why := fsm.Judge(s, w.tip.claim, &raw)
		w.m.trace("%v: %s", v, why)
		switch v {
		case fsm.Halt:
			w.fail("MetadataLogMatching", "an entry is in the log that every replica must halt at: %s", why)
			return
		case fsm.Apply:
			w.newest = w.newest.entry(e.records, w.newest.live)
			w.newest.last, w.newest.stray = true, e.claim < w.tip.claim
			w.commitNext()
		}
	}
}

// land appends the delayed entry of the previous controller to the log.
func (w *World) land() *World {
	if w.stale == nil || w.tip != w.newest {
		return nil
	}
	next := w.fork()
	next.stale = nil
	next.appendStale([]*node{w.stale})
	return next
}

// failover makes another controller active. The uncommitted entries are removed from the metadata log. [World.land] can
// append the first of them again later, like an entry that was delayed. The new controller starts a new session for
// every broker and completes interrupted decisions.
func (w *World) failover() *World {
	next := w.fork()
	if !next.spend(Failover) {
		return nil
	}
	if w.newest != w.tip {
		next.stale = w.newest
		for next.stale.parent != w.tip {
			next.stale = next.stale.parent
		}
	}
	next.tip = w.tip.claimed()
	next.newest = next.tip
	o := next.newest.decide(request{kind: doFailover, a: 1}, func() decided {
		return plain(controller.Activate(next.tip.view(next.tip.live, begin)))
	})
	if len(o.entries) > 0 {
		next.newest = o.entries[len(o.entries)-1]
	}
	return next.commitAll()
}
