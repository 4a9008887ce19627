package replica_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate/broker/replica"
)

// syncedLog is a log whose records are synced when the test says so.
type syncedLog struct {
	*memLog
	own    bool // the follower has flush.messages=1 itself
	synced atomic.Int64
}

func (l *syncedLog) AwaitsSync(all bool) bool {
	_, _, end := l.Offsets()
	return (all || l.own) && l.synced.Load() < end
}

// A follower sends only synced positions if it or its leader has flush.messages=1. Other partitions do not wait.
func TestPositionIsSentAfterTheSync(t *testing.T) {
	for _, own := range []bool{true, false} {
		bubble(t, tune{}, func(r *rig) {
			r.host(3, 0, 1)
			r.leader.partitions[pid(0)].sync = !own
			l := &syncedLog{memLog: &memLog{}, own: own}
			r.logs[0] = l.memLog
			r.manager.Add([]replica.Assignment{{Partition: pid(0), Replica: l, Leader: 1, Address: leaderAddress, LeaderEpoch: 1}})
			r.follow(1, 1)
			r.after(5 * time.Second)
			r.want(0, "1:0-2 hw=0")
			r.want(1, "1:0-2 hw=3")
			l.synced.Store(3)
			r.manager.Refresh(pid(0))
			r.after(100 * time.Millisecond)
			r.want(0, "1:0-2 hw=3")
		})
	}
}

// After a kill, the first position of a follower may be unsynced, too.
func TestFirstPositionIsSentAfterTheSync(t *testing.T) {
	bubble(t, tune{}, func(r *rig) {
		r.host(3, 0)
		l := &syncedLog{memLog: &memLog{}, own: true}
		l.write(1, 3, 0)
		r.logs[0] = l.memLog
		r.manager.Add([]replica.Assignment{{Partition: pid(0), Replica: l, Leader: 1, Address: leaderAddress, LeaderEpoch: 1}})
		r.after(5 * time.Second)
		if reads := r.leader.takeReads(); reads != nil {
			t.Errorf("the leader has counted %q", reads)
		}
		l.synced.Store(3)
		r.manager.Refresh(pid(0))
		r.after(100 * time.Millisecond)
		r.want(0, "1:0-2 hw=3")
	})
}
