package chaos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// scrubbedPerRequest is the largest number of partitions that a broker checks in one request.
const scrubbedPerRequest = 1000

// Scrub lets all brokers check the files of their replicas now, as `quorate topic verify` does. It returns an error if a
// replica could not be checked, or has damage that is not repaired yet.
func (a Access) Scrub(ctx context.Context) error {
	a, release, err := a.Share()
	if err != nil {
		return err
	}
	defer release()
	c := a.shared.controllers
	topics, err := describe(ctx, c)
	if err != nil {
		return err
	}
	// The topics of Admins change so often that one of them would be missing in almost every check.
	topics = slices.DeleteFunc(topics, func(t *controllerpb.TopicDescription) bool { return strings.HasPrefix(t.GetName(), "churn-") })
	listed, err := controllerpb.NewReaderApiClient(c).ListBrokers(ctx, &controllerpb.ListBrokersRequest{})
	for _, b := range listed.GetBrokers() {
		id := b.GetRegistration().GetBrokerId()
		var replicas []scrubbed
		for _, t := range topics {
			for _, p := range t.GetPartitions() {
				if s := p.GetState(); slices.Contains(s.GetReplicas(), id) {
					replicas = append(replicas, scrubbed{t, s.GetPartition()})
				}
			}
		}
		for part := range slices.Chunk(replicas, scrubbedPerRequest) {
			if e := scrubOn(ctx, c, image.RecordAddress(b.GetRegistration().GetListeners(), "GRPC"), id, part); e != nil {
				err = errors.Join(err, fmt.Errorf("check of the files of broker %d: %w", id, e))
			}
		}
	}
	return err
}

// scrubbed is a partition whose replica a broker checks.
type scrubbed struct {
	topic     *controllerpb.TopicDescription
	partition int32
}

func scrubOn(ctx context.Context, c *client.Client, address string, broker int32, replicas []scrubbed) (found error) {
	request := &brokerpb.VerifyReplicasRequest{BrokerId: broker}
	for _, r := range replicas {
		request.Partitions = append(request.Partitions, &brokerpb.VerifiedPartition{TopicId: r.topic.GetTopicId(), Partition: r.partition})
	}
	conn, err := c.Conn(address)
	if err != nil {
		return err
	}
	stream, err := brokerpb.NewRepairApiClient(conn).VerifyReplicas(ctx, request)
	for err == nil {
		var piece *brokerpb.VerifyReplicasResponse
		piece, err = stream.Recv()
		for _, result := range piece.GetReplicas()[:min(len(replicas), len(piece.GetReplicas()))] {
			name := fmt.Sprintf("%s-%d", replicas[0].topic.GetName(), replicas[0].partition)
			if replicas = replicas[1:]; result.GetError() != nil {
				found = errors.Join(found, fmt.Errorf("%s: %s", name, result.GetError().GetMessage()))
			} else if len(result.GetDamaged()) > 0 {
				found = errors.Join(found, fmt.Errorf("%s: the offsets %v are damaged", name, result.GetDamaged()))
			}
		}
	}
	if errors.Is(err, io.EOF) {
		return found
	}
	return err
}

// awaitRepair waits until the cluster has recovered from faults that have damaged files. Damage that no broker has noticed
// would let a later round destroy the last good copy.
func awaitRepair(ctx context.Context, c Cluster) error {
	if err := AwaitRecovery(ctx, c); err != nil {
		return err
	}
	if err := poll(ctx, c.Access().Scrub); err != nil {
		return fmt.Errorf("the cluster did not repair the damage in time: %w", err)
	}
	return AwaitRecovery(ctx, c)
}
