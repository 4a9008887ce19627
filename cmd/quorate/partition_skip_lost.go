package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/cmd/quorate/node"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/env"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

func (a *app) partitionSkipLostCommand() *cobra.Command {
	var change changeFlags
	c := &cobra.Command{
		Use:   "skip-lost TOPIC-PARTITION...",
		Short: "Give up damaged offsets of which no replica has a good copy",
		Long: "Give up the damaged offsets of which no replica has a good copy. quorate status names them. Until then, reads of these\n" +
			"offsets fail. Afterwards, consumers continue with the next record. The command is refused while a replica that has\n" +
			"not answered may have a good copy.",
		Example: "  quorate partition skip-lost orders-0 --dry-run\n  quorate partition skip-lost orders-0",
		Args:    cobra.MinimumNArgs(1),
	}
	change.register(c, "")
	c.RunE = runRequest(a, func(c *cobra.Command, args []string) ([]partitionName, error) {
		if err := change.check(c); err != nil {
			return nil, err
		}
		return parsePartitions(args)
	}, func(ctx context.Context, names []partitionName) error { return a.skipLost(ctx, &change, names) })
	return c
}

func (a *app) skipLost(ctx context.Context, change *changeFlags, names []partitionName) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	request := &controllerpb.SkipLostOffsetsRequest{ValidateOnly: change.dryRun, RequestId: node.RandomUUID().String()}
	for _, p := range names {
		request.Partitions = append(request.Partitions, &controllerpb.SkippablePartition{Topic: p.topic, Partition: p.partition})
	}
	resp, err := controllerpb.NewOperatorApiClient(c).SkipLostOffsets(ctx, request)
	if err != nil {
		return err
	}
	if len(resp.GetResults()) != len(names) {
		return fmt.Errorf("the response has %d results for %d partitions%s", len(resp.GetResults()), len(names), outcomeText(true))
	}
	ch := changed{offset: resp.GetMetadataOffset(), records: resp.GetRecords(), verb: "skipped", list: "partitions"}
	for i, p := range names {
		r, key := resp.GetResults()[i], object{{"topic", p.topic}, {"partition", p.partition}}
		ch.items = append(ch.items, item{
			name: p.String(), key: key, failed: itemFailure(r.GetError()),
			text:   fmt.Sprintf("offsets %v of %v", offsetsOf(r.GetOffsets()), p),
			fields: append(key, field{"offsets", rangesJSON(offsetsOf(r.GetOffsets()))}),
		})
	}
	var waited error
	if change.waits() && ch.anySucceeded() {
		waited = awaitSkipped(ctx, c, names, resp)
	}
	return a.finish(ch, change.dryRun, waited)
}

// awaitSkipped waits until no unfenced broker reports the skipped offsets as damaged any more.
func awaitSkipped(ctx context.Context, c *client.Client, names []partitionName, resp *controllerpb.SkipLostOffsetsResponse) error {
	skipped := map[partitionName]image.OffsetRanges{}
	request := &controllerpb.DescribeTopicsRequest{Unhealthy: true}
	for i, p := range names {
		skipped[p], request.Names = offsetsOf(resp.GetResults()[i].GetOffsets()), append(request.Names, p.topic)
	}
	for pending := "the state of the replicas is unknown"; ; {
		if topics, err := inspect.ReadTopics(ctx, inspect.Current(c), request); err == nil {
			if pending = pendingSkip(topics.Topics, skipped, resp.GetUnfencedBrokers()); pending == "" {
				return nil
			}
		}
		if !env.Sleep(ctx, waitRecheck) {
			return unavailable(controllerpb.ErrorCode_ERROR_CODE_REQUEST_TIMED_OUT, "committed at offset %d; %s", resp.GetMetadataOffset(), pending)
		}
	}
}

// pendingSkip names a replica on one of the brokers that still has skipped offsets as damage. It returns "" if there is none.
func pendingSkip(topics []*controllerpb.TopicDescription, skipped map[partitionName]image.OffsetRanges, brokers []int32) string {
	for _, t := range topics {
		for _, p := range t.GetPartitions() {
			name := partitionName{t.GetName(), p.GetState().GetPartition()}
			for _, d := range p.GetDamage() {
				if left := skipped[name].Intersect(offsetsOf(d.GetDamaged())); len(left) > 0 && slices.Contains(brokers, d.GetBrokerId()) {
					return fmt.Sprintf("broker %d has not skipped offsets %v of %v yet", d.GetBrokerId(), left, name)
				}
			}
		}
	}
	return ""
}

// offsetsOf returns the offsets in the ranges of a response, whatever their order.
func offsetsOf(ranges []*metadatapb.OffsetRange) (set image.OffsetRanges) {
	all := make([]image.OffsetRange, len(ranges))
	for i, r := range ranges {
		all[i] = image.OffsetRange{Start: r.GetStart(), End: r.GetEnd()}
	}
	return set.With(all...)
}

// rangesJSON returns a list of ranges. The end of a range is the offset after its last record.
func rangesJSON(set image.OffsetRanges) list {
	out := list{}
	for _, r := range set {
		out = append(out, object{{"start", r.Start}, {"end", r.End}})
	}
	return out
}

func damageJSON(damage []*metadatapb.ReplicaDamage) list {
	out := list{}
	for _, d := range damage {
		out = append(out, object{{"broker", d.GetBrokerId()}, {"damaged", rangesJSON(offsetsOf(d.GetDamaged()))}, {"lost", rangesJSON(offsetsOf(d.GetLost()))}})
	}
	return out
}
