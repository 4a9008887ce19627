package model

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum/controller"
)

// remains describes what a power loss leaves of the log of one broker.
type remains int8

const (
	// remainsAll: the kernel had written everything.
	remainsAll remains = iota
	// remainsShort: the last record is gone, and the checkpoint has the newest high watermark.
	remainsShort
	// remainsSynced: only synced records remain, and the checkpoint is old.
	remainsSynced
	// remainsDamaged: the last record cannot be read, but the log still ends after it.
	remainsDamaged
	// remainsOld: the broker returns with a copy of its data directory from an earlier incarnation.
	remainsOld
	// remainsNothing: the broker returns with a new data directory.
	remainsNothing
	remainsKinds
)

func (r remains) String() string {
	return [...]string{"all", "short", "synced", "damaged", "old", "nothing"}[r]
}

// outageText returns the name of a power loss of all brokers. a is what remains on brokers 1 and 2, b on broker 3.
func (a action) outageText() string {
	kinds := a.remains()
	return fmt.Sprintf("power-loss remains=(%v,%v,%v)", kinds[0], kinds[1], kinds[2])
}

func (a action) remains() [3]remains {
	return [3]remains{remains(a.a) / remainsKinds, remains(a.a) % remainsKinds, remains(a.b)}
}

// recoveryActions returns the steps of a world with power losses. Such a world needs long paths, so a broker returns in one
// step, and always applies the newest metadata. The other worlds cover the orders within these steps.
func (m *model) recoveryActions(all []action) []action {
	list := slices.DeleteFunc(all, func(a action) bool { return a.kind == doRegister || a.kind == doApplyNewest || a.kind == doCrash })
	for _, id := range brokerIDs {
		list = append(list, action{doReturn, int8(id), 0}, action{doReport, int8(id), 0})
	}
	for _, x := range m.cfg.remains {
		for _, y := range m.cfg.remains {
			for _, z := range m.cfg.remains {
				list = append(list, action{doOutage, int8(x*remainsKinds + y), int8(z)})
			}
		}
	}
	return list
}

// applyAll lets a broker apply all committed metadata. It returns nil if there is nothing to apply.
func (w *World) applyAll(id image.BrokerID) *World {
	if next := w.apply(id, true); next != nil {
		return next
	}
	return w.apply(id, false)
}

// sequence performs steps one after another, and skips those that are not possible. It returns nil if the step at the index
// needed is not possible.
func (w *World) sequence(needed int, steps ...func(*World) *World) *World {
	for i, step := range steps {
		w.m.forks = 0
		switch next := step(w); {
		case next != nil && next.check() != nil:
			return next
		case next != nil:
			w = next.settle().keep()
		case i == needed:
			return nil
		}
	}
	return w
}

// comeBack starts a broker again: it registers, loads its logs, and asks to be unfenced.
func (w *World) comeBack(id image.BrokerID) *World {
	if w.broker(id).epoch != image.NoBrokerEpoch {
		return nil
	}
	apply := func(w *World) *World { return w.applyAll(id) }
	return w.sequence(1, apply, func(w *World) *World { return w.register(id, false) }, apply, func(w *World) *World { return w.heartbeat(id) })
}

// outage ends the processes of all brokers with a power loss.
func (w *World) outage(kinds [3]remains) *World {
	next := w.fork()
	if slices.ContainsFunc(w.brokers[:], func(b *broker) bool { return b.epoch == image.NoBrokerEpoch }) || !next.spend(Crash) {
		return nil
	}
	for i, id := range brokerIDs {
		if !next.edit(id).losePower(kinds[i]) {
			return nil
		}
	}
	return next
}

// losePower ends the process of a broker. It returns false if the log has nothing to lose in this way.
func (b *broker) losePower(kind remains) bool {
	l := &b.parts[0].log
	if kind == remainsNothing {
		b.crash(crashDirectory)
		b.replaced = true
		return true
	}
	if kind != remainsAll && kind != remainsOld && l.end() == l.synced {
		return false
	}
	b.end(metadatapb.StopKind_STOP_KIND_MACHINE_CRASH)
	end := l.end()
	switch kind {
	case remainsOld:
		b.previous, b.replaced = 0, true
	case remainsSynced:
		l.reload(l.synced)
		l.high = 0
	case remainsShort, remainsDamaged:
		if kind == remainsDamaged {
			l.unreadable = []entry{l.entries[end-1]}
		}
		l.claimed = max(l.claimed, l.high)
		l.reload(end - 1)
	}
	l.synced, b.short = l.end(), l.end() < end
	return true
}

