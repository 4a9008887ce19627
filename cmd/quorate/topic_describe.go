package main

import (
	"context"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/internal/client"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

func (a *app) topicDescribeCommand() *cobra.Command {
	var r readFlags
	request := &controllerpb.DescribeTopicsRequest{}
	c := &cobra.Command{
		Use:   "describe [NAME...]",
		Short: "Show topics with their partitions",
		Long: "Show topics with their partitions. Without a name, all topics are shown. ISR lists the in-sync replicas. With -o wide,\n" +
			"the leader epoch increases with every election, the partition epoch with every change, and ELR lists the eligible leader\n" +
			"replicas (KIP-966).",
		Example: "  quorate topic describe orders -o json\n  quorate topic describe --unhealthy",
	}
	c.Flags().BoolVar(&request.States, "states", false, "also show the state of each replica")
	c.Flags().BoolVar(&request.Unhealthy, "unhealthy", false, "show only partitions that are not healthy, with the reason")
	a.registerRead(c, &r)
	c.RunE = a.runTimed(func(ctx context.Context, _ *cobra.Command, args []string) error {
		request.Names = args
		return a.topicDescribe(ctx, &r, request)
	})
	return c
}

// reportUnknown prints an error for each topic that does not exist, and returns the first one.
func (a *app) reportUnknown(topics []string, offset int64) *failure {
	var first *failure
	for _, name := range topics {
		f := refused(controllerpb.ErrorCode_ERROR_CODE_UNKNOWN_TOPIC_OR_PARTITION,
			"topic %s does not exist at metadata offset %d; quorate topic list shows all", controllerpb.Echo(name), offset)
		if first == nil {
			first = f
		}
		a.printError(f)
	}
	return first
}

func (a *app) topicDescribe(ctx context.Context, r *readFlags, request *controllerpb.DescribeTopicsRequest) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	offset, topics, unknown, err := a.describe(ctx, c, r, request)
	if err == nil && request.GetUnhealthy() {
		topics, err = a.addFailing(ctx, c, r, request, topics)
	}
	if err != nil {
		return err
	}
	first := a.reportUnknown(unknown, offset)
	if !a.json() {
		a.printTopics(offset, topics, request.GetStates())
	}
	return a.finishRead(object{{"metadataOffset", offset}, {"topics", topicsJSON(topics)}}, first)
}

// describe reads topics. unknown contains the requested topics that do not exist.
func (a *app) describe(ctx context.Context, c *client.Client, r *readFlags, request *controllerpb.DescribeTopicsRequest) (offset int64, topics []*controllerpb.TopicDescription, unknown []string, err error) {
	t, err := inspect.ReadTopics(ctx, a.reader(c, r), request)
	return t.Offset, t.Topics, t.Unknown, err
}

// printTopics prints a row for each partition. The configs that are set on the topics follow.
func (a *app) printTopics(offset int64, topics []*controllerpb.TopicDescription, states bool) {
	columns := []string{"TOPIC", poolColumn, "PARTITION", "LEADER", "REPLICAS", "ISR", "STATUS"}
	if states {
		columns = append(columns, "REPLICA STATES")
	}
	t := a.newTable(columns, "LEADER EPOCH", "PARTITION EPOCH", "ELR", "LAST KNOWN ELR", "ADDING", "REMOVING", "TOPIC ID")
	for _, topic := range topics {
		for _, p := range topic.GetPartitions() {
			s := p.GetState()
			status := "ok"
			if p.GetReason() != "" {
				status = a.alert(p.GetReason())
			}
			cells := []string{topic.GetName(), poolText(topic.GetPool()), strconv.Itoa(int(s.GetPartition())), idText(s.Leader), inspect.IDs(s.GetReplicas()), inspect.IDs(s.GetIsr()), status}
			if states {
				cells = append(cells, statesText(p.GetReplicaStates()))
			}
			t.row(append(cells, strconv.Itoa(int(s.GetLeaderEpoch())), strconv.Itoa(int(s.GetPartitionEpoch())), inspect.IDs(s.GetElr()), inspect.IDs(s.GetLastKnownElr()),
				inspect.IDs(s.GetAddingReplicas()), inspect.IDs(s.GetRemovingReplicas()), uuid(topic.GetTopicId()))...)
		}
	}
	t.hideDefaultPool()
	t.print()
	configs := a.newTable([]string{"TOPIC", "CONFIG", "VALUE"})
	for _, topic := range topics {
		for _, c := range topic.GetConfigs() {
			configs.row(topic.GetName(), c.GetName(), c.GetValue())
		}
	}
	if len(configs.rows) > 1 {
		a.printf("")
		configs.print()
	}
	a.printOffset(offset)
}

func topicsJSON(topics []*controllerpb.TopicDescription) list {
	out := list{}
	for _, t := range topics {
		configs := object{}
		for _, cv := range t.GetConfigs() {
			configs = append(configs, field{cv.GetName(), cv.GetValue()})
		}
		partitions := list{}
		for _, p := range t.GetPartitions() {
			partitions = append(partitions, partitionJSON(p))
		}
		out = append(out, object{{"name", t.GetName()}, {"topicId", uuid(t.GetTopicId())}, {"configs", configs}, {"partitions", partitions}, {"pool", t.GetPool()}})
	}
	return out
}

func partitionJSON(d *controllerpb.PartitionDescription) object {
	s := d.GetState()
	leader := int32(-1)
	if s.Leader != nil {
		leader = s.GetLeader()
	}
	o := object{
		{"partition", s.GetPartition()}, {"leader", leader}, {"leaderEpoch", s.GetLeaderEpoch()}, {"partitionEpoch", s.GetPartitionEpoch()},
		{"replicas", nonNil(s.GetReplicas())}, {"isr", nonNil(s.GetIsr())}, {"elr", nonNil(s.GetElr())}, {"lastKnownElr", nonNil(s.GetLastKnownElr())},
		{"addingReplicas", nonNil(s.GetAddingReplicas())}, {"removingReplicas", nonNil(s.GetRemovingReplicas())},
		{"leaderRecoveryState", partitionOf(s).RecoveryState()}, {"reason", d.GetReason()},
	}
	if len(d.GetDamage()) > 0 {
		o = append(o, field{"damage", damageJSON(d.GetDamage())})
	}
	if len(d.GetAwaitedBrokers()) > 0 {
		o = append(o, field{"awaitedBrokers", d.GetAwaitedBrokers()})
	}
	if len(d.GetLosses()) > 0 {
		o = append(o, field{"losses", lossesJSON(d.GetLosses())})
	}
	if len(d.GetReplicaStates()) > 0 {
		o = append(o, field{"state", partitionState(d.GetPartitionState())}, field{"replicaStates", statesJSON(d.GetReplicaStates())})
	}
	return o
}
