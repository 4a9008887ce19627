package chaos

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Names that the clients of a test use.
const (
	recordsTopic  = "chaos-records"
	copiesTopic   = "chaos-copies"
	consumerGroup = "chaos-readers"
)

const (
	// loadPartitions is the number of partitions of each topic.
	loadPartitions = 3
	// loadPause is the pause between two records of a producer.
	loadPause = 100 * time.Millisecond
)

// LoadRoles contains the names of roles in the topics and groups of the load, for [Schedule.Roles].
var LoadRoles = []string{
	"leader:" + recordsTopic + "-0", "follower:" + recordsTopic + "-0", "leader:" + copiesTopic + "-0",
	"coordinator:" + consumerGroup, "coordinator:" + pipelineGroup(recordsTopic), "transaction:" + transactionalID(recordsTopic, copiesTopic, 0),
}

// load contains all clients of a test.
type load struct {
	access    Access
	producers *Producers
	consumers *Consumers
	pipeline  *Pipeline
	admins    *Admins
}

// startLoad creates the topics and starts the clients. Topics and groups of an earlier test are deleted.
func startLoad(ctx context.Context, c Cluster, seed uint64) (*load, error) {
	nodes, err := c.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	l := &load{access: c.Access()}
	if err := l.removeTopics(ctx); err != nil {
		return nil, err
	}
	if err := l.createTopics(ctx, nodes); err != nil {
		return nil, err
	}
	if err := AwaitRecovery(ctx, c); err != nil {
		return nil, err
	}
	l.consumers = StartConsumers(l.access, recordsTopic, consumerGroup, 2)
	l.pipeline = StartPipeline(l.access, recordsTopic, copiesTopic, 2)
	l.producers, err = StartProducers(l.access, recordsTopic, ProducerOptions{Idempotent: 2, Plain: 1, Pause: loadPause})
	if err == nil {
		l.admins, err = StartAdmins(l.access, 2, seed)
	}
	if err != nil {
		l.stop()
		return nil, err
	}
	return l, nil
}

// createTopics creates topics with at most 3 replicas. A write needs two replicas if there are so many.
func (l *load) createTopics(ctx context.Context, nodes []Node) error {
	brokers := 0
	for _, n := range nodes {
		if n.Broker {
			brokers++
		}
	}
	c, err := l.access.Client()
	if err != nil {
		return err
	}
	defer c.Close()
	needed := fmt.Sprint(min(2, brokers))
	created, err := kadm.NewClient(c).CreateTopics(ctx, loadPartitions, int16(min(3, brokers)), map[string]*string{"min.insync.replicas": &needed}, recordsTopic, copiesTopic)
	return errors.Join(err, created.Error())
}

// removeTopics deletes the topics and groups of the load. It is no error if they do not exist.
func (l *load) removeTopics(ctx context.Context) error {
	c, err := l.access.Client()
	if err != nil {
		return err
	}
	defer c.Close()
	admin := kadm.NewClient(c)
	if _, err := admin.DeleteTopics(ctx, recordsTopic, copiesTopic); err != nil {
		return err
	}
	return poll(ctx, func(ctx context.Context) error { // Kafka's brokers refuse the request that creates the topic of the groups
		_, err := admin.DeleteGroups(ctx, consumerGroup, pipelineGroup(recordsTopic))
		return err
	})
}

// check checks the records that were acknowledged since the offsets in from, and what the clients have observed.
func (l *load) check(ctx context.Context, from map[int32]int64) error {
	return errors.Join(l.access.CheckReplicas(ctx, recordsTopic, l.producers.Acks(), from), l.consumers.Err())
}

// groupPauses waits until both groups have committed offsets of every partition. It returns their longest pauses since the
// time from.
func (l *load) groupPauses(ctx context.Context, from time.Time) (consumers, pipeline time.Duration, err error) {
	now := time.Now()
	if consumers, err = l.consumers.commits.longestPause(ctx, loadPartitions, from, now); err != nil {
		return 0, 0, fmt.Errorf("the group %s is stuck: %w", consumerGroup, err)
	}
	if pipeline, err = l.pipeline.commits.longestPause(ctx, loadPartitions, from, now); err != nil {
		return 0, 0, fmt.Errorf("the group %s is stuck: %w", pipelineGroup(recordsTopic), err)
	}
	return consumers, pipeline, nil
}

// finish stops all clients and checks everything that they have observed.
func (l *load) finish(ctx context.Context) error {
	l.producers.Stop()
	l.admins.Stop()
	acks := l.producers.Acks()
	err := errors.Join(l.access.CheckReplicas(ctx, recordsTopic, acks, nil), l.consumers.Finish(ctx, acks), l.pipeline.Finish(ctx), l.admins.Err())
	if len(acks) == 0 {
		_, failed := l.producers.Failed()
		err = errors.Join(err, fmt.Errorf("no record was acknowledged: %w", failed))
	}
	if err != nil {
		return err
	}
	return l.removeTopics(ctx)
}

// stop stops all clients without checks.
func (l *load) stop() {
	l.consumers.Stop()
	l.pipeline.Stop()
	if l.producers != nil {
		l.producers.Stop()
	}
	if l.admins != nil {
		l.admins.Stop()
	}
}