// settleDoubts does what package replicas does with each image: it notes a foreign directory, and forgets all doubts when
// the replica is in the ISR again.
func (b *broker) settleDoubts(im *image.Image, id image.PartitionID) {
	self, _ := im.Broker(b.id)
	b.foreign = b.foreign || self.ForeignLogs && self.Epoch == b.epoch
	if p, _ := im.Partition(id); p.Leader != image.NoBroker {
		b.parts[0].log.unreadable = nil // a repair is not simulated
		if image.Contains(p.ISR, b.id) {
			b.foreign, b.replaced, b.parts[0].log.claimed = false, false, 0
		}
	}
}

// report is the log end that a broker has reported in a leader epoch.
type report struct {
	epoch image.LeaderEpoch
	log   *controllerpb.LogEnd
	sum   uint64
}

// describe returns the description of a broker's log, with the faults of a bug.
func (g Bug) describe(b *broker) *controllerpb.LogEnd {
	l := &b.parts[0].log
	out := &controllerpb.LogEnd{
		EndOffset: l.end() + int64(len(l.unreadable)), DamagedEnd: int64(len(l.unreadable)), Damaged: len(l.unreadable) > 0,
		HighWatermark: max(l.high, l.claimed), Unusable: b.foreign,
	}
	for offset, e := range slices.Concat(l.entries, l.unreadable) {
		if n := len(out.Epochs); n == 0 || out.Epochs[n-1] < int32(e.epoch) {
			out.Epochs, out.EpochStartOffsets = append(out.Epochs, int32(e.epoch)), append(out.EpochStartOffsets, int64(offset))
		}
	}
	switch g {
	case OldDirectoryWins:
		out.Unusable = false
	case DamagedEndCounts:
		out.DamagedEnd, out.Damaged = 0, false
	case WatermarkForgotten:
		out.HighWatermark = l.high
	}
	return out
}

// report lets a broker apply the newest metadata, and send its log end if the partition waits for a recovery.
func (w *World) report(id image.BrokerID) *World {
	if !w.broker(id).begun || !w.tip.im.NeedsLogEnds(w.tip.parts[0]) {
		return nil
	}
	return w.sequence(1, func(w *World) *World { return w.applyAll(id) }, func(w *World) *World {
		b := w.broker(id)
		r := report{epoch: w.at[id-1].parts[0].LeaderEpoch, log: w.m.bug.describe(b)}
		l := r.log
		r.sum = fingerprint(fmt.Append(nil, b.epoch, r.epoch, l.EndOffset, l.HighWatermark, l.Epochs, l.EpochStartOffsets, l.DamagedEnd, l.Unusable))
		if w.newest.reports[id-1].sum == r.sum {
			return nil
		}
		return w.decide(request{kind: doReport, a: int8(id), sum: r.sum}, func(n *node) decided { return n.reported(id, b.epoch, r) })
	})
}

// reported returns the controller's decision about a log end.
func (n *node) reported(id image.BrokerID, epoch image.BrokerEpoch, r report) decided {
	send := func(live controller.Liveness, id image.BrokerID, epoch image.BrokerEpoch, log *controllerpb.LogEnd) decided {
		return plain(controller.ReportLogEnds(n.view(live, begin), &controllerpb.ReportLogEndsRequest{
			BrokerId: int32(id), BrokerEpoch: int64(epoch),
			Partitions: []*controllerpb.PartitionLogEnd{{TopicId: n.m.ids[0].Topic.Bytes(), LeaderEpoch: int32(r.epoch), Log: log}},
		}))
	}
	live := n.live
	for other := range n.im.Brokers() {
		if n.m.bug == OutsidersNotAwaited && n.reports[other.ID-1].log == nil && !image.Contains(n.parts[0].LastKnownELR, other.ID) {
			live = *send(live, other.ID, other.Epoch, &controllerpb.LogEnd{Unusable: true}).live
		}
	}
	d := send(live, id, epoch, r.log)
	reports := n.reports
	reports[id-1] = r
	d.reports = &reports
	if last := len(d.records) - 1; n.m.bug == HighestEpochWins && last >= 0 {
		winner := int32(highestEpoch(reports))
		change := d.records[last].GetPartitionChange()
		change.Leader.Leader, change.Isr = &winner, &metadatapb.BrokerIds{Ids: []int32{winner}}
	}
	return d
}

// highestEpoch returns the broker whose log has the highest last epoch, and then the highest end.
func highestEpoch(reports [3]report) image.BrokerID {
	return slices.MaxFunc(brokerIDs, func(a, b image.BrokerID) int {
		x, y := reports[a-1].log, reports[b-1].log
		return cmp.Or(cmp.Compare(slices.Max(append([]int32{-1}, x.GetEpochs()...)), slices.Max(append([]int32{-1}, y.GetEpochs()...))),
			cmp.Compare(x.GetEndOffset(), y.GetEndOffset()))
	})
}

