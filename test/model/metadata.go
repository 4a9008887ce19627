package model

import (
	"slices"

	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// apply lets a broker apply the next committed entry of the metadata log. With newest the broker applies all committed
// entries in one step, as a real broker does when it is behind.
func (w *World) apply(id image.BrokerID, newest bool) *World {
	from := w.at[id-1]
	var path []*node
	for n := w.tip; n != from; n = n.parent {
		if n.im != n.parent.im {
			path = append(path, n)
		}
	}
	if len(path) == 0 || newest && len(path) == 1 {
		return nil
	}
	to := path[len(path)-1]
	if newest {
		to = path[0]
	}
	next := w.fork()
	next.at[id-1] = to
	b := next.edit(id)
	next.act(b, from.im, to.im)
	return next
}

// act updates the replicas of a broker after a change of its metadata. It has the same order as package broker:
// deletions, new leaders, new followers, other changes. A starting broker starts its replicas when it has received its
// own registration.
func (w *World) act(b *broker, old, im *image.Image) {
	if !b.begun {
		if b.epoch == image.NoBrokerEpoch || im.Offset() < b.registered {
			return
		}
		b.begun, old = true, image.Empty()
	}
	if w.m.cfg.recovers() {
		b.settleDoubts(im, w.m.ids[0])
	}
	local := w.m.localChanges(old, im, b.id)
	for _, id := range local.Deletes {
		w.step(b, int(id.Partition), partition.Deleted{})
		r := newReplica()
		r.Proposals, r.sent = b.parts[id.Partition].Proposals, b.parts[id.Partition].sent
		b.parts[id.Partition] = r
	}
	minISR := func(p image.Partition) int { return im.MinInsyncReplicas("t", len(p.Replicas)) }
	for _, l := range local.Leaders {
		r := &b.parts[l.ID.Partition]
		fx := w.step(b, int(l.ID.Partition), partition.BecomeLeader{
			Partition: l.Partition, MinISR: minISR(l.Partition), MetadataOffset: im.Offset(), LogEndOffset: r.log.end(), HighWatermark: r.log.high, Now: w.clock(),
		})
		r.order(im, fx.Fetch)
	}
	for _, l := range local.Followers {
		r := &b.parts[l.ID.Partition]
		fx := w.step(b, int(l.ID.Partition), partition.BecomeFollower{Partition: l.Partition, InControlledShutdown: b.stopping})
		if w.m.bug == CutToOwnWatermark && fx.NewLeaderEpoch {
			r.log.cut(r.log.high)
		}
		r.order(im, fx.Fetch)
	}
	w.news(b, old, im)
}

// transition identifies a change of a broker's metadata.
type transition struct {
	old, new *image.Image
	id       image.BrokerID
}

// localChanges returns the result of [image.LocalChanges] and caches it.
func (m *model) localChanges(old, im *image.Image, id image.BrokerID) *image.BrokerChanges {
	t := transition{old, im, id}
	c, ok := m.changes[t]
	if !ok {
		c = image.LocalChanges(old, im, id)
		m.changes[t] = c
	}
	return c
}

// order starts or stops fetching from the leader, as a partition step has requested.
func (r *replica) order(im *image.Image, o partition.FetchOrder) {
	switch o {
	case partition.FetchStop:
		r.source, r.sourceEpoch = image.NoBroker, partition.NoLeaderEpoch
	case partition.FetchRestart:
		r.source, r.sourceEpoch = image.NoBroker, partition.NoLeaderEpoch
		if _, ok := im.Broker(r.Leader); ok {
			r.source, r.sourceEpoch = r.Leader, r.LeaderEpoch
		}
	}
}

// news informs the replicas on a broker about changes that concern them. All replicas get a new min.insync.replicas.
// Leaders also get changes in the registrations of their followers' brokers.
func (w *World) news(b *broker, old, im *image.Image) {
	configs := old.MinInsyncReplicas("t", len(brokerIDs)) != im.MinInsyncReplicas("t", len(brokerIDs))
	tell := func(i int) {
		minISR := im.MinInsyncReplicas("t", len(b.parts[i].Replicas))
		w.step(b, i, partition.MetadataChanged{MinISR: minISR, MetadataOffset: im.Offset(), Now: w.clock()})
	}
	for i := range b.parts {
		r := &b.parts[i]
		switch {
		case configs:
			tell(i)
			continue
		case !r.leads():
			continue
		}
		for _, id := range r.Replicas {
			before, _ := old.Broker(id)
			after, _ := im.Broker(id)
			if before.Epoch != after.Epoch || before.IsActive() != after.IsActive() || before.StateSinceMs != after.StateSinceMs {
				tell(i)
				break
			}
		}
	}
}

// answer delivers the response to an AlterPartition request. The response has no effect if the process that sent the
// request has ended.
func (w *World) answer(i int) *World {
	if i >= len(w.messages) || w.messages[i].isRequest() {
		return nil
	}
	next := w.fork()
	m := next.take(i)
	b := next.broker(m.from)
	if b.life != m.life || b.parts[m.part].sent == nil || !b.parts[m.part].sent.Equal(m.proposal) ||
		b.parts[m.part].attempt != m.attempt || !next.isFinal(m) {
		return next // no request waits for this response, or the request must be sent again
	}
	b = next.edit(m.from)
	r := &b.parts[m.part]
	r.sent = nil
	if m.answered.Code == controllerpb.ErrorCode_ERROR_CODE_INELIGIBLE_REPLICA {
		r.refusing = true
		for _, id := range m.proposal.Changed {
			known, _ := w.at[m.from-1].im.Broker(id)
			r.refused[id-1] = refusal{known.Epoch, known.Fenced, known.InControlledShutdown, known.StateSinceMs}
		}
	}
	a := *m.answered
	a.Now = w.clock()
	next.step(b, m.part, a)
	return next
}

// isFinal reports whether a response ends its proposal. Otherwise the broker sends the proposal again. Package
// alterpartition has the same rule.
//
// INELIGIBLE_REPLICA does not end the proposal if another copy of the request was in flight, because the controller
// could still accept that copy. The model can check whether there was such a copy. A real broker cannot. It assumes for
// a fixed time (ProofDelay in package alterpartition) that a copy without a response is still in flight.
func (w *World) isFinal(m *message) bool {
	switch {
	case m.whole != controllerpb.ErrorCode_ERROR_CODE_UNSPECIFIED:
		return false
	case m.answered.Code == controllerpb.ErrorCode_ERROR_CODE_NOT_CONTROLLER:
		return false
	case m.answered.Code == controllerpb.ErrorCode_ERROR_CODE_INELIGIBLE_REPLICA:
		return !m.rivalled
	}
	return true
}

// resend sends the request for a proposal again, because no response has arrived. Without repeat, no copy of the
// request may be in flight. With repeat, a copy must be in flight, and the step counts as a failure of the kind
// [Repeated].
func (w *World) resend(id image.BrokerID, part int, repeat bool) *World {
	b := w.broker(id)
	r := &b.parts[part]
	if r.sent == nil || b.epoch == image.NoBrokerEpoch || repeat != (w.inFlight(part, r.sent, id, b.life) > 0) {
		return nil
	}
	next := w.fork()
	if !repeat && w.m.bug == NeverRepeated || repeat && !next.spend(Repeated) {
		return nil
	}
	b = next.edit(id)
	r = &b.parts[part]
	if r.attempt++; !repeat {
		r.attempt = 0
	}
	m := message{from: id, life: b.life, senderEpoch: b.epoch, part: part, proposal: r.sent, attempt: r.attempt}
	m.rivalled = slices.ContainsFunc(w.messages, func(other *message) bool { return other.isRequest() && other.isCopyOf(&m) })
	next.send(m)
	return next
}

// lose drops a response. Lost requests need no step, because a request that never arrives has the same effect.
func (w *World) lose(i int) *World {
	next := w.fork()
	if i >= len(w.messages) || w.messages[i].isRequest() || !next.spend(Lost) {
		return nil
	}
	next.take(i)
	return next
}

func (m *message) isRequest() bool {
	return m.answered == nil && m.whole == controllerpb.ErrorCode_ERROR_CODE_UNSPECIFIED
}
