package controller_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum/controller"
)

// replicaMoves contains for each replica state the states before it, as in Kafka's ReplicaStateMachine.
var replicaMoves = map[image.ReplicaState][]image.ReplicaState{
	image.ReplicaNew:                {image.ReplicaNonExistent},
	image.ReplicaOnline:             {image.ReplicaNew, image.ReplicaOnline, image.ReplicaOffline, image.ReplicaDeletionIneligible},
	image.ReplicaOffline:            {image.ReplicaNew, image.ReplicaOnline, image.ReplicaOffline, image.ReplicaDeletionIneligible},
	image.ReplicaDeletionStarted:    {image.ReplicaOffline},
	image.ReplicaDeletionSuccessful: {image.ReplicaDeletionStarted},
	image.ReplicaDeletionIneligible: {image.ReplicaOffline, image.ReplicaDeletionStarted},
	image.ReplicaNonExistent:        {image.ReplicaDeletionSuccessful},
}

// movesToNew are two additional transitions to New, because the state is derived from the image: a replica that is
// still being added becomes New again when its broker returns, or when it leaves the ISR before the reassignment ends.
// A state machine with memory would return Online in both cases.
var movesToNew = []image.ReplicaState{image.ReplicaOffline, image.ReplicaOnline}

// partitionMoves are the valid transitions of Kafka's PartitionStateMachine.
var partitionMoves = map[image.PartitionState][]image.PartitionState{
	image.PartitionNew:         {image.PartitionNonExistent},
	image.PartitionOnline:      {image.PartitionNew, image.PartitionOnline, image.PartitionOffline},
	image.PartitionOffline:     {image.PartitionNew, image.PartitionOnline, image.PartitionOffline},
	image.PartitionNonExistent: {image.PartitionOffline},
}

// watcher checks the visible states after every record.
type watcher struct {
	t     fataler
	at    *image.Image // the image of a controller that restarts from snapshots
	known map[image.PartitionID][]image.BrokerID
	moves map[string]int
}

func newWatcher(t fataler, im *image.Image, moves map[string]int) *watcher {
	return &watcher{t: t, at: im, known: map[image.PartitionID][]image.BrokerID{}, moves: moves}
}

// saw checks the state transitions of one record, and applies the record to a separate image.
func (w *watcher) saw(before, after *image.Image, r *metadatapb.Record) {
	w.t.Helper()
	for t := range after.Topics() {
		for i, p := range t.Partitions() {
			w.known[image.PartitionID{Topic: t.ID(), Partition: i}] = p.Replicas
		}
	}
	for id, replicas := range w.known {
		w.check(id, image.Crossed(before, after, id, replicas), before, after, r)
	}
	d := w.at.Fork()
	if err := d.Replay(w.at.Offset()+1, r); err != nil {
		w.t.Fatalf("%v: %v", r, err)
	}
	w.at = d.Seal(w.at.Offset()+1, w.at.Chain())
}

func (w *watcher) check(id image.PartitionID, c image.Crossing, before, after *image.Image, r *metadatapb.Record) {
	w.t.Helper()
	from, to := before.PartitionState(id), after.PartitionState(id)
	if p := c.Partition; from != to && (len(p) < 2 || p[0] != from || p[len(p)-1] != to) || from == to && p != nil {
		w.t.Fatalf("%v: %v is %v, then %v, and the states are %v", r, id, from, to, p)
	}
	for i := 1; i < len(c.Partition); i++ {
		w.moves[fmt.Sprintf("partition %v → %v", c.Partition[i-1], c.Partition[i])]++
		if !slices.Contains(partitionMoves[c.Partition[i]], c.Partition[i-1]) {
			w.t.Fatalf("%v: %v has the states %v", r, id, c.Partition)
		}
	}
	for _, x := range c.Replicas {
		w.moves[fmt.Sprint(x.States)]++
		for i := 1; i < len(x.States); i++ {
			from, to := x.States[i-1], x.States[i]
			again := to == image.ReplicaNew && i == len(x.States)-1 && i == 1 && slices.Contains(movesToNew, from)
			if !again && !slices.Contains(replicaMoves[to], from) {
				w.t.Fatalf("%v: the replica of %v on %v has the states %v", r, id, x.Broker, x.States)
			}
		}
	}
}

