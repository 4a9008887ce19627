package inspect

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/internal/client"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// ReadFailing asks the unfenced brokers for the replicas that cannot do their work although the metadata does not show
// it. It returns the responses ordered by broker. Brokers that do not answer are ignored.
func ReadFailing(ctx context.Context, c *client.Client, brokers []*controllerpb.BrokerDescription) []*brokerpb.DescribeReplicasResponse {
	var mu sync.Mutex
	found := map[int32]*brokerpb.DescribeReplicasResponse{}
	var g errgroup.Group
	g.SetLimit(BrokersAtOnceMax)
	ctx, cancel := context.WithTimeout(ctx, BrokerTimeout)
	defer cancel()
	for _, b := range brokers {
		address := NodeAddress(b.GetRegistration())
		if address == "" || b.GetRegistration().GetFenced() {
			continue
		}
		cc, err := c.Conn(address)
		if err != nil {
			continue
		}
		g.Go(func() error {
			resp, err := brokerpb.NewReplicaStatusApiClient(cc).DescribeReplicas(ctx, &brokerpb.DescribeReplicasRequest{Failing: true})
			if err == nil && resp.GetBrokerId() == b.GetRegistration().GetBrokerId() {
				mu.Lock()
				defer mu.Unlock()
				found[resp.GetBrokerId()] = resp
			}
			return nil
		})
	}
	_ = g.Wait() // no call returns an error
	return slices.SortedFunc(maps.Values(found), func(x, y *brokerpb.DescribeReplicasResponse) int {
		return cmp.Compare(x.GetBrokerId(), y.GetBrokerId())
	})
}

// AddFailing adds the problems in the result of [ReadFailing] to the status: one for each broker and kind of failure.
func (s *Status) AddFailing(failing []*brokerpb.DescribeReplicasResponse) {
	for _, resp := range failing {
		var logs, copies []string
		for _, r := range resp.GetReplicas() {
			if f := r.GetLogFailure(); f != nil {
				logs = append(logs, fmt.Sprintf("%s-%d: %s", f.GetTopicName(), r.GetPartition(), f.GetReason()))
			}
			if f := r.GetCopyFailure(); f != nil {
				copies = append(copies, fmt.Sprintf("%s-%d: broker %d fails to copy offset %d from broker %d",
					f.GetTopicName(), r.GetPartition(), resp.GetBrokerId(), r.GetLogEndOffset(), f.GetLeaderId()))
			}
		}
		for _, list := range [][]string{logs, copies} {
			if len(list) > 1 {
				list[0] += fmt.Sprintf(" (and %d more replicas of this broker)", len(list)-1)
			}
			if len(list) > 0 {
				s.Attention = append(s.Attention, Problem{list[0], describeUnhealthy})
			}
		}
	}
}

const describeUnhealthy = "quorate topic describe --unhealthy"
