package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cmd/quorate/node"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

type topicCreate struct {
	partitions, replicationFactor int32
	assignment, pool              string
	configs                       []string
	change                        changeFlags
}

func (a *app) topicCreateCommand() *cobra.Command {
	t := &topicCreate{}
	c := &cobra.Command{
		Use:   "create NAME...",
		Short: "Create topics",
		Long: "Create topics, and wait until every unfenced broker of their pool has created its replicas and every partition has a\n" +
			"leader. Without --partitions or --replication-factor, the defaults of the cluster apply.",
		Example: "  quorate topic create orders --partitions 12 --replication-factor 3 --config min.insync.replicas=2\n" +
			"  quorate topic create pinned --replica-assignment 1:2:3,2:3:1\n" +
			"  quorate topic create shards --pool kv --partitions 64 --config app.schema=7",
		Args: cobra.MinimumNArgs(1),
	}
	f := c.Flags()
	f.Int32Var(&t.partitions, "partitions", 0, "number of partitions")
	f.Int32Var(&t.replicationFactor, "replication-factor", 0, "number of replicas of each partition")
	f.StringVar(&t.assignment, "replica-assignment", "", "brokers of each partition, the preferred leader first: 1:2:3,2:3:1")
	f.StringVar(&t.pool, "pool", defaultPool, "pool whose brokers get the replicas; Kafka clients see only the default pool")
	f.StringArrayVar(&t.configs, "config", nil, "key=value, a dynamic config of the topic; may be repeated")
	t.change.register(c, "")
	c.RunE = runRequest(a, t.request, func(ctx context.Context, request *controllerpb.CreateTopicsRequest) error {
		return a.topicCreate(ctx, t, request)
	})
	return c
}

// request builds the request from the flags and the names of the topics. Its errors are usage errors.
func (t *topicCreate) request(c *cobra.Command, names []string) (*controllerpb.CreateTopicsRequest, error) {
	if err := t.change.check(c); err != nil {
		return nil, err
	}
	assignments, err := parseAssignment(c, t.assignment)
	if err != nil {
		return nil, err
	}
	if assignments != nil && (c.Flags().Changed("partitions") || c.Flags().Changed("replication-factor")) {
		return nil, errors.New("--replica-assignment sets the number of partitions and replicas; omit --partitions and --replication-factor")
	}
	request := &controllerpb.CreateTopicsRequest{ValidateOnly: t.change.dryRun, RequestId: node.RandomUUID().String()}
	for _, name := range names {
		topic := &controllerpb.CreatableTopic{Name: name, Assignments: assignments, TopicId: node.RandomUUID().Bytes()}
		if t.pool != defaultPool {
			topic.Pool = t.pool
		}
		if c.Flags().Changed("partitions") {
			topic.Partitions = &t.partitions
		}
		if c.Flags().Changed("replication-factor") {
			topic.ReplicationFactor = &t.replicationFactor
		}
		for _, pair := range t.configs {
			key, value, ok := strings.Cut(pair, "=")
			if !ok {
				return nil, fmt.Errorf("--config %s is not key=value", pair)
			}
			topic.Configs = append(topic.Configs, &controllerpb.ConfigEntry{Name: key, Value: &value})
		}
		request.Topics = append(request.Topics, topic)
	}
	return request, nil
}

// parseAssignment parses --replica-assignment in the format of Kafka's kafka-topics, for example 1:2:3,2:3:1. It
// returns nil if the flag is not set.
func parseAssignment(c *cobra.Command, v string) ([]*controllerpb.ReplicaAssignment, error) {
	switch {
	case !c.Flags().Changed("replica-assignment"):
		return nil, nil
	case v == "":
		return nil, errors.New("--replica-assignment is empty; give the brokers of each partition, for example 1:2:3,2:3:1, or omit the flag")
	}
	var out []*controllerpb.ReplicaAssignment
	for i, part := range strings.Split(v, ",") {
		r := &controllerpb.ReplicaAssignment{Partition: int32(i)}
		for id := range strings.SplitSeq(part, ":") {
			n, err := strconv.ParseInt(id, 10, 32)
			if err != nil {
				return nil, fmt.Errorf("--replica-assignment: %q is not a broker id in %q", id, part)
			}
			r.BrokerIds = append(r.BrokerIds, int32(n))
		}
		out = append(out, r)
	}
	return out, nil
}

func (a *app) topicCreate(ctx context.Context, t *topicCreate, request *controllerpb.CreateTopicsRequest) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	if err := checkPoolSupport(ctx, c, request); err != nil {
		return err
	}
	resp, err := controllerpb.NewOperatorApiClient(c).CreateTopics(ctx, request)
	if err != nil {
		return err
	}
	a.warnWithoutEffect(ctx, c, t.configs)
	done := changed{offset: resp.GetMetadataOffset(), records: resp.GetRecords(), verb: "created"}
	var created []string
	for _, r := range resp.GetTopics() {
		it := item{name: r.GetName(), failed: itemFailure(r.GetError())}
		it.fields = object{
			{"name", r.GetName()}, {"topicId", uuid(r.GetTopicId())}, {"partitions", r.GetPartitions()}, {"replicationFactor", r.GetReplicationFactor()},
			{"pool", r.GetPool()},
		}
		it.text = fmt.Sprintf("topic %s %s partitions=%d replicationFactor=%d", r.GetName(), uuid(r.GetTopicId()), r.GetPartitions(), r.GetReplicationFactor())
		if r.GetPool() != "" {
			it.text += " pool=" + r.GetPool()
		}
		if it.failed == nil {
			created = append(created, r.GetName())
		}
		done.items = append(done.items, it)
	}
	var waited error
	if len(created) > 0 && t.change.waits() {
		waited = a.newWaiter(c, resp.GetMetadataOffset()).visible(ctx, resp.GetUnfencedBrokers(), created)
	}
	return a.finish(done, t.change.dryRun, waited)
}
