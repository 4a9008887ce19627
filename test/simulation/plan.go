//go:build simulation

package simulation

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/cluster"
	"github.com/quorate/quorate/test/quoratetest"
)

const (
	// roundsPerCluster is the number of rounds for which one cluster is used.
	roundsPerCluster = 25
	// controllers is the size of the quorum.
	controllers = 3
	// shapes is the number of seeds after which the shapes of clusters repeat. It shares no factor with the other periods.
	shapes = 7
	// latencyMax is the maximum latency of a connection, and of a sync of a disk.
	latencyMax = 10 * time.Millisecond
	// shortFaultMax is the longest fault in a cluster with shortTimes. It is longer than all of these times.
	shortFaultMax = 3500 * time.Millisecond
	// One of longEvery clusters has long faults, which also exceed the timeouts of groups, transactions and connections.
	longEvery = 32
	// One of spareEvery clusters has a fourth broker, so that moves copy records.
	spareEvery = 5
	// One of blackoutEvery rounds is a blackout.
	blackoutEvery = 12
	// One of changeEvery rounds contains a change by the operator.
	changeEvery = 3
)

// The flavours of clusters. The seed selects one.
const (
	// In a plain cluster, topics have no flush.messages, so at most one broker loses data in a round.
	plainFlavour = 1
	// In a synced cluster, all topics have flush.messages=1, and any set of nodes loses power.
	syncedFlavour = 2
	// In a storage cluster, faults can destroy the last copy of a record.
	storageFlavour = 3
	// flavours is the number of seeds after which the flavours repeat. Two of them are plain.
	flavours = 4
)

// faults contains the kinds of faults of the simulation. Those that occur twice are twice as frequent.
var faults = slices.Concat(chaos.Kinds, []chaos.Kind{chaos.Clock, chaos.Reorder, chaos.SlowNode, chaos.PowerLoss, chaos.PowerLoss, chaos.Cut,
	chaos.PowerOff, chaos.DetachDisk, chaos.WriteError, chaos.Corrupt})

// settings make rare events frequent: new segments, snapshots of the metadata, and changes of ISRs.
var settings = map[string]string{
	"segment.ms":                           "40000",
	"replica.lag.time.max.ms":              "1000",
	"metadata.log.snapshot.entries":        "100",
	"metadata.log.trailing.entries":        "10",
	"offsets.topic.num.partitions":         "1",
	"transaction.state.log.num.partitions": "1",
}

// shortTimes let a failover and the recovery from it fit into roundMin. The election timeout is longer than its default,
// because the heartbeats of Raft are the largest cost of an idle cluster.
var shortTimes = map[string]string{
	"broker.session.timeout.ms":             "1200",
	"controller.quorum.election.timeout.ms": "750",
}

// Plan selects the cluster and the faults of one run.
type Plan struct {
	Seed uint64 `json:"seed"`
	// Rounds replaces the rounds that belong to the seed, unless it is nil.
	Rounds []chaos.Round `json:"rounds,omitempty"`
}

func (p Plan) flavour() uint64 { return max(p.Seed%flavours, plainFlavour) }

func (p Plan) hasLongFaults() bool { return p.Seed%longEvery == 0 }

func (p Plan) isSecure() bool { return p.Seed%shapes == 3 || p.Seed%shapes == 6 }

// isCombined reports whether the controllers are also the brokers 1 to 3.
func (p Plan) isCombined() bool { return p.Seed%shapes == 4 || p.Seed%shapes == 6 }

func (p Plan) brokers() int {
	if p.Seed%spareEvery == 0 {
		return 4
	}
	return 3
}

func (p Plan) shape() cluster.Shape {
	if p.isCombined() {
		return cluster.Shape{Combined: controllers, Brokers: p.brokers() - controllers}
	}
	return cluster.Shape{Controllers: controllers, Brokers: p.brokers()}
}

// firstController returns the lowest id of a controller. The others follow it.
func (p Plan) firstController() int {
	if p.isCombined() {
		return cluster.FirstBroker
	}
	return cluster.FirstController
}

