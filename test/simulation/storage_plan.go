//go:build simulation

package simulation

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/env/faultenv"
)

// The topics of a storage cluster. Each has one partition.
const (
	looseTopic  = "loose"  // without flush.messages
	syncedTopic = "synced" // with flush.messages=1
	tableTopic  = "table"  // compacted, with flush.messages=1
)

// scrubPeriod is the period of the scrubbers in a storage cluster that relies on them.
const scrubPeriod = 4 * time.Second

// trait reports whether a storage cluster has the trait with this number. Half of the clusters have it.
func (p Plan) trait(number int) bool { return p.Seed/flavours>>number&1 == 0 }

// syncsInternalTopics is also the condition for transactions, because their guarantees need the state of their coordinator.
func (p Plan) syncsInternalTopics() bool { return p.trait(0) }

// verifies reports whether the operator lets the brokers check their files after a round. Otherwise the scrubbers must
// find all damage.
func (p Plan) verifies() bool { return p.trait(1) }

func (p Plan) minISR() string {
	if p.trait(2) {
		return "2"
	}
	return "1"
}

// storageSettings returns the settings of a storage cluster. Frequent checkpoints of the high watermarks make a log look
// short after a power loss. With rare ones, nothing in a log shows that it has lost records.
func (p Plan) storageSettings() map[string]string {
	const checkpoints = "replica.high.watermark.checkpoint.interval.ms"
	values := map[string]string{"log.cleaner.backoff.ms": "400", checkpoints: "30000"}
	if p.trait(3) {
		values[checkpoints] = "1000"
	}
	if p.syncsInternalTopics() {
		values["internal.topics.flush.messages"] = "1"
	}
	if !p.verifies() {
		values["log.scrub.interval.ms"] = strconv.FormatInt(scrubPeriod.Milliseconds(), 10)
	}
	return values
}

// storageDraw draws the rounds of a storage cluster. Unlike those of a [chaos.Schedule], they may destroy the last copy of
// a record.
type storageDraw struct {
	*rand.Rand
	plan Plan
}

func (d storageDraw) millis(low, high int) time.Duration {
	return time.Duration(low+d.IntN(high-low)) * time.Millisecond
}

func (d storageDraw) broker() string { return strconv.Itoa(1 + d.IntN(d.plan.brokers())) }

func (d storageDraw) partition() string { return []string{looseTopic, syncedTopic}[d.IntN(2)] + "-0" }

func (d storageDraw) damage() faultenv.Damage {
	return []faultenv.Damage{faultenv.FlipBit, faultenv.FlipBit, faultenv.Shorten, faultenv.Remove}[d.IntN(4)]
}

func (d storageDraw) round() (round chaos.Round) {
	at := d.millis(300, 2000)
	switch kind := d.IntN(12); {
	case kind < 4:
		round = slices.Concat(d.absences(at), d.blackout(at))
	case kind < 6:
		round = slices.Concat(d.absences(at), d.ioErrors(at))
	case kind < 9:
		round = slices.Concat(d.absences(at), d.corruption(at))
	case kind < 10:
		round = slices.Concat(d.corruption(at), d.blackout(at+d.millis(1, 500)))
	default:
		return d.anyFile(at)
	}
	slices.SortStableFunc(round, func(a, b chaos.Event) int { return cmp.Compare(a.At, b.At) })
	if d.plan.brokers() > 3 && d.IntN(2) == 0 { // last, so that the replicas stay the same during the faults
		round = append(round, chaos.Event{At: round[len(round)-1].At + time.Millisecond, Fault: chaos.Fault{Kind: move, Node: d.partition()}})
	}
	return round
}

// absences kills up to two brokers before the time at. They return after it, and have missed records and compactions.
func (d storageDraw) absences(at time.Duration) (events []chaos.Event) {
	for range d.IntN(3) {
		begin := time.Duration(d.Int64N(int64(at))).Round(time.Millisecond)
		events = append(events, chaos.Event{At: begin, For: at - begin + d.millis(1, 2500), Fault: chaos.Fault{Kind: chaos.Kill, Node: d.broker()}})
	}
	return events
}

func (d storageDraw) blackout(at time.Duration) []chaos.Event {
	kind := []chaos.Kind{chaos.PowerOff, chaos.PowerLoss, chaos.PowerLoss}[d.IntN(3)]
	return d.plan.schedule().Blackout(d.Rand, chaos.Event{At: at, For: 2 * time.Second, Fault: chaos.Fault{Kind: kind}})
}

// ioErrors drops the dirty pages of one to three brokers. Often the others are killed at about the same time, so that a
// broker with lost pages is among the last members of the ISR.
func (d storageDraw) ioErrors(at time.Duration) (events []chaos.Event) {
	for i, n := range d.Perm(d.plan.brokers()) {
		e := chaos.Event{At: at + d.millis(0, 50), For: d.millis(100, 1000), Fault: chaos.Fault{Node: strconv.Itoa(1 + n)}}
		switch {
		case i == 0 || d.IntN(4) == 0:
			e.Fault.Kind = []chaos.Kind{chaos.DetachDisk, chaos.WriteError}[d.IntN(2)]
		case d.IntN(4) > 0:
			e.Fault.Kind, e.At, e.For = chaos.Kill, at-d.millis(0, 100), d.millis(1000, 2500)
		default:
			continue
		}
		events = append(events, e)
	}
	return events
}

// corruption damages the files of several replicas of one partition, often at the same record. The offset of a record
// counts back from the end of the log, see [storage.Inject].
func (d storageDraw) corruption(at time.Duration) (events []chaos.Event) {
	partition, same := d.partition(), d.Int64N(2<<d.IntN(9))
	for _, n := range d.Perm(d.plan.brokers())[d.IntN(2)*d.IntN(3):] {
		e := chaos.Event{At: at, Shape: "record", Fault: chaos.Fault{Kind: chaos.Corrupt, Node: strconv.Itoa(1 + n), Partition: partition, Offset: chaos.Anywhere, Damage: d.damage()}}
		switch d.IntN(8) {
		case 0:
			e.Fault.Files, e.Shape = "*.log", "segment"
		case 1:
			e.Fault.Files, e.Shape = "0*", "file of a segment"
		case 2:
		default:
			e.Fault.Offset = same
		}
		events = append(events, e)
		if d.IntN(6) == 0 {
			events = append(events, chaos.Event{At: at + d.millis(1, 300), Fault: chaos.Fault{Kind: chaos.Restart, Node: e.Fault.Node}})
		}
	}
	return events
}

// anyFile damages any byte of any file of one broker while it does not run. The broker may then refuse to start.
func (d storageDraw) anyFile(at time.Duration) chaos.Round {
	f := chaos.Fault{Kind: chaos.Corrupt, Node: d.broker(), Files: "*", Offset: chaos.Anywhere, Damage: d.damage()}
	switch d.IntN(5) { // most files belong to the segments of two topics
	case 0:
		f.Files = "[^0]*"
	case 1:
		f.Partition = "__*"
	case 2, 3:
		f.Partition = tableTopic + "-0"
	}
	if d.plan.isCombined() && f.Partition == "" { // the simulated stores of Raft are not the real ones
		f.Partition = chaos.AnyPartition
	}
	return chaos.Round{
		{At: at, For: d.millis(100, 3000), Fault: chaos.Fault{Kind: chaos.Kill, Node: f.Node}},
		{At: at + time.Millisecond, Shape: "any file", Fault: f},
	}
}
