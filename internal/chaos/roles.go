package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// active is the name of the role of the active controller.
const active = "active"

// Resolve returns the id of the node that has a role now. A role is one of these names:
//   - active: the active controller
//   - leader:TOPIC-PARTITION: the leader of a partition
//   - follower:TOPIC-PARTITION: an in-sync replica of a partition that is not its leader
//   - coordinator:GROUP: the coordinator of a consumer group
//   - transaction:ID: the coordinator of a transactional id
//
// Resolve returns other names unchanged.
func Resolve(ctx context.Context, a Access, name string) (string, error) {
	role, of, _ := strings.Cut(name, ":")
	switch {
	case name == active:
		a, release, err := a.Share()
		if err != nil {
			return "", err
		}
		defer release()
		now, err := a.shared.controllers.Active(ctx)
		return strconv.Itoa(int(now.ID)), err
	case (role == "coordinator" || role == "transaction") && of != "":
		find := (*kadm.Client).FindGroupCoordinators
		if role == "transaction" {
			find = (*kadm.Client).FindTxnCoordinators
		}
		found := a.askAllBrokers(ctx, func(ctx context.Context, c *kadm.Client) kadm.FindCoordinatorResponse { return find(c, ctx, of)[of] })
		return strconv.Itoa(int(found.NodeID)), found.Err
	case role == "leader" || role == "follower":
		p, err := a.partition(ctx, of)
		if err != nil {
			return "", err
		}
		state := p.GetState()
		if state.Leader == nil {
			return "", fmt.Errorf("partition %s has no leader; wait until a broker with its data is running", of)
		}
		if role == "leader" {
			return strconv.Itoa(int(state.GetLeader())), nil
		}
		for _, id := range slices.Sorted(slices.Values(state.GetIsr())) {
			if id != state.GetLeader() {
				return strconv.Itoa(int(id)), nil
			}
		}
		return "", fmt.Errorf("partition %s has no in-sync follower; its ISR is %v", of, state.GetIsr())
	}
	return name, nil
}

// partition returns the state of the partition with a name like orders-0.
func (a Access) partition(ctx context.Context, name string) (*controllerpb.PartitionDescription, error) {
	dash := strings.LastIndexByte(name, '-')
	number, err := strconv.Atoi(name[dash+1:])
	if dash < 1 || err != nil {
		return nil, fmt.Errorf("%q is not the name of a partition; write it like orders-0", name)
	}
	a, release, err := a.Share()
	if err != nil {
		return nil, err
	}
	defer release()
	topics, err := describe(ctx, a.shared.controllers, name[:dash])
	if err != nil {
		return nil, err
	}
	for _, t := range topics {
		for _, p := range t.GetPartitions() {
			if int(p.GetState().GetPartition()) == number {
				return p, nil
			}
		}
	}
	return nil, fmt.Errorf("partition %s does not exist", name)
}

// askAllBrokers returns the first answer without an error, or else the last error. A request to only one broker would
// wait for its timeout if that broker is paused.
func (a Access) askAllBrokers(ctx context.Context, ask func(context.Context, *kadm.Client) kadm.FindCoordinatorResponse) kadm.FindCoordinatorResponse {
	var pending sync.WaitGroup
	defer pending.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan kadm.FindCoordinatorResponse, len(a.Kafka))
	for _, address := range a.Kafka {
		c, err := a.Client(kgo.SeedBrokers(address))
		if err != nil {
			return kadm.FindCoordinatorResponse{Err: err}
		}
		defer c.Close()
		pending.Go(func() { answers <- ask(ctx, kadm.NewClient(c)) })
	}
	found := kadm.FindCoordinatorResponse{Err: errors.New("the cluster has no broker")}
	for range a.Kafka {
		if found = <-answers; found.Err == nil {
			break
		}
	}
	return found
}
