package partition_test

import (
	"testing"
	"time"

	"github.com/quorate/quorate/broker/partition"
)

func TestRemovalWaitsForEveryReplica(t *testing.T) {
	s := partition.State{Role: partition.RoleLeader, Followers: make([]partition.Follower, 2)}
	var r partition.Removal
	for _, c := range []struct {
		what     string
		second   int64
		follower int
		reports  int64
		want     int64
	}{
		{"one follower has not reported", 1, 0, 50, 0},
		{"all have reported", 2, 1, 40, 0},
		{"only one has confirmed", 3, 0, 50, 0},
		{"all have confirmed", 3, 1, 70, 40},
		{"a damaged follower withdraws its progress", 4, 0, 0, 0},
		{"the earlier report does not count", 5, 1, 70, 0},
		{"it is repaired and compacted", 6, 0, 90, 0},
		{"only one has confirmed", 7, 0, 90, 0},
		{"the leader has compacted least", 7, 1, 70, 60},
	} {
		now := time.Unix(c.second, 0)
		s.Followers[c.follower].CompactedOffset, s.Followers[c.follower].LastFetch.At = c.reports, now
		var got int64
		if r, got = r.Step(&s, 60, now); got != c.want {
			t.Errorf("%s: removable %d, want %d", c.what, got, c.want)
		}
	}
	s.Followers = nil
	if _, got := r.Step(&s, 80, time.Unix(7, 0)); got != 80 {
		t.Errorf("a single replica: removable %d, want 80", got)
	}
}
