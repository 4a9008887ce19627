package invariant

import (
	"errors"
	"fmt"

	"github.com/quorate/quorate/fsm/image"
)

// Transition is a condition on two images: before and after one record.
type Transition struct {
	Name string
	// Holds returns an error if the condition is violated.
	Holds func(old, new *image.Image) error
}

// Steps contains the conditions that every record must satisfy.
var Steps = []Transition{
	{"PartitionEpochBumpsOnEveryChange", eachChange(partitionEpochBumpsOnEveryChange)},
	{"LeaderEpochBumpsOnEveryElection", eachChange(leaderEpochBumpsOnEveryElection)},
	{"LeaderFromISROrELR", leaderFromISROrELR},
	{"EpochsMonotonic", EpochsMonotonic},
}

// Step checks the conditions in Steps. old and new are the images before and after one record.
func Step(old, new *image.Image) error {
	var errs []error
	for _, s := range Steps {
		if err := s.Holds(old, new); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", s.Name, err))
		}
	}
	return errors.Join(errs...)
}

func eachChange(holds func(old, new image.Partition) error) func(old, new *image.Image) error {
	return func(old, new *image.Image) error {
		for _, c := range image.Diff(old, new).Partitions {
			if c.Old == nil || c.New == nil {
				continue
			}
			if err := holds(*c.Old, *c.New); err != nil {
				return fmt.Errorf("%v (%v → %v): %w", c.ID, *c.Old, *c.New, err)
			}
		}
		return nil
	}
}

func partitionEpochBumpsOnEveryChange(old, new image.Partition) error {
	if new.PartitionEpoch != old.PartitionEpoch+1 {
		return errors.New("the partition epoch did not rise by one")
	}
	same := old
	same.PartitionEpoch++
	if new.Equal(same) {
		return errors.New("nothing changed but the epoch")
	}
	return nil
}

// leaderEpochBumpsOnEveryElection checks that the leader epoch increases by one in these cases:
//   - The partition gets another leader or loses its leader.
//   - A replica is removed.
//   - An unclean election starts the recovery of the partition.
func leaderEpochBumpsOnEveryElection(old, new image.Partition) error {
	must := old.Leader != new.Leader || !image.ContainsAll(new.Replicas, old.Replicas) || new.Recovering && !old.Recovering
	switch {
	case must && new.LeaderEpoch != old.LeaderEpoch+1:
		return errors.New("a new leadership did not raise the leader epoch by one")
	case new.LeaderEpoch != old.LeaderEpoch && new.LeaderEpoch != old.LeaderEpoch+1:
		return errors.New("the leader epoch jumped")
	}
	return nil
}

// leaderFromISROrELR checks that a new leader was in the ISR or the ELR. Only a partition that is marked as recovering
// may have another leader.
func leaderFromISROrELR(old, new *image.Image) error {
	for _, c := range image.Diff(old, new).Partitions {
		if c.Old == nil || c.New == nil {
			continue
		}
		_, damaged := old.Damage(c.ID, c.Old.Leader)
		if err := leaderWasCandidate(*c.Old, *c.New, damaged && image.Contains(c.New.ISR, c.Old.Leader)); err != nil {
			return fmt.Errorf("%v (%v → %v): %w", c.ID, *c.Old, *c.New, err)
		}
	}
	return nil
}

func leaderWasCandidate(old, new image.Partition, leaderDamaged bool) error {
	if new.Leader == image.NoBroker || new.Leader == old.Leader || new.Recovering {
		return nil
	}
	// At the end of a reassignment, or if it replaces a damaged leader, the new leader may join the ISR in the same record.
	joined := image.Contains(new.ISR, new.Leader) && (old.IsReassigning() && !new.IsReassigning() || leaderDamaged)
	if !image.Contains(old.ISR, new.Leader) && !image.Contains(old.ELR, new.Leader) && !joined {
		return fmt.Errorf("leader %v comes from outside ISR and ELR", new.Leader)
	}
	return nil
}

// EpochsMonotonic checks that no epoch decreases, and that each broker epoch belongs to one incarnation of the broker.
// There may be any number of records between old and new.
func EpochsMonotonic(old, new *image.Image) error {
	if new.Offset() < old.Offset() {
		return fmt.Errorf("metadata offset fell from %d to %d", old.Offset(), new.Offset())
	}
	if new.NextProducerID() < old.NextProducerID() {
		return fmt.Errorf("next producer id fell from %d to %d", old.NextProducerID(), new.NextProducerID())
	}
	for b := range old.Brokers() {
		n, ok := new.Broker(b.ID)
		switch {
		case !ok:
		case n.Epoch < b.Epoch:
			return fmt.Errorf("epoch of broker %v fell from %d to %d", b.ID, b.Epoch, n.Epoch)
		case n.Epoch == b.Epoch && n.IncarnationID != b.IncarnationID:
			return fmt.Errorf("epoch %d of broker %v belongs to two incarnations", b.Epoch, b.ID)
		case n.RegistrationOffset < b.RegistrationOffset:
			return fmt.Errorf("registration offset of broker %v fell", b.ID)
		}
	}
	return eachChange(func(o, n image.Partition) error {
		if n.LeaderEpoch < o.LeaderEpoch || n.PartitionEpoch < o.PartitionEpoch {
			return errors.New("an epoch fell")
		}
		if n.PartitionEpoch-o.PartitionEpoch < image.PartitionEpoch(n.LeaderEpoch-o.LeaderEpoch) {
			return errors.New("the partition epoch grew more slowly than the leader epoch")
		}
		return nil
	})(old, new)
}
