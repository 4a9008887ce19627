package controller_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum/controller"
)

// blackout is the state of the controller after a power loss of the three brokers of one partition. It never changes.
type blackout struct {
	t    *testing.T
	view controller.View
	// steps counts for each broker: 0 its old session runs, 1 fenced, 2 registered, 3 unfenced.
	steps [3]int
	path  string
}

var blackoutID = image.PartitionID{Topic: uuid("t")}

func with[R any](b blackout, step string) func(controller.Decision[R], error) blackout {
	return func(d controller.Decision[R], err error) blackout {
		b.path += "; " + step
		if err == nil && len(d.Records) > 0 {
			b.view.Image, err = replay(b.view.Image, d.Records...)
		}
		if err != nil {
			b.t.Fatal(b.path, err)
		}
		if b.view.NextOffset = b.view.Image.Offset() + 1; d.Liveness != nil {
			b.view.Liveness = *d.Liveness
		}
		return b
	}
}

// next returns the states after each possible step of one broker.
func (b blackout) next(i int) []blackout {
	id, step := int32(i+1), b.steps[i]
	old, _ := b.view.Image.Broker(image.BrokerID(id))
	register := func(b blackout) blackout {
		req := registerRequest(id, fmt.Sprint("again-", id), fmt.Sprint("dir-", id))
		req.Features = append(req.Features, &metadatapb.FeatureRange{Name: image.ReportsLogEnds, Max: 1})
		req.StopKind, req.JudgedOffset = metadatapb.StopKind_STOP_KIND_MACHINE_CRASH, int64(b.view.Image.Offset())
		b.steps[i] = 2
		return with[*controllerpb.RegisterBrokerResponse](b, fmt.Sprint("register ", id))(controller.RegisterBroker(b.view, req))
	}
	b.steps[i]++
	switch step {
	case 0: // the broker is fenced first, or registers as soon as its session has ended
		fenced := with[controller.Done](b, fmt.Sprint("fence ", id))(controller.FenceRefusingBroker(b.view, old.ID, old.Epoch, "it"))
		b.view.Liveness = b.view.Liveness.HeartbeatReceived(old.ID, b.view.Now.Add(-2*b.view.Limits.SessionTimeout), 0, 0)
		return []blackout{fenced, register(b)}
	case 1:
		return []blackout{register(b)}
	case 2:
		return []blackout{with[*controllerpb.BrokerHeartbeatResponse](b, fmt.Sprint("unfence ", id))(controller.BrokerHeartbeat(b.view,
			&controllerpb.BrokerHeartbeatRequest{BrokerId: id, BrokerEpoch: int64(old.Epoch), MetadataOffset: int64(b.view.Image.Offset())}))}
	}
	return nil
}

// reported returns the state after all brokers that have registered again have reported their logs.
func (b blackout) reported(ends [3]int64) blackout {
	for i, end := range ends {
		if p, _ := b.view.Image.Partition(blackoutID); b.steps[i] >= 2 {
			broker, _ := b.view.Image.Broker(image.BrokerID(i + 1))
			b = with[*controllerpb.ReportLogEndsResponse](b, fmt.Sprint("report ", i+1))(controller.ReportLogEnds(b.view, &controllerpb.ReportLogEndsRequest{
				BrokerId: int32(broker.ID), BrokerEpoch: int64(broker.Epoch), Partitions: []*controllerpb.PartitionLogEnd{{
					TopicId: blackoutID.Topic.Bytes(), LeaderEpoch: int32(p.LeaderEpoch),
					Log: &controllerpb.LogEnd{EndOffset: end, HighWatermark: 100, Epochs: []int32{0}, EpochStartOffsets: []int64{0}},
				}},
			}))
		}
	}
	return b
}

// All brokers had 120 acknowledged records, and one or two of them have lost the last 20.
func TestLongestLogLeadsInEveryOrderOfFencingAndReturn(t *testing.T) {
	for minISR := 1; minISR <= 2; minISR++ {
		h := newHarness(t)
		h.defaults.MinInsyncReplicas, h.reportsLogEnds = minISR, true
		h.claim()
		for id := range int32(3) {
			h.startBroker(id+1, "")
		}
		start := with[*controllerpb.CreateTopicsResponse](blackout{t: t, view: h.view()}, "create")(controller.CreateTopics(h.view(), &controllerpb.CreateTopicsRequest{
			Topics: []*controllerpb.CreatableTopic{{Name: "t", TopicId: blackoutID.Topic.Bytes(), Assignments: []*controllerpb.ReplicaAssignment{{BrokerIds: []int32{1, 2, 3}}}}},
		}))
		for _, ends := range [][3]int64{{120, 100, 100}, {100, 120, 100}, {100, 100, 120}, {100, 120, 120}, {120, 100, 120}, {120, 120, 100}} {
			seen, finals := make(map[string]bool), 0
			var search func(b blackout)
			search = func(b blackout) {
				p, _ := b.view.Image.Partition(blackoutID)
				if seen[fmt.Sprint(b.steps, p)] {
					return
				}
				seen[fmt.Sprint(b.steps, p)] = true
				done := b.steps == [3]int{3, 3, 3}
				if led := p.Leader != image.NoBroker && b.steps[p.Leader-1] == 3; done && !led || led && (ends[p.Leader-1] != 120 || slices.Min(b.steps[:]) < 2) {
					t.Fatalf("min ISR %d, logs %v%s: %v", minISR, ends, b.path, p)
				}
				if done {
					finals++
				}
				for i := range b.steps {
					for _, next := range b.next(i) {
						search(next.reported(ends))
					}
				}
			}
			if search(start); finals == 0 {
				t.Errorf("min ISR %d, logs %v: none of %d states is final", minISR, ends, len(seen))
			}
		}
	}
}
