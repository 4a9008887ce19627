package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/cmd/quorate/node"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

func (a *app) partitionConfirmLossCommand() *cobra.Command {
	var change changeFlags
	var all bool
	c := &cobra.Command{
		Use:   "confirm-loss (TOPIC-PARTITION... | --all)",
		Short: "End the report about acknowledged records that a partition has lost",
		Long: "End the report about acknowledged records that a partition has lost in a power loss or an unclean election.\n" +
			"Until then, quorate status names the offsets and is not healthy. The command changes no records, and\n" +
			"quorate metadata history still shows the loss.",
		Example: "  quorate partition confirm-loss --all --dry-run\n  quorate partition confirm-loss orders-0",
	}
	c.Flags().BoolVar(&all, "all", false, "all partitions that have lost records")
	change.register(c, "")
	c.RunE = runRequest(a, func(c *cobra.Command, args []string) (*controllerpb.ConfirmLossesRequest, error) {
		if err := change.check(c); err != nil {
			return nil, err
		}
		if all == (len(args) > 0) {
			return nil, errors.New("use either TOPIC-PARTITION... or --all")
		}
		names, err := parsePartitions(args)
		request := &controllerpb.ConfirmLossesRequest{AllPartitions: all, ValidateOnly: change.dryRun, RequestId: node.RandomUUID().String()}
		for _, p := range names {
			request.Partitions = append(request.Partitions, &controllerpb.LossPartition{Topic: p.topic, Partition: p.partition})
		}
		return request, err
	}, func(ctx context.Context, request *controllerpb.ConfirmLossesRequest) error {
		return a.confirmLoss(ctx, &change, request)
	})
	return c
}

func (a *app) confirmLoss(ctx context.Context, change *changeFlags, request *controllerpb.ConfirmLossesRequest) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	resp, err := controllerpb.NewOperatorApiClient(c).ConfirmLosses(ctx, request)
	if err != nil {
		return err
	}
	done := changed{offset: resp.GetMetadataOffset(), records: resp.GetRecords(), verb: "confirmed", list: "partitions"}
	for _, r := range resp.GetResults() {
		text := " (no loss is reported)"
		if len(r.GetLosses()) > 0 {
			text = " (lost " + inspect.LostOffsets(r.GetLosses()) + ")"
		}
		name := partitionName{r.GetTopic(), r.GetPartition()}
		done.items = append(done.items, name.item(itemFailure(r.GetError()), text, object{{"losses", lossesJSON(r.GetLosses())}}))
	}
	if len(done.items) == 0 && !a.json() {
		a.printf("no partition has lost records, metadataOffset=%d", done.offset)
	}
	return a.finish(done, change.dryRun, a.waitForBrokers(ctx, c, change, resp, done.anySucceeded()))
}

// lossesJSON returns a list of losses. The end of a loss is the offset after its last record.
func lossesJSON(losses []*metadatapb.Loss) list {
	out := list{}
	for _, l := range losses {
		out = append(out, object{{"start", l.GetFirstOffset()}, {"end", l.GetEndOffset()}, {"leaderEpoch", l.GetLeaderEpoch()}, {"timeMs", l.GetTimeMs()}})
	}
	return out
}
