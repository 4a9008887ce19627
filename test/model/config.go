package model

import (
	"math"
	"slices"

	"github.com/quorate/quorate/fsm/image"
)

// Harm is a kind of failure that the search can cause.
type Harm uint8

// The kinds of failures.
const (
	// Fence: the session of a broker ends and the controller fences it. The broker may still run.
	Fence Harm = iota
	// Failover: another controller becomes active. Uncommitted metadata entries are lost.
	Failover
	// Lost: a request or a response is lost.
	Lost
	// Repeated: a request is sent again although a copy is still in flight.
	Repeated
	// Delayed: a fetch request or its response arrives after other steps.
	Delayed
	// Crash: a broker's process ends. The crash may also destroy data: the unsynced ends of the logs, all logs, or the
	// whole data directory.
	Crash
	// Lag: a follower has not caught up within replica.lag.time.max.ms.
	Lag
	// Stop: a broker does a controlled shutdown and starts again.
	Stop
	// Silence: a client sends nothing until its session or its transaction has timed out.
	Silence
	harms
)

// Harms returns all kinds of failures.
func Harms() []Harm {
	list := make([]Harm, harms)
	for h := range list {
		list[h] = Harm(h)
	}
	return list
}

// String returns the name of the failure.
func (h Harm) String() string {
	return [...]string{"fence", "failover", "lost", "repeated", "delayed", "crash", "lag", "stop", "silence"}[h]
}

// Budget limits how many failures the search may cause on one path, which is a sequence of steps. Of contains the limit
// for each kind of failure. Total is the limit for all kinds together.
type Budget struct {
	Of    [harms]int8
	Total int8
}

// spend reduces the budget by one failure. It returns false if the budget does not allow the failure.
func (b *Budget) spend(h Harm) bool {
	if b.Of[h] == 0 || b.Total == 0 {
		return false
	}
	b.Of[h]--
	b.Total--
	return true
}

// unlimited returns the budget for the steps of Config.Prefix. It allows no failover: metadata entries are then committed
// immediately.
func unlimited() Budget {
	b := Budget{Total: math.MaxInt8}
	for h := range harms {
		b.Of[h] = math.MaxInt8
	}
	b.Of[Failover] = 0
	return b
}

// upTo returns a budget for failures of the given kinds. total is the maximum number of failures. At most one of them
// may be a failover.
func upTo(total int8, kinds ...Harm) Budget {
	b := Budget{Total: total}
	for _, h := range kinds {
		b.Of[h] = total
	}
	b.Of[Failover] = min(b.Of[Failover], 1)
	return b
}

// Config describes a world to search: its partitions, its settings, and the number of failures.
type Config struct {
	Name string
	// Replicas contains the replicas of each partition.
	Replicas [][]int32
	// ELR enables eligible leader replicas, Unclean sets unclean.leader.election.enable, and MinISR is
	// min.insync.replicas.
	ELR, Unclean bool
	MinISR       int
	// Values is the number of records that producers write with acks=all.
	Values int8
	// Patient stops the clock, so that a follower that has caught up once never lags. Without Patient,
	// replica.lag.time.max.ms passes between two steps.
	Patient bool
	// Cut writes each record of a decision as a separate log entry, unless the decision must be atomic. Brokers can
	// then apply a part of the decision, and a failover can remove the rest.
	Cut bool
	// Moves contains the target replicas for successive reassignments of partition 0. A reassignment may start before
	// the previous one is complete. A nil target cancels the current reassignment.
	Moves [][]int32
	// MinISRs contains the values of min.insync.replicas that the operator sets for the topic, one after another.
	MinISRs []int
	// ByRequest lets the operator request unclean elections for partitions without a leader.
	ByRequest bool
	// Preferred adds the step in which the active controller elects preferred leaders.
	Preferred bool
	// Budget limits how many failures the search may cause on one path. Failures in Prefix do not count.
	Budget Budget
	// Prefix contains steps that are performed before the search starts.
	Prefix []string

	// remains contains what a power loss of all brokers can leave of each log. If it is not empty, the brokers report their
	// log ends for the unclean recovery, and the world must have one partition.
	remains []remains
	// simulate returns the simulation of a group coordinator or a transaction coordinator. If simulate is nil, the
	// search simulates a cluster of controllers and brokers.
	simulate func(Bug) simulation
}

