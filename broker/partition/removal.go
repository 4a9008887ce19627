package partition

import "time"

// RemovalDelay is how long all replicas must have confirmed their progress of compaction before the leader uses it. A
// replica withdraws its progress when it finds damage, and the withdrawal needs time to reach the leader.
const RemovalDelay = time.Second

// Removal is the state with which a leader finds the offset below which all replicas may remove tombstones and
// transaction markers. The zero value is the initial state.
type Removal struct {
	// Offset is the smallest progress of compaction that the replicas had reported at the time Since.
	Offset int64
	Since  time.Time
}

// Step returns the next state, and an offset up to which every assigned replica has compacted. own is the progress of the
// leader. Replicas outside the ISR count, too: they have old records, and can lead or repair others later.
func (r Removal) Step(s *State, own int64, now time.Time) (next Removal, removable int64) {
	if s.Role != RoleLeader {
		return Removal{}, 0
	}
	least, confirmed := own, true
	for i := range s.Followers {
		f := &s.Followers[i]
		least = min(least, f.CompactedOffset)
		confirmed = confirmed && f.LastFetch.At.Sub(r.Since) >= RemovalDelay
	}
	switch {
	case len(s.Followers) == 0:
		return Removal{least, now}, least
	case least < r.Offset || now.Before(r.Since):
		return Removal{least, now}, 0
	case !confirmed:
		return r, 0
	case least == r.Offset:
		return r, least
	}
	return Removal{least, now}, r.Offset
}
