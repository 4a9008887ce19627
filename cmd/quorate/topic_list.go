package main

import (
	"context"
	"strconv"

	"github.com/spf13/cobra"

	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

func (a *app) topicListCommand() *cobra.Command {
	var r readFlags
	var deleting bool
	c := &cobra.Command{
		Use:     "list",
		Short:   "List topics by name",
		Example: "  quorate topic list -o json\n  quorate topic list --deleting",
		Args:    cobra.NoArgs,
	}
	c.Flags().BoolVar(&deleting, "deleting", false, "list deleted topics whose data is not yet removed from all brokers")
	a.registerRead(c, &r)
	c.RunE = a.runTimed(func(ctx context.Context, _ *cobra.Command, _ []string) error {
		if deleting {
			return a.topicListDeleting(ctx, &r)
		}
		return a.topicList(ctx, &r)
	})
	return c
}

func (a *app) topicList(ctx context.Context, r *readFlags) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	offset, topics, _, err := a.describe(ctx, c, r, &controllerpb.DescribeTopicsRequest{})
	if err != nil {
		return err
	}
	if !a.json() {
		list := a.newTable([]string{"TOPIC", poolColumn, "PARTITIONS", "REPLICATION FACTOR"}, "TOPIC ID")
		for _, t := range topics {
			factor := 0
			for _, p := range t.GetPartitions() {
				factor = max(factor, len(p.GetState().GetReplicas())-len(p.GetState().GetAddingReplicas()))
			}
			list.row(t.GetName(), poolText(t.GetPool()), strconv.Itoa(len(t.GetPartitions())), strconv.Itoa(factor), uuid(t.GetTopicId()))
		}
		list.hideDefaultPool()
		list.print()
		a.printOffset(offset)
		return nil
	}
	out := list{}
	for _, t := range topics {
		out = append(out, object{{"name", t.GetName()}, {"topicId", uuid(t.GetTopicId())}, {"partitions", len(t.GetPartitions())}, {"pool", t.GetPool()}})
	}
	a.print(object{{"metadataOffset", offset}, {"topics", out}})
	return nil
}