func (c *Config) recovers() bool { return len(c.remains) > 0 }

// Values for Config.Prefix. Each comment describes the state after the steps.
var (
	// replicated: all brokers have a committed record. The followers have not received the new high watermark.
	replicated = []string{"produce broker=1", "fetch from=2", "fetch from=3", "fetch from=2", "fetch from=3"}
	// behind: broker 3 lacks a committed record and has left the ISR.
	behind = []string{
		"produce broker=1", "fetch from=2", "fetch from=2", "lag broker=1", "request 1", "answer 1",
		"apply broker=1", "apply broker=2", "apply broker=3",
	}
	// joining: broker 3 has caught up after it left the ISR. The leader has proposed to add it again.
	joining = append(slices.Clip(behind), "fetch from=3", "fetch from=3")
	// parted: broker 2 leads and has a committed record. Broker 1 was fenced but still acts as leader, with a record
	// that no other replica has.
	parted = []string{
		"produce broker=1", "fence ids=1", "apply broker=2", "apply broker=3", "produce broker=2", "fetch from=3", "fetch from=3",
	}
	// raised: the operator has increased min.insync.replicas. No broker has received the change.
	raised = []string{"configure"}
	// alone: the leader is the only ISR member. The other replicas lack one of its records.
	alone = []string{"produce broker=1", "lag broker=1", "request 1", "answer 1", "apply broker=1", "apply broker=2", "apply broker=3"}
)

// bothAssigned: both members of a group have their assignment. Member b owns the partition.
var bothAssigned = []string{
	"join client=a", "join client=a", "join client=b", "join client=b", "sync client=a", "join client=a",
	"sync client=a", "sync client=b", "replicate",
}

// written: producer a has an open transaction with a record in each partition.
var written = []string{
	"init client=a", "replicate", "produce client=a", "replicate", "append client=a", "produce client=a", "replicate", "append client=a",
}

