package reader

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// harmsListedMax limits the number of partitions in one response. The response also contains the total number.
const harmsListedMax = 1000

// CheckStop returns the partitions that would have no leader, or too few in-sync replicas, if the given broker stopped
// now. The required number of in-sync replicas is min.insync.replicas plus the margin in the request. Members of the
// ISR on fenced or stopping brokers do not count as in sync.
//
// CheckStop checks only partitions whose ISR contains the given broker. It also returns such a partition if it has too
// few in-sync replicas already before the stop. In addition, it returns the partitions with damaged offsets of which
// the broker may have the last good copy.
func (s *Server) CheckStop(ctx context.Context, r *controllerpb.CheckStopRequest) (*controllerpb.CheckStopResponse, error) {
	im, err := s.source.Read(ctx, r.GetOptions())
	if err != nil {
		return nil, err
	}
	response := &controllerpb.CheckStopResponse{MetadataOffset: int64(im.Offset())}
	id := image.BrokerID(r.GetBrokerId())
	if _, response.Registered = im.Broker(id); !response.Registered {
		return response, nil
	}
	for at, p := range im.PartitionsWithISR(id) {
		t, ok := im.TopicByID(at.Topic)
		if !ok {
			continue
		}
		if harm := harmOf(im, t.Name(), at.Partition, p, id, r.GetMargin()); harm != nil {
			response.Harms = append(response.Harms, harm)
		}
	}
	response.Harms = addLastCopies(im, id, response.Harms)
	slices.SortFunc(response.Harms, func(a, b *controllerpb.StopHarm) int {
		return cmp.Or(leaderlessFirst(a)-leaderlessFirst(b), cmp.Compare(a.GetTopic(), b.GetTopic()), cmp.Compare(a.GetPartition(), b.GetPartition()))
	})
	response.HarmedPartitions = int32(len(response.Harms))
	response.Harms = response.Harms[:min(len(response.Harms), harmsListedMax)]
	return response, nil
}

func leaderlessFirst(h *controllerpb.StopHarm) int {
	if h.GetLeaderless() {
		return 0
	}
	return 1
}

// harmOf returns how many in-sync replicas a partition would have after the stop, or nil if it would have enough. If no
// member of the ISR remains, one eligible leader replica can become leader (KIP-966) and counts as in sync.
func harmOf(im *image.Image, topic string, partition int32, p image.Partition, stopped image.BrokerID, margin int32) *controllerpb.StopHarm {
	serves := func(id image.BrokerID) bool {
		b, ok := im.Broker(id)
		return ok && id != stopped && b.IsActive()
	}
	left := int32(0)
	for _, id := range p.ISR {
		if serves(id) {
			left++
		}
	}
	if left == 0 && slices.ContainsFunc(p.ELR, serves) {
		left = 1
	}
	wanted := int32(min(int64(im.MinInsyncReplicas(topic, len(p.Replicas)))+int64(max(margin, 0)), math.MaxInt32))
	if left >= wanted {
		return nil
	}
	return &controllerpb.StopHarm{Topic: topic, Partition: partition, Leaderless: left == 0, InSync: left, Wanted: wanted}
}
