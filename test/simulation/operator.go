//go:build simulation

package simulation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/waittest"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/test/quoratetest"
)

// The changes by an operator. They are events of a round like faults, so that a report can show and remove them.
const (
	move     chaos.Kind = "move"     // gives a partition other replicas, or another preferred leader
	transfer chaos.Kind = "transfer" // makes another controller active
	replace  chaos.Kind = "replace"  // removes a controller from the quorum, and adds it again with an empty directory
)

// retryPause is the pause before the operator repeats a request or a check.
const retryPause = 200 * time.Millisecond

// operator is a cluster together with the person who runs it. The operator makes changes during faults.
type operator struct {
	*quoratetest.Cluster
	access   chaos.Access
	observer *chaos.Observer
	pace     *pace
	client   *client.Client
	api      controllerpb.OperatorApiClient
	draw     *rand.Rand
	changes  errgroup.Group
	ctx      context.Context // limits the changes
	cancel   context.CancelFunc

	mu       sync.Mutex
	replaced int // id of the controller that is being replaced, or 0
}

func newOperator(c *quoratetest.Cluster, a chaos.Access, seed uint64) (*operator, error) {
	active, err := client.New(client.Config{Network: a.Network, Controllers: a.Controllers, ClusterID: a.ClusterID, TLS: a.TLS})
	if err != nil {
		return nil, err
	}
	o := &operator{Cluster: c, access: a, observer: chaos.Observe(a), pace: newPace(), client: active, api: controllerpb.NewOperatorApiClient(active), draw: rand.New(rand.NewPCG(seed, 0))}
	o.ctx, o.cancel = context.WithCancel(context.Background())
	return o, nil
}

func (o *operator) close() {
	o.cancel()
	_ = o.changes.Wait()
	_ = o.client.Close()
	o.observer.Stop()
}

// Access implements chaos.Cluster.
func (o *operator) Access() chaos.Access { return o.access }

// Nodes implements chaos.Cluster. A controller may end while it is being replaced, so it then counts as running.
func (o *operator) Nodes(ctx context.Context) ([]chaos.Node, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	nodes, err := o.Cluster.Nodes(ctx)
	for i, n := range nodes {
		if n.ID == o.replaced && n.State == chaos.Ended {
			nodes[i].State = chaos.Running
		}
	}
	return nodes, err
}

// Inject implements chaos.Cluster. A change runs in the background. The end of all faults waits for it.
func (o *operator) Inject(ctx context.Context, f chaos.Fault) error {
	if f.Kind != chaos.Heal && f.Kind != chaos.Resume {
		o.pace.burst()
	}
	switch f.Kind {
	case move, transfer, replace:
		o.changes.Go(func() error { return o.change(f) })
		return nil
	}
	if err := o.Cluster.Inject(ctx, f); err != nil || f != (chaos.Fault{Kind: chaos.Heal}) {
		return err
	}
	return o.settle(ctx)
}

// settle waits until the changes are complete and the metadata shows complete ISRs. This costs no requests, unlike the
// check of the recovery that follows it.
func (o *operator) settle(ctx context.Context) error {
	defer context.AfterFunc(ctx, o.cancel)()
	if err := o.changes.Wait(); err != nil {
		return err
	}
	env.Sleep(ctx, retryPause)
	return o.retry("the cluster did not recover in time", func() error {
		nodes, err := o.Nodes(ctx)
		if err != nil || slices.ContainsFunc(nodes, func(n chaos.Node) bool { return n.State == chaos.Ended }) {
			return err // the round restarts the node, or fails
		}
		return completeISRs(o.observer.Image())
	})
}

func completeISRs(im *image.Image) error {
	for t := range im.Topics() {
		for i, p := range t.Partitions() {
			if len(p.ISR) < len(p.Replicas) {
				return fmt.Errorf("%s-%d has the replicas %v, of which %v are in the ISR", t.Name(), i, p.Replicas, p.ISR)
			}
		}
	}
	return nil
}

// change makes a change. It repeats each request until it succeeds.
func (o *operator) change(f chaos.Fault) error {
	name, suffix, _ := strings.Cut(f.Node, "-")
	number, _ := strconv.Atoi(suffix)
	switch f.Kind {
	case move:
		return o.move(name, int32(number))
	case replace:
		return o.replace(number)
	}
	return o.retry("transfer the active role", func() error {
		_, err := o.api.TransferLeadership(o.ctx, &controllerpb.TransferLeadershipRequest{})
		return err
	})
}

func (o *operator) move(topic string, partition int32) error {
	target := &controllerpb.ReassignablePartition{Topic: topic, Partition: partition, Replicas: &metadatapb.BrokerIds{}}
	for _, i := range o.draw.Perm(len(o.Bootstrap()))[:3] {
		target.Replicas.Ids = append(target.Replicas.Ids, int32(1+i))
	}
	return o.retry("move a partition", func() error {
		r, err := o.api.AlterPartitionReassignments(o.ctx, &controllerpb.AlterPartitionReassignmentsRequest{Partitions: []*controllerpb.ReassignablePartition{target}})
		if err == nil && r.GetResults()[0].GetError() != nil {
			err = errors.New(r.GetResults()[0].GetError().GetMessage())
		}
		return err
	})
}

func (o *operator) replace(id int) error {
	o.setReplaced(id)
	defer o.setReplaced(0)
	return o.retry("replace a controller", func() error {
		return o.Cluster.Inject(o.ctx, chaos.Fault{Kind: chaos.Wipe, Node: strconv.Itoa(id)})
	})
}

func (o *operator) setReplaced(id int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.replaced = id
}

// retry calls try until it succeeds, or until the time for the recovery has passed.
func (o *operator) retry(what string, try func() error) error {
	if err := until(o.ctx, try); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}

// until calls check until it returns nil or ctx ends. It returns the last error that the end of ctx has not caused.
func until(ctx context.Context, check func() error) error {
	return waittest.Pauses{Min: retryPause, Max: retryPause}.Until(ctx, check)
}