func (p Plan) options() []quoratetest.Option {
	values := maps.Clone(settings)
	if !p.hasLongFaults() {
		maps.Copy(values, shortTimes)
	}
	switch p.flavour() {
	case syncedFlavour:
		values["flush.messages"] = "1"
	case storageFlavour:
		maps.Copy(values, p.storageSettings())
	}
	s := p.shape()
	options := []quoratetest.Option{
		quoratetest.Seed(p.Seed), quoratetest.Latency(latencyMax),
		quoratetest.Controllers(s.Controllers), quoratetest.Combined(s.Combined), quoratetest.Brokers(s.Brokers),
	}
	if p.isSecure() {
		options = append(options, quoratetest.Secure())
	}
	for key, value := range values {
		options = append(options, quoratetest.Set(key, value))
	}
	return options
}

func (p Plan) schedule() chaos.Schedule {
	s := chaos.Schedule{Seed: p.Seed, Kinds: faults, Synced: p.flavour() == syncedFlavour, Roles: []string{"leader:" + topic + "-0", "follower:" + topic + "-0", "leader:__consumer_offsets-0"}}
	if !p.hasLongFaults() {
		s.FaultMax = shortFaultMax
	}
	nodes, _ := p.shape().Plan("", func(cluster.Node, cluster.Listener, int) (string, error) { return "", nil })
	s.Nodes = cluster.Faults{}.Nodes(nodes, func(int) bool { return true })
	s.ReplacesControllers = p.isCombined() // the operator replaces other controllers, see drawChange
	return s
}

// rounds returns the rounds of the plan.
func (p Plan) rounds() []chaos.Round {
	if p.Rounds != nil {
		return p.Rounds
	}
	s, draw := p.schedule(), rand.New(rand.NewPCG(p.Seed, roundsPerCluster))
	var rounds []chaos.Round
	for n := range roundsPerCluster {
		if p.flavour() == storageFlavour {
			rounds = append(rounds, storageDraw{draw, p}.round())
			continue
		}
		round := s.Round(n)
		if draw.IntN(blackoutEvery) == 0 {
			round = p.drawBlackout(draw)
		}
		if draw.IntN(changeEvery) == 0 {
			round = append(round, p.drawChange(draw))
			slices.SortStableFunc(round, func(a, b chaos.Event) int { return cmp.Compare(a.At, b.At) })
		}
		rounds = append(rounds, round)
	}
	return rounds
}

// drawBlackout returns a round in which the last copy of some data is at risk. Independent faults rarely combine in this way.
func (p Plan) drawBlackout(draw *rand.Rand) chaos.Round {
	event := func(atMs, forMs int, kind chaos.Kind, node int) chaos.Event {
		return chaos.Event{At: time.Duration(atMs) * time.Millisecond, For: time.Duration(forMs) * time.Millisecond, Fault: chaos.Fault{Kind: kind, Node: strconv.Itoa(node)}}
	}
	order, gap := draw.Perm(3), draw.IntN(600)
	// All controllers lose power. If they are brokers too, only synced records outlast this.
	if draw.IntN(3) == 0 && (!p.isCombined() || p.flavour() == syncedFlavour) {
		var round chaos.Round
		for _, i := range order {
			round = append(round, event(0, 100+draw.IntN(1000), chaos.PowerLoss, p.firstController()+i))
		}
		return round
	}
	return chaos.Round{ // the last member of the ISR loses power and returns first (KIP-966)
		event(0, 3000+draw.IntN(500), chaos.Kill, 1+order[0]),
		event(gap, 3000+draw.IntN(500)-gap, chaos.Kill, 1+order[1]),
		event(gap+draw.IntN(1000), 100, chaos.PowerLoss, 1+order[2]),
	}
}

// drawChange returns a change by the operator. It begins while the faults of the round begin.
func (p Plan) drawChange(draw *rand.Rand) chaos.Event {
	f := chaos.Fault{Kind: move, Node: fmt.Sprintf("%s-%d", topic, draw.IntN(partitions))}
	switch draw.IntN(6) {
	case 0:
		if !p.isCombined() { // a second broker would lose its data in the round
			f = chaos.Fault{Kind: replace, Node: fmt.Sprintf("controller-%d", p.firstController()+draw.IntN(controllers))}
		}
	case 1, 2:
		f = chaos.Fault{Kind: transfer, Node: "quorum"}
	}
	return chaos.Event{At: time.Millisecond << draw.IntN(10), Fault: f}
}
