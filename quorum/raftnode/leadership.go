package raftnode

import (
	"fmt"
	"sync"

	"github.com/hashicorp/raft"
)

// notifyQueue is the size of raft's notification channel. Raft's main loop blocks if it is full, so a goroutine always
// reads it.
const notifyQueue = 64

// Leadership describes whether this node leads, according to the raft library's notifications so far. It may be
// outdated, and it has no term. The only proof that this node has been the leader is an applied entry that it proposed.
type Leadership struct {
	// Leader reports whether the last notification was that this node leads.
	Leader bool
	// Takeover counts the notifications that this node became leader. If the number has increased, a new leadership has
	// started, even if no notification about the end of the previous one came in between (nats-server GH-8370,
	// hashicorp/raft GH-384).
	Takeover uint64
}

// leadership receives the raft library's notifications and stores the newest state.
type leadership struct {
	notices chan bool
	stop    chan struct{}
	done    chan struct{}
	changed chan struct{} // has room for one element

	mu  sync.Mutex
	now Leadership
	// suspended is set while the node must not act as leader, whatever the library has reported.
	suspended bool
}

func newLeadership() *leadership {
	return &leadership{
		notices: make(chan bool, notifyQueue),
		stop:    make(chan struct{}),
		done:    make(chan struct{}),
		changed: make(chan struct{}, 1),
	}
}

func (l *leadership) run(metrics *Metrics) {
	defer close(l.done)
	for {
		select {
		case leader := <-l.notices:
			if leader {
				metrics.Takeovers.Add(1)
			}
			l.take(leader)
		case <-l.stop:
			l.take(false)
			return
		}
	}
}

func (l *leadership) take(leader bool) {
	l.mu.Lock()
	l.now.Leader = leader
	if leader {
		l.now.Takeover++
	}
	l.mu.Unlock()
	l.notify()
}

func (l *leadership) suspend(suspended bool) {
	l.mu.Lock()
	l.suspended = suspended
	l.mu.Unlock()
	l.notify()
}

func (l *leadership) notify() {
	select {
	case l.changed <- struct{}{}:
	default:
	}
}

func (l *leadership) current() Leadership {
	l.mu.Lock()
	defer l.mu.Unlock()
	return Leadership{Leader: l.now.Leader && !l.suspended, Takeover: l.now.Takeover}
}

func (l *leadership) close() {
	close(l.stop)
	<-l.done
}

// electFirst starts an election immediately if no other server can be the leader: this server is the only voter, or the
// quorum is new and has never had a leader. In a new quorum, only the last voter of the configuration does this, because
// several candidates could split the votes. It needs a majority: accepting is the number of other voters that accept its
// connections. If it starts before the others, all wait for their election timeout as usual.
//
// The raft library has no call for this, but it checks its timeout at once when the timeout becomes shorter.
func (n *Node) electFirst(accepting int) error {
	r := n.running()
	voters, last := 0, false
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter {
			voters++
			last = s.ID == n.cfg.ID.Raft()
		}
	}
	isNew := r.LastIndex() == 1 // the log has only the initial configuration
	if !last || voters > 1 && !(isNew && accepting+1 > voters/2) {
		return nil
	}
	settings := r.ReloadableConfig()
	settings.HeartbeatTimeout--
	if err := r.ReloadConfig(settings); err != nil {
		return fmt.Errorf("raftnode: start an election: %w", err)
	}
	return nil
}