// keptReports returns the log ends that the controller still has after the entry n.
func (n *node) keptReports(reports [3]report) [3]report {
	if n.im.LeaderlessCount() == 0 {
		return [3]report{}
	}
	for i, id := range brokerIDs {
		if registers(n, id) {
			reports[i] = report{}
		}
	}
	return reports
}

// checkRecovery checks the committed entry n if it elects a leader by an unclean recovery. old is the partition before it.
func (w *World) checkRecovery(n *node, old image.Partition) {
	p, promised := n.parts[0], w.promises[0]
	if p.Leader != image.NoBroker && p.Leader != promised.lastLeader {
		w.promises = slices.Clone(w.promises)
		w.promises[0].lastLeader = p.Leader
	}
	if !slices.ContainsFunc(n.records, func(r *metadatapb.Record) bool {
		return r.GetPartitionChange().GetReason() == metadatapb.ChangeReason_CHANGE_REASON_UNCLEAN_RECOVERY
	}) || !w.broker(p.Leader).begun { // it has lost power again since its report
		return
	}
	winner := w.broker(p.Leader)
	if last := w.broker(promised.lastLeader); winner.foreign || last.replaced && last.begun {
		w.fail("RecoveryNeedsOwnDirectories", "broker %d was elected, and the last leader was broker %d", winner.id, last.id)
	}
	log := &winner.parts[0].log
	kept, high := common(promised.committed, log.entries), int64(0)
	for _, b := range w.brokers {
		l := &b.parts[0].log
		if b.foreign {
			continue
		}
		high = max(high, l.high, l.claimed)
		// If two replicas that had left the ISR diverge above all high watermarks, nothing shows which record was committed.
		undecidable := !image.Contains(old.LastKnownELR, b.id) && int64(kept) < log.end() && max(l.high, l.claimed) <= int64(kept) && len(w.m.cfg.remains) > 1
		if common(promised.committed, l.entries) > kept && !undecidable {
			w.fail("RecoveryFindsBestCopy", "broker %d was elected with %s, broker %d has %s, committed are %s",
				winner.id, appendEntries(nil, log.entries), b.id, appendEntries(nil, l.entries), appendEntries(nil, promised.committed))
		}
	}
	losses := n.im.LossesOf(w.m.ids[0])
	missing := high > log.end()+int64(len(log.unreadable)) && !slices.ContainsFunc(losses, func(l image.Loss) bool { return l.First <= log.end() && l.End >= high })
	if missing || len(losses) > 0 && promised.since < 0 && kept == len(promised.committed) {
		w.fail("LossIsReported", "the elected log has %d of %d committed records, a high watermark is %d, and the losses are %v", kept, len(promised.committed), high, losses)
	}
}

// figure8: broker 3 leads alone and has committed a record of epoch 0, which broker 1 has too. Broker 2 was the leader in
// between, and has an uncommitted record of epoch 1 at the same offset.
var figure8 = []string{"produce broker=1", "fetch from=3", "fence ids=1", "apply broker=2", "produce broker=2", "fence ids=2", "apply broker=3"}

// recoveryWorlds returns the worlds in which all brokers lose power.
func recoveryWorlds() []Config {
	loses := []remains{remainsAll, remainsShort, remainsSynced}
	once := Budget{Total: 1, Of: [harms]int8{Crash: 1}}
	fences := Budget{Total: 3, Of: [harms]int8{Crash: 1, Fence: 2}}
	list := []Config{
		{Name: "power-min-1", MinISR: 1, Values: 1, Prefix: replicated, remains: loses, Budget: fences},
		{Name: "power-min-2", MinISR: 2, Values: 1, Prefix: replicated, remains: loses, Budget: fences},
		{Name: "power-once", MinISR: 1, Values: 1, Prefix: replicated, remains: loses[:2], Budget: once},
		{Name: "power-figure-8", MinISR: 1, Values: 2, Prefix: figure8, remains: loses, Budget: once},
		{Name: "power-flushed", MinISR: 1, Values: 3, Prefix: figure8, remains: loses[:1], Budget: upTo(3, Crash, Fence)},
		{Name: "power-directories", MinISR: 2, Values: 1, Prefix: replicated, remains: []remains{remainsShort, remainsOld, remainsNothing}, Budget: once},
		{Name: "power-damage", MinISR: 2, Values: 1, Prefix: replicated, remains: []remains{remainsAll, remainsDamaged}, Budget: once},
		{Name: "power-twice", MinISR: 2, Values: 2, Prefix: replicated, remains: loses[:2], Budget: upTo(3, Crash, Failover)},
	}
	for i := range list {
		list[i].ELR = true
	}
	return list
}
