package controller

import (
	"slices"

	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// partitionChange builds a PartitionChange record (Kafka: PartitionChangeBuilder). The caller sets the intended values.
// Then build computes what follows from them: the end of a reassignment, the ELR, the leader and the last known leader.
//
// build has these steps, each based on the results of the previous ones:
//
//  1. Complete the reassignment, if all final replicas are in the ISR.
//  2. Compute the ELR. It is empty if the ISR has min.insync.replicas members. Otherwise it contains the replicas that
//     have left the ISR with a complete log.
//  3. Elect a leader. A leader from outside the ISR becomes the only ISR member. If it was not in the ELR either, the
//     partition is marked as recovering until the leader reports that it has recovered (KIP-704).
//  4. Start a new leader epoch if a replica is removed, even if the leader stays the same.
//  5. Clear the ELR after an unclean election, or if eligible leader replicas are disabled.
//  6. Keep the last member of the ISR if eligible leader replicas are disabled, unless this member has lost its log.
//  7. When the ISR becomes empty, store the last leader in the last known ELR. Remove it at the next election.
//     See [partitionChange.formerMembers] for the other replicas in this list.
//
// If nothing changes, build returns no record. Each record increases the partition epoch by one. A record that sets the
// leader, or sets that there is none, also increases the leader epoch by one.
type partitionChange struct {
	elector *elector
	id      image.PartitionID
	old     image.Partition
	mode    electionMode
	reason  metadatapb.ChangeReason

	// The intended values of the partition. Initially they are the current ones.
	isr, replicas, adding, removing, original []image.BrokerID
	recovering                                bool
	// crashed is a replica that may have lost unsynced records. It cannot enter the ELR, but may stay in the last known
	// ELR. lost is a replica that has lost its log. It leaves the ELR and the last known ELR, and also the ISR, even as
	// the last member. Both fields are [image.NoBroker] if there is no such replica.
	crashed, lost image.BrokerID
	// candidate is the only replica that an unclean election may choose. With NoBroker it may choose any.
	candidate image.BrokerID

	elr []image.BrokerID
}

// changePartition returns a partitionChange that contains the current values. The caller sets the intended values and
// then calls build.
func (e *elector) changePartition(id image.PartitionID, old image.Partition, reason metadatapb.ChangeReason) partitionChange {
	return partitionChange{
		elector: e, id: id, old: old, mode: e.mode(id.Topic), reason: reason,
		isr: old.ISR, replicas: old.Replicas, adding: old.AddingReplicas, removing: old.RemovingReplicas,
		original: old.OriginalReplicas, recovering: old.Recovering,
		crashed: image.NoBroker, lost: image.NoBroker, candidate: image.NoBroker,
	}
}

// build returns the record, or nil if nothing changes, and the new state of the partition.
func (c *partitionChange) build() (*metadatapb.Record, image.Partition) {
	c.completeReassignment()
	c.updateELR()
	leader, unclean := c.elect()
	if leader != image.NoBroker && !image.Contains(c.isr, leader) {
		c.elr = image.Without(c.elr, leader)
		c.isr = []image.BrokerID{leader}
	}
	if unclean {
		c.recovering = true
	}
	if unclean || !c.elector.elr || len(c.isr) >= c.minInsyncReplicas() {
		c.elr = nil
	}
	if len(c.isr) == 0 && !c.elector.elr && !image.Contains(c.old.ISR, c.lost) {
		c.isr = image.Intersect(c.old.ISR, c.replicas)
	}
	after := c.after(leader, unclean)
	record := c.diff(after)
	if record == nil {
		return nil, c.old
	}
	return record, after
}

// changeRecord contains all parts of a PartitionChange record, so that a record needs only one allocation. When a
// broker is fenced, for example, one record is created for each of its partitions.
type changeRecord struct {
	record metadatapb.Record
	kind   metadatapb.Record_PartitionChange
	change metadatapb.PartitionChange
}

func (c *partitionChange) minInsyncReplicas() int {
	return min(c.elector.rulesOf(c.id.Topic).minInsyncReplicas, len(c.replicas))
}

// updateELR computes the ELR. While the ISR is smaller than min.insync.replicas, the ELR contains the replicas that
// have left the ISR with a complete log (KIP-966).
func (c *partitionChange) updateELR() {
	c.elr = nil
	if !c.elector.elr || len(c.isr) >= c.minInsyncReplicas() {
		return
	}
	for _, list := range [][]image.BrokerID{c.old.ELR, c.old.ISR} {
		for _, id := range list {
			if id != c.crashed && id != c.lost && image.Contains(c.replicas, id) &&
				!image.Contains(c.isr, id) && !image.Contains(c.elr, id) {
				c.elr = append(c.elr, id)
			}
		}
	}
	slices.Sort(c.elr)
}

// lastKnownELR returns the new last known ELR. When the ISR becomes empty, the last leader enters the last known ELR
// and stays there until the next election. If the partition already had no leader, the last member of the ISR enters
// instead.
func (c *partitionChange) lastKnownELR(leader image.BrokerID) []image.BrokerID {
	known := c.old.LastKnownELR
	if c.old.Leader != image.NoBroker {
		known = nil
	}
	known = known[:min(1, len(known))]
	switch {
	case !c.elector.elr:
		known = nil
	case leader != image.NoBroker:
		known = nil
	case len(c.isr) == 0 && len(c.old.ISR) > 0 && c.old.Leader != image.NoBroker:
		known = []image.BrokerID{c.old.Leader}
	case len(c.isr) == 0 && len(c.old.ISR) == 1 && len(known) == 0:
		known = c.old.ISR
	}
	if image.Contains(known, c.lost) || !image.ContainsAll(c.replicas, known) {
		known = image.Intersect(image.Without(known, c.lost), c.replicas)
	}
	return known
}

// formerMembers adds to the last known ELR the replicas that have left the ISR or the ELR because they may have lost
// unsynced records. Before that, they had all committed records. This stays true while the ISR is smaller than
// min.insync.replicas, because the high watermark does not move. last contains the last leader, or is empty.
//
// If the last leader has lost its log, the list stays empty. The unclean recovery then elects no leader.
func (c *partitionChange) formerMembers(last []image.BrokerID, unclean bool) []image.BrokerID {
	members := c.old.LastKnownELR
	if image.Contains(c.old.ISR, c.crashed) || image.Contains(c.old.ELR, c.crashed) {
		members = image.With(members, c.crashed)
	}
	if len(members) == 0 || unclean || !c.elector.elr || len(c.isr) >= c.minInsyncReplicas() ||
		len(c.isr) == 0 && len(last) == 0 || !c.elector.im.ComparesLogs(c.old) {
		return last
	}
	members = image.Without(image.Without(image.Without(members, c.lost), c.isr...), c.elr...)
	return image.With(last, image.Intersect(members, c.replicas)...)
}

func (c *partitionChange) after(leader image.BrokerID, unclean bool) image.Partition {
	after := c.old
	after.Replicas, after.ISR, after.ELR = c.replicas, c.isr, c.elr
	after.LastKnownELR = c.formerMembers(c.lastKnownELR(leader), unclean)
	after.AddingReplicas, after.RemovingReplicas, after.OriginalReplicas = c.adding, c.removing, c.original
	after.Leader, after.Recovering = leader, c.recovering
	if leader != c.old.Leader || unclean || !image.ContainsAll(c.replicas, c.old.Replicas) {
		after.LeaderEpoch++
	}
	after.PartitionEpoch++
	return after
}

// diff returns a record with the changed fields, or nil if nothing has changed.
func (c *partitionChange) diff(after image.Partition) *metadatapb.Record {
	same := c.old
	same.PartitionEpoch++
	if after.Equal(same) {
		return nil
	}
	old := c.old
	made := &changeRecord{}
	made.record.Kind, made.kind.PartitionChange = &made.kind, &made.change
	change := &made.change
	change.TopicId, change.Partition, change.Reason = c.elector.rulesOf(c.id.Topic).idBytes, c.id.Partition, c.reason
	change.Isr, change.Elr = idsIfChanged(old.ISR, after.ISR), idsIfChanged(old.ELR, after.ELR)
	change.LastKnownElr = idsIfChanged(old.LastKnownELR, after.LastKnownELR)
	change.Replicas = idsIfChanged(old.Replicas, after.Replicas)
	change.AddingReplicas = idsIfChanged(old.AddingReplicas, after.AddingReplicas)
	change.RemovingReplicas = idsIfChanged(old.RemovingReplicas, after.RemovingReplicas)
	change.OriginalReplicas = idsIfChanged(old.OriginalReplicas, after.OriginalReplicas)
	if after.LeaderEpoch != old.LeaderEpoch {
		change.Leader = leaderOf(after.Leader)
	}
	if after.Recovering != old.Recovering {
		state := recoveryState(after.Recovering)
		change.LeaderRecoveryState = &state
	}
	return &made.record
}

func idsIfChanged(old, new []image.BrokerID) *metadatapb.BrokerIds {
	if image.Equal(old, new) {
		return nil
	}
	return &metadatapb.BrokerIds{Ids: image.Int32s(new)}
}

func recoveryState(recovering bool) metadatapb.LeaderRecoveryState {
	if recovering {
		return metadatapb.LeaderRecoveryState_LEADER_RECOVERY_STATE_RECOVERING
	}
	return metadatapb.LeaderRecoveryState_LEADER_RECOVERY_STATE_RECOVERED
}