// restart continues from a snapshot, like a restarted controller.
func (w *watcher) restart() {
	w.t.Helper()
	d := image.Load()
	for raw := range w.at.EncodedRecords() {
		if err := d.ReplayEncoded(0, raw); err != nil {
			w.t.Fatalf("%v", err)
		}
	}
	w.at = d.Seal(w.at.Offset(), w.at.Chain())
}

// same checks that a controller that replayed all entries and one that loaded a snapshot have the same states.
func (w *watcher) same(im *image.Image) {
	w.t.Helper()
	if a, b := visible(im, w.known), visible(w.at, w.known); a != b {
		w.t.Fatalf("one controller has the states\n%s\nanother\n%s", a, b)
	}
	var a, b bytes.Buffer
	if err := im.WriteJSON(&a); err != nil || w.at.WriteJSON(&b) != nil || !bytes.Equal(a.Bytes(), b.Bytes()) {
		w.t.Fatalf("one controller has\n%s\nanother\n%s\n%v", a.String(), b.String(), err)
	}
}

// visible returns the states of all partitions and replicas.
func visible(im *image.Image, known map[image.PartitionID][]image.BrokerID) string {
	var lines []string
	for id := range known {
		lines = append(lines, fmt.Sprintf("%v %v", id, im.PartitionState(id)))
	}
	for t := range im.Topics() {
		for i, p := range t.Partitions() {
			for _, b := range p.Replicas {
				state, reason := im.ReplicaState(p, b)
				lines = append(lines, fmt.Sprintf("%s-%d %v %v %s", t.Name(), i, b, state, reason))
			}
		}
	}
	for d := range im.PendingDeletions() {
		for _, r := range d.Replicas {
			state, reason := im.DeletionState(r)
			lines = append(lines, fmt.Sprintf("deleted %v %v %v %s", d.TopicID, r.Broker, state, reason))
		}
	}
	slices.Sort(lines)
	return fmt.Sprintf("%s\n%v", strings.Join(lines, "\n"), im.StateCounts())
}

// TestVisibleStatesChange runs random histories with failovers and restarts. The visible states change only as in
// Kafka's older state machines. Controllers that reached an offset in different ways have the same states.
func TestVisibleStatesChange(t *testing.T) {
	moves := map[string]int{}
	rapid.Check(t, func(t *rapid.T) {
		x := newHistory(t)
		w := newWatcher(x, x.h.image, moves)
		x.h.saw = w.saw
		for range rapid.IntRange(5, 40).Draw(t, "steps") {
			x.step()
			if rapid.IntRange(0, 4).Draw(t, "deletions end") == 0 {
				x.endDeletions()
			}
			if rapid.IntRange(0, 3).Draw(t, "restart") == 0 {
				w.restart()
			}
			w.same(x.h.image)
		}
	})
	// Each of these happens more than 50 times in an average run. Rarer ones can be absent by chance; TestCrossed has them.
	for _, want := range []string{
		"partition NonExistent → New", "partition New → Online", "partition Online → Offline",
		"[NonExistent New Online]", "[NonExistent New Offline]", "[Online Offline]", "[Offline Online]", "[Online Offline DeletionStarted]",
	} {
		if moves[want] == 0 {
			t.Errorf("%s never happened, of %v", want, moves)
		}
	}
	for m, n := range moves {
		t.Logf("%6d %s", n, m)
	}
}

// endDeletions makes every registered broker report that it has deleted all data.
func (x *history) endDeletions() {
	for b := range x.h.image.Brokers() {
		req := &controllerpb.ReportDeletionsRequest{BrokerId: int32(b.ID), BrokerEpoch: int64(b.Epoch)}
		for p := range x.h.image.PendingDeletions() {
			req.Deleted = append(req.Deleted, p.TopicID.Bytes())
		}
		d, err := controller.ReportDeletions(x.h.view(), req)
		x.note(fmt.Sprintf("report %v", req), carryOut(x.h, d, err))
	}
}