// Worlds returns the configurations that the tests search.
func Worlds() []Config {
	all := [][]int32{{1, 2, 3}}
	two := [][]int32{{1, 2, 3}, {2, 3, 1}}
	list := []Config{
		{Name: "any", MinISR: 1, Values: 2, Budget: upTo(2, Fence, Failover, Lost, Repeated, Delayed, Crash, Lag)},
		{Name: "elr-any", ELR: true, MinISR: 2, Values: 2, Budget: upTo(2, Fence, Failover, Lost, Repeated, Delayed, Crash, Lag)},
		{Name: "sessions", MinISR: 1, Values: 2, Preferred: true, Budget: upTo(3, Fence, Failover, Lag)},
		{Name: "elr-sessions", ELR: true, MinISR: 2, Values: 2, Cut: true, Patient: true, Budget: upTo(3, Fence, Failover, Lag)},
		{Name: "claims", Replicas: [][]int32{{1, 2}}, MinISR: 1, Values: 1, Moves: [][]int32{{2, 3}, {3, 2}}, Budget: Budget{Total: 3, Of: [harms]int8{Failover: 2, Fence: 1}}},
		{Name: "network", MinISR: 2, Values: 2, Budget: upTo(3, Lost, Repeated, Delayed, Lag)},
		{Name: "elr-network", ELR: true, MinISR: 2, Values: 2, Patient: true, Prefix: joining, Budget: upTo(3, Fence, Lost, Repeated, Delayed)},
		{Name: "crashes", MinISR: 1, Values: 2, Prefix: replicated, Budget: upTo(3, Crash, Fence)},
		{Name: "elr-crashes", ELR: true, MinISR: 2, Values: 2, Cut: true, Prefix: replicated, Budget: upTo(3, Crash, Fence)},
		{Name: "elr-min-1", ELR: true, MinISR: 1, Values: 2, Prefix: replicated, Budget: upTo(3, Crash, Fence, Failover)},
		{Name: "unclean", Unclean: true, MinISR: 1, Values: 2, Prefix: behind, Budget: upTo(3, Crash, Fence, Lag)},
		{Name: "elr-unclean", ELR: true, Unclean: true, MinISR: 2, Values: 2, Prefix: behind, Budget: upTo(3, Crash, Fence, Lag)},
		{Name: "behind", MinISR: 1, Values: 2, Prefix: behind, Budget: upTo(2, Fence, Lost, Delayed, Crash)},
		{Name: "elr-behind", ELR: true, MinISR: 2, Values: 2, Patient: true, Prefix: behind, Budget: upTo(2, Fence, Lost, Lag)},
		{Name: "joining", MinISR: 1, Values: 2, Prefix: joining, Budget: upTo(1, Fence, Crash, Repeated, Lost)},
		{Name: "elr-joining", ELR: true, MinISR: 2, Values: 2, Prefix: joining, Budget: upTo(2, Failover, Crash, Fence)},
		{Name: "parted", MinISR: 1, Values: 3, Prefix: parted, Budget: upTo(1, Fence, Crash, Lost, Delayed)},
		{Name: "elr-parted", ELR: true, MinISR: 2, Values: 3, Cut: true, Prefix: parted, Budget: upTo(2, Fence, Failover, Lag)},
		{Name: "alone", MinISR: 1, Values: 3, Prefix: alone, Budget: upTo(2, Fence, Crash, Failover)},
		{Name: "elr-alone", ELR: true, MinISR: 2, Values: 3, Prefix: alone, Budget: upTo(2, Fence, Crash, Lost)},
		{Name: "by-request", MinISR: 1, Values: 2, ByRequest: true, Prefix: behind, Budget: upTo(2, Crash, Fence)},
		{Name: "elr-by-request", ELR: true, MinISR: 2, Values: 2, ByRequest: true, Budget: upTo(2, Crash, Fence, Lag)},
		{Name: "stops", MinISR: 1, Values: 2, Budget: upTo(2, Stop, Fence, Failover)},
		{Name: "elr-stops", ELR: true, MinISR: 2, Values: 2, Prefix: replicated, Budget: upTo(3, Stop, Crash)},
		{Name: "two", Replicas: two, MinISR: 1, Values: 1, Cut: true, Budget: upTo(2, Fence, Failover, Crash)},
		{Name: "elr-two", Replicas: two, ELR: true, MinISR: 2, Values: 1, Cut: true, Preferred: true, Budget: upTo(2, Fence, Failover, Lag)},
		{Name: "move", Replicas: [][]int32{{1, 2}}, MinISR: 1, Values: 2, Moves: [][]int32{{2, 3}, nil}, Budget: upTo(2, Fence, Lag, Crash)},
		{Name: "retarget", Replicas: [][]int32{{1, 2}}, MinISR: 1, Values: 1, Moves: [][]int32{{3, 2}, {3, 1}, nil}, Budget: upTo(2, Fence, Failover)},
		{Name: "elr-raised", ELR: true, MinISR: 1, Values: 2, MinISRs: []int{2, 1}, Prefix: raised, Budget: upTo(2, Fence, Lag)},
		{Name: "elr-lowered", ELR: true, MinISR: 2, Values: 2, MinISRs: []int{1, 3}, Prefix: replicated, Budget: upTo(2, Fence, Lag, Failover)},
		{Name: "elr-move", Replicas: [][]int32{{1, 2}}, ELR: true, MinISR: 2, Values: 2, Cut: true, Moves: [][]int32{{3, 2}, nil}, Budget: upTo(2, Fence, Failover, Lost)},
	}
	list = append(list, recoveryWorlds()...)
	list = append(list,
		Config{Name: "group", simulate: simulateGroup, Budget: upTo(2, Failover, Lost, Silence)},
		Config{Name: "group-assigned", simulate: simulateGroup, Prefix: bothAssigned, Budget: upTo(2, Failover, Lost, Delayed, Silence)},
		Config{Name: "transaction", simulate: simulateTransaction, Budget: upTo(2, Failover, Lost, Silence)},
		Config{Name: "transaction-v1", simulate: simulateTransactionV1, Budget: upTo(2, Failover, Delayed, Silence)},
		Config{Name: "transaction-written", simulate: simulateTransaction, Prefix: written, Budget: upTo(3, Failover, Lost, Delayed, Silence)},
	)
	for i := range list {
		if list[i].Replicas == nil {
			list[i].Replicas = all
		}
	}
	return list
}

// brokerIDs are the ids of the brokers in every world.
var brokerIDs = []image.BrokerID{1, 2, 3}
