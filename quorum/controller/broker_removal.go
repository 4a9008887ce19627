package controller

import (
	"iter"

	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// logState is what is known about the log of a replica whose broker leaves the ISR.
type logState int

const (
	// logComplete: the log is complete. The replica leaves the ISR and may enter the ELR.
	logComplete logState = iota
	// logUnsynced: the machine may have crashed, and unsynced records may be lost. The replica leaves ISR and ELR, and
	// may stay in the last known ELR.
	logUnsynced
	// logLost: the log is lost. The replica leaves ISR, ELR and last known ELR.
	logLost
)

// brokerRemoval creates the records that remove a broker from all ISRs and elect other leaders for its partitions.
type brokerRemoval struct {
	elector *elector
	broker  image.BrokerID
	reason  metadatapb.ChangeReason
	// leavesISR is set if the broker must leave every ISR, even where its log is complete. It is false if the broker is
	// already fenced. A fenced broker is in an ISR only as the last member, and stays there if its log is complete.
	leavesISR bool
	// logState returns the state of a replica's log. Nil means that all logs are complete.
	logState func(image.PartitionID) logState
	// before contains the partitions that earlier records of the same decision change. It is nil if there are none.
	before *changedPartitions
}

// changedPartitions contains the new state of the partitions that a decision has changed so far. Later parts of the
// decision use it instead of the state in the image.
type changedPartitions struct {
	state map[image.PartitionID]image.Partition
	// joined contains, for each broker, the partitions whose ISR it has joined because the decision elected it as
	// leader.
	joined map[image.BrokerID][]image.PartitionID
}

func newChangedPartitions() *changedPartitions {
	return &changedPartitions{
		state: make(map[image.PartitionID]image.Partition), joined: make(map[image.BrokerID][]image.PartitionID),
	}
}

func (c *changedPartitions) note(id image.PartitionID, old, after image.Partition) {
	c.state[id] = after
	if after.Leader != image.NoBroker && !image.Contains(old.ISR, after.Leader) {
		c.joined[after.Leader] = append(c.joined[after.Leader], id)
	}
}

// records returns the changes of the broker's partitions. First come the partitions that it leads, then its other ISR
// memberships, then partitions with the broker in the ELR or last known ELR. The list may be split between any two
// records.
func (d *brokerRemoval) records() []*metadatapb.Record {
	var led, followed []*metadatapb.Record
	for id, p := range d.memberships() {
		r := d.change(id, p)
		if r != nil && p.Leader == d.broker {
			led = append(led, r)
		} else if r != nil {
			followed = append(followed, r)
		}
	}
	records := append(led, followed...)
	if d.logState == nil {
		return records
	}
	for id, p := range d.elector.im.PartitionsWithELR(d.broker) {
		if image.Contains(p.ISR, d.broker) {
			continue
		}
		if r := d.change(id, p); r != nil {
			records = append(records, r)
		}
	}
	return records
}

// memberships returns the partitions whose ISR contains the broker. It uses the state after the earlier records of the
// same decision.
func (d *brokerRemoval) memberships() iter.Seq2[image.PartitionID, image.Partition] {
	im := d.elector.im
	if d.before == nil {
		return im.PartitionsWithISR(d.broker)
	}
	return func(yield func(image.PartitionID, image.Partition) bool) {
		seen := make(map[image.PartitionID]bool)
		for id, p := range im.PartitionsWithISR(d.broker) {
			if changed, ok := d.before.state[id]; ok {
				p = changed
			}
			seen[id] = true
			if image.Contains(p.ISR, d.broker) && !yield(id, p) {
				return
			}
		}
		for _, id := range d.before.joined[d.broker] {
			if p := d.before.state[id]; !seen[id] && image.Contains(p.ISR, d.broker) && !yield(id, p) {
				return
			}
		}
	}
}

func (d *brokerRemoval) change(id image.PartitionID, p image.Partition) *metadatapb.Record {
	c := d.elector.changePartition(id, p, d.reason)
	what := logComplete
	if d.logState != nil {
		what = d.logState(id)
	}
	if what == logComplete && !d.leavesISR {
		return nil
	}
	switch what {
	case logUnsynced:
		c.crashed = d.broker
	case logLost:
		c.lost = d.broker
		c.reason = metadatapb.ChangeReason_CHANGE_REASON_LOST_LOG
	}
	if image.Contains(p.ISR, d.broker) {
		c.isr = image.Without(p.ISR, d.broker)
	}
	record, after := c.build()
	if d.before != nil && record != nil {
		d.before.note(id, p, after)
	}
	return record
}

// electLeaders tries to elect a leader for each of the given partitions. None of them may have a leader.
func (e *elector) electLeaders(leaderless iter.Seq2[image.PartitionID, image.Partition], reason metadatapb.ChangeReason) []*metadatapb.Record {
	var records []*metadatapb.Record
	for id, p := range leaderless {
		if recovery := e.recover(id, p); recovery != nil {
			records = append(records, recovery...)
			continue
		}
		c := e.changePartition(id, p, reason)
		if record, after := c.build(); record != nil && after.Leader != image.NoBroker {
			records = append(records, record)
		}
	}
	return records
}

func registrationChange(change *metadatapb.BrokerRegistrationChange) *metadatapb.Record {
	return &metadatapb.Record{Kind: &metadatapb.Record_BrokerRegistrationChange{BrokerRegistrationChange: change}}
}

// fencing returns the records that fence a broker: first the changes of the broker's partitions, then the broker's own
// record.
func (d *brokerRemoval) fencing(b image.Broker, nowMs int64) []*metadatapb.Record {
	fenced := true
	return append(d.records(), registrationChange(&metadatapb.BrokerRegistrationChange{
		BrokerId: int32(b.ID), BrokerEpoch: int64(b.Epoch), Fenced: &fenced, StateSinceMs: nowMs, Reason: d.reason,
	}))
}
