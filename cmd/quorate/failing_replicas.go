package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/internal/client"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// addFailing adds to unhealthy each partition with a follower that cannot copy the leader's log, or with a log that
// cannot be read, together with the reason. It returns the extended list. Only the brokers have this information: the
// replica may still be in the ISR, so the controller considers the partition healthy. Brokers that do not answer are
// ignored.
func (a *app) addFailing(ctx context.Context, c *client.Client, r *readFlags, request *controllerpb.DescribeTopicsRequest, unhealthy []*controllerpb.TopicDescription) ([]*controllerpb.TopicDescription, error) {
	var brokers *controllerpb.ListBrokersResponse
	err := a.read(ctx, c, r, func(ctx context.Context, reader controllerpb.ReaderApiClient) (err error) {
		brokers, err = reader.ListBrokers(ctx, &controllerpb.ListBrokersRequest{Options: r.options()})
		return err
	})
	if err != nil {
		return nil, err
	}
	reasons := map[inspect.ReplicaKey]string{}
	var names []string
	for _, resp := range inspect.ReadFailing(ctx, c, brokers.GetBrokers()) {
		for _, f := range resp.GetReplicas() {
			// Earlier releases ignore the field Failing and return other replicas, which have no name.
			name := cmp.Or(f.GetCopyFailure().GetTopicName(), f.GetLogFailure().GetTopicName())
			if name == "" || len(request.GetNames()) > 0 && !slices.Contains(request.GetNames(), name) {
				continue
			}
			names = append(names, name)
			key := inspect.ReplicaKey{TopicID: string(f.GetTopicId()), Partition: f.GetPartition()}
			reasons[key] = join(reasons[key], a.failureText(resp.GetBrokerId(), f))
		}
	}
	if len(names) == 0 {
		return unhealthy, nil
	}
	slices.Sort(names)
	_, topics, _, err := a.describe(ctx, c, r, &controllerpb.DescribeTopicsRequest{Names: slices.Compact(names), States: request.GetStates()})
	if err != nil {
		return nil, err
	}
	for _, t := range topics {
		for _, p := range t.GetPartitions() {
			p.Reason = join(p.GetReason(), reasons[inspect.ReplicaKey{TopicID: string(t.GetTopicId()), Partition: p.GetState().GetPartition()}])
		}
		t.Partitions = slices.DeleteFunc(t.Partitions, func(p *controllerpb.PartitionDescription) bool { return p.GetReason() == "" })
		unhealthy = slices.DeleteFunc(unhealthy, func(other *controllerpb.TopicDescription) bool { return other.GetName() == t.GetName() })
	}
	unhealthy = append(unhealthy, topics...)
	slices.SortFunc(unhealthy, func(x, y *controllerpb.TopicDescription) int { return cmp.Compare(x.GetName(), y.GetName()) })
	return unhealthy, nil
}

func join(reason, further string) string {
	if reason == "" || further == "" {
		return reason + further
	}
	return reason + "; " + further
}

func (a *app) failureText(broker int32, f *brokerpb.HeldReplica) string {
	failure := f.GetCopyFailure()
	if failure == nil {
		return f.GetLogFailure().GetReason()
	}
	return fmt.Sprintf("broker %d has failed to copy offset %d from broker %d since %s: %s",
		broker, f.GetLogEndOffset(), failure.GetLeaderId(), a.timeText(failure.GetSinceMs()), failure.GetReason())
}
