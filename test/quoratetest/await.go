package quoratetest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/cluster"
	"github.com/quorate/quorate/internal/node"
	"github.com/quorate/quorate/internal/waittest"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// awaitMax is the time limit for the cluster to reach a state.
const awaitMax = time.Minute

// await calls check until it returns nil. After awaitMax, the error contains the last result.
func await(check func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), awaitMax)
	defer cancel()
	if err := waittest.Short.Until(ctx, func() error { return check(ctx) }); err != nil {
		return fmt.Errorf("not within %v: %w", awaitMax, err)
	}
	return nil
}

// awaitBrokers waits until all brokers are unfenced, and until each broker has received this from the controllers.
func (c *Cluster) awaitBrokers() error {
	var offset int64
	err := await(func(ctx context.Context) error {
		r, err := controllerpb.NewReaderApiClient(c.client).ListBrokers(ctx, &controllerpb.ListBrokersRequest{})
		if err != nil {
			return err
		}
		unfenced := 0
		for _, b := range r.GetBrokers() {
			if !b.GetRegistration().GetFenced() {
				unfenced++
			}
		}
		if unfenced < len(c.Bootstrap()) {
			return fmt.Errorf("%d of %d brokers are in service", unfenced, len(c.Bootstrap()))
		}
		offset = r.GetMetadataOffset()
		return nil
	})
	if err != nil {
		return err
	}
	return c.awaitMetadata(offset)
}

// awaitMetadata waits until all running brokers have applied the metadata up to offset.
func (c *Cluster) awaitMetadata(offset int64) error {
	var asked sync.WaitGroup
	failures := make([]error, len(c.nodes))
	for i, m := range c.nodes {
		if !m.Broker || !m.runs() {
			continue
		}
		asked.Go(func() {
			// A node that has just started may not listen yet, or the client may still wait after an earlier refusal.
			failures[i] = await(func(ctx context.Context) error {
				conn, err := c.client.Conn(m.Addresses[cluster.GRPC])
				if err == nil {
					_, err = controllerpb.NewReaderApiClient(conn).WaitMetadata(ctx, &controllerpb.WaitMetadataRequest{MetadataOffset: offset})
				}
				if err != nil && m.runs() {
					return fmt.Errorf("broker %d: %w", m.ID, err)
				}
				return nil
			})
		})
	}
	asked.Wait()
	return errors.Join(failures...)
}

// CreateTopic creates a topic and waits until all running brokers serve it.
func (c *Cluster) CreateTopic(name string, partitions int) {
	c.t.Helper()
	count, id := int32(partitions), node.RandomUUID()
	request := &controllerpb.CreateTopicsRequest{Topics: []*controllerpb.CreatableTopic{{Name: name, Partitions: &count, TopicId: id[:]}}}
	var r *controllerpb.CreateTopicsResponse
	err := await(func(ctx context.Context) (err error) {
		r, err = controllerpb.NewOperatorApiClient(c.client).CreateTopics(ctx, request)
		return err
	})
	if err == nil && r.GetTopics()[0].GetError() != nil {
		err = errors.New(r.GetTopics()[0].GetError().GetMessage())
	}
	if err == nil {
		err = c.awaitMetadata(r.GetMetadataOffset())
	}
	if err != nil {
		c.t.Fatalf("quoratetest: create topic %s: %v", name, err)
	}
}

// Leader returns the id of the broker that leads a partition. It waits until the partition has a leader that runs and
// that is neither paused nor cut off from [Everyone].
func (c *Cluster) Leader(topic string, partition int) int {
	c.t.Helper()
	leader := -1
	err := await(func(ctx context.Context) error {
		topics, err := c.describe(ctx, topic)
		if err != nil {
			return err
		}
		if partition < 0 || partition >= len(topics[0].GetPartitions()) {
			return fmt.Errorf("the topic has %d partitions", len(topics[0].GetPartitions()))
		}
		leader = int(topics[0].GetPartitions()[partition].GetState().GetLeader())
		if leader < 0 || !c.isReachable(leader) {
			return fmt.Errorf("the leader is %d, which does not run or is cut off", leader)
		}
		return nil
	})
	if err != nil {
		c.t.Fatalf("quoratetest: leader of %s-%d: %v", topic, partition, err)
	}
	return leader
}

// WaitISR waits until the in-sync replicas of each partition are exactly the replicas on reachable brokers: those that
// run and are neither paused nor cut off from [Everyone]. So after a restart it waits until the broker has copied what it
// missed, and after [Cluster.Kill] until the failover has ended. Without names it checks all topics.
func (c *Cluster) WaitISR(topics ...string) {
	c.t.Helper()
	err := await(func(ctx context.Context) error {
		found, err := c.describe(ctx, topics...)
		if err != nil {
			return err
		}
		for _, topic := range found {
			for i, described := range topic.GetPartitions() {
				p := described.GetState()
				var reachable []int32
				for _, id := range p.GetReplicas() {
					if c.isReachable(int(id)) {
						reachable = append(reachable, id)
					}
				}
				isr := slices.Clone(p.GetIsr())
				slices.Sort(isr)
				slices.Sort(reachable)
				if !slices.Equal(isr, reachable) || p.GetLeader() < 0 {
					return fmt.Errorf("%s-%d: leader %d, in-sync replicas %v, reachable replicas %v", topic.GetName(), i, p.GetLeader(), isr, reachable)
				}
			}
		}
		return nil
	})
	if err != nil {
		c.t.Fatalf("quoratetest: wait for in-sync replicas: %v", err)
	}
}

// Ready returns nil if every role of a node serves requests, and otherwise the reason. It does not wait.
func (c *Cluster) Ready(id int) error {
	c.t.Helper()
	m := c.member(id)
	m.mu.Lock()
	p := m.process
	m.mu.Unlock()
	if p == nil || p.ended.Load() || p.node.Load() == nil {
		return fmt.Errorf("node %d does not run", id)
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return p.node.Load().Ready(ctx)
}

// describe returns the topics with these names, or all topics without names.
func (c *Cluster) describe(ctx context.Context, names ...string) ([]*controllerpb.TopicDescription, error) {
	stream, err := controllerpb.NewReaderApiClient(c.client).DescribeTopics(ctx, &controllerpb.DescribeTopicsRequest{Names: names})
	if err != nil {
		return nil, err
	}
	var topics []*controllerpb.TopicDescription
	for {
		r, err := stream.Recv()
		if err == io.EOF {
			return topics, nil
		}
		if err != nil {
			return nil, err
		}
		if len(r.GetUnknown()) > 0 {
			return nil, fmt.Errorf("topic %s does not exist", r.GetUnknown()[0])
		}
		topics = append(topics, r.GetTopics()...)
	}
}

// Controller returns the id of the active controller. It waits until there is one.
func (c *Cluster) Controller() int {
	c.t.Helper()
	active := -1
	err := await(func(ctx context.Context) error {
		found, err := c.client.Active(ctx)
		if active = int(found.ID); err == nil && !c.isReachable(active) {
			err = fmt.Errorf("the active controller is %d, which does not run or is cut off", active)
		}
		return err
	})
	if err != nil {
		c.t.Fatalf("quoratetest: find the active controller: %v", err)
	}
	return active
}
