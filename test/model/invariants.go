package model

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/chaos/invariant"
)

// Predicate is a condition on a world. The search also checks the conditions in package invariant, which concern only
// the metadata.
type Predicate struct {
	Name string
	// Holds returns an error if the condition is violated.
	Holds func(*World) error
}

// Predicates contains the conditions that are checked in every world.
var Predicates = []Predicate{
	{"LeaderCandidateCompleteness", eachPartition(leaderCandidateCompleteness)},
	{"LeaderCompleteness", eachPartition(leaderCompleteness)},
	{"OneLeaderPerLeaderEpoch", eachPartition(oneLeaderPerLeaderEpoch)},
	{"ReplicationQuorumSuperset", eachPartition(replicationQuorumSuperset)},
	{"AtMostOnePendingChange", eachPartition(atMostOnePendingChange)},
	{"LogMatching", eachPartition(logMatching)},
}

// promisedOnTheWay contains the names of the conditions that are not in [Predicates]. They are checked during a step,
// after a record, after a decision, or after recovery.
var promisedOnTheWay = []string{
	"NoCommittedRecordLost", "AcknowledgedIsCommitted", "EpochsMonotonic", "CommittedRecordReplays", "MetadataLogMatching",
	"LastMemberStays", "CancelRestoresReplicas",
	"UncleanOnlyWithoutCandidate", "PendingEqualsCommittedAtCommit",
	"RecoveryFindsBestCopy", "RecoveryNeedsOwnDirectories", "LossIsReported",
	converges,
}

// promisedByCoordinators contains the names of the conditions in the worlds without a cluster.
var promisedByCoordinators = []string{"AnsweredCommitStays", "OneOwnerPerGeneration", "AtomicTransactions", "TransactionsEnd"}

// Promises returns the names of all conditions that a search checks, sorted.
func Promises() []string {
	names := slices.Concat(promisedOnTheWay, promisedByCoordinators)
	for _, p := range Predicates {
		names = append(names, p.Name)
	}
	for _, p := range slices.Concat(invariant.Always, invariant.Derived, invariant.AtRest) {
		names = append(names, p.Name)
	}
	for _, s := range invariant.Steps {
		names = append(names, s.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (w *World) check() error {
	if w.bad != nil {
		return w.bad
	}
	for _, p := range Predicates {
		if err := p.Holds(w); err != nil {
			return fmt.Errorf("%s: %w", p.Name, err)
		}
	}
	return nil
}

func eachPartition(holds func(*World, int, image.Partition) error) func(*World) error {
	return func(w *World) error {
		for i, p := range w.tip.parts {
			if err := holds(w, i, p); err != nil {
				return fmt.Errorf("t-%d (%v): %w", i, p, err)
			}
		}
		return nil
	}
}

// leaderCandidateCompleteness checks that every candidate for a clean election has all committed records. Brokers that
// have lost records in a crash are exempt. They must report the loss when they register, before they can lead.
func leaderCandidateCompleteness(w *World, part int, p image.Partition) error {
	for _, id := range invariant.Candidates(p) {
		b := w.broker(id)
		if b.short || b.wiped {
			continue
		}
		if l := &b.parts[part].log; !l.holds(w.promises[part].committed) {
			return fmt.Errorf("broker %d has %s, committed are %s", id, appendEntries(nil, l.entries), appendEntries(nil, w.promises[part].committed))
		}
	}
	return nil
}

// leaderCompleteness checks that the leader of the newest leader epoch has all committed records.
func leaderCompleteness(w *World, part int, p image.Partition) error {
	for _, b := range w.brokers {
		r := &b.parts[part]
		if r.leads() && r.LeaderEpoch >= p.LeaderEpoch && !r.log.holds(w.promises[part].committed) {
			return fmt.Errorf("leader %d has %s, committed are %s", b.id, appendEntries(nil, r.log.entries), appendEntries(nil, w.promises[part].committed))
		}
	}
	return nil
}

// oneLeaderPerLeaderEpoch checks that no two brokers lead in the same leader epoch, and that no broker leads in an
// uncommitted leader epoch.
func oneLeaderPerLeaderEpoch(w *World, part int, p image.Partition) error {
	for i, b := range w.brokers {
		r := &b.parts[part]
		if !r.leads() {
			continue
		}
		if r.LeaderEpoch > p.LeaderEpoch || r.LeaderEpoch == p.LeaderEpoch && p.Leader != b.id {
			return fmt.Errorf("broker %d leads in epoch %d", b.id, r.LeaderEpoch)
		}
		for _, other := range w.brokers[i+1:] {
			if o := &other.parts[part]; o.leads() && o.LeaderEpoch == r.LeaderEpoch {
				return fmt.Errorf("brokers %d and %d lead in epoch %d", b.id, other.id, r.LeaderEpoch)
			}
		}
	}
	return nil
}

// replicationQuorumSuperset checks that the leader of the newest leader epoch waits for every member of the committed
// ISR before it increases the high watermark.
func replicationQuorumSuperset(w *World, part int, p image.Partition) error {
	for _, b := range w.brokers {
		r := &b.parts[part]
		if !r.leads() || r.LeaderEpoch != p.LeaderEpoch {
			continue
		}
		if !image.ContainsAll(r.ISR.Maximal, p.ISR) {
			return fmt.Errorf("leader %d waits for %v", b.id, r.State)
		}
		if !image.ContainsAll(r.ISR.Maximal, r.ISR.Committed) || !image.Contains(r.ISR.Committed, b.id) {
			return fmt.Errorf("the ISR of leader %d is out of shape: %v", b.id, r.State)
		}
	}
	return nil
}

// atMostOnePendingChange checks that the controller can accept at most one of the different AlterPartition requests in
// flight for a partition.
func atMostOnePendingChange(w *World, part int, p image.Partition) error {
	var first *partition.Proposal
	for _, m := range w.messages {
		q := m.proposal
		if !m.isRequest() || m.part != part || q.LeaderEpoch != p.LeaderEpoch || q.PartitionEpoch != p.PartitionEpoch {
			continue
		}
		if first != nil && !first.Equal(q) {
			return fmt.Errorf("%v and %v", first, q)
		}
		first = q
	}
	return nil
}

// logMatching checks that if two logs have the same leader epoch at an offset, their records are equal up to that
// offset.
func logMatching(w *World, part int, _ image.Partition) error {
	for i, a := range w.brokers {
		for _, b := range w.brokers[i+1:] {
			x, y := a.parts[part].log.entries, b.parts[part].log.entries
			from := common(x, y)
			for o := from; o < len(x) && o < len(y); o++ {
				if x[o].epoch == y[o].epoch {
					return fmt.Errorf("broker %d has %s, broker %d %s", a.id, appendEntries(nil, x), b.id, appendEntries(nil, y))
				}
			}
		}
	}
	return nil
}
