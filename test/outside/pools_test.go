package outside_test

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate/broker/member"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/quorum/client"
	"github.com/quorate/quorate/test/cluster"
)

// poolMember is a member of pool kv that serves no gRPC. Its replicas have no records, and survive a restart.
type poolMember struct {
	id      image.BrokerID
	dir     string
	running *sync.Map // the *member.Member of each id, from which followers fetch
	stop    func()

	mu       sync.Mutex
	replicas map[image.PartitionID]bool
}

func (p *poolMember) List() ([]image.PartitionID, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Collect(maps.Keys(p.replicas)), nil
}

func (p *poolMember) Open(id image.PartitionID) (member.Log, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.replicas[id] = true
	return p, nil
}

func (p *poolMember) Delete(id image.PartitionID) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.replicas, id)
	return nil
}

func (p *poolMember) Apply(_ context.Context, c member.Changes) error {
	for _, f := range c.Follow {
		go func() {
			for tick := time.Tick(50 * time.Millisecond); f.Context().Err() == nil; <-tick {
				leader, ok := p.running.Load(f.Leader().ID)
				position, err := f.Position()
				if !ok || err != nil {
					continue
				}
				if l, err := leader.(*member.Member).Leader(f.Partition()); err == nil {
					_, _ = l.Fetch(position, nil) // there is nothing to read
				}
			}
		}()
	}
	return nil
}

func (*poolMember) Close() error                        { return nil }
func (*poolMember) Offsets() (highWatermark, end int64) { return 0, 0 }
func (*poolMember) EpochAt(int64) image.LeaderEpoch     { return -1 }
func (*poolMember) Truncate(int64) error                { return nil }

func (p *poolMember) start(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	controllers, err := client.New(client.Config{Controllers: c.Controllers})
	if err != nil {
		t.Fatal(err)
	}
	address := image.Listener{Name: "KV", Host: "127.0.0.1", Port: uint16(listener.Addr().(*net.TCPAddr).Port)}
	m, err := member.New(member.Config{Client: controllers, ID: p.id, Dir: p.dir, Pool: "kv", Listeners: []image.Listener{address}}, p)
	if err != nil {
		t.Fatal(err)
	}
	p.running.Store(p.id, m)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- m.Run(ctx) }()
	p.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		controllers.Close()
		listener.Close()
	})
	t.Cleanup(p.stop)
	cluster.Eventually(t, time.Minute, "the member is ready", m.Ready)
}

func (p *poolMember) wantReplicas(t *testing.T, want int) {
	t.Helper()
	if ids, _ := p.List(); len(ids) != want {
		t.Errorf("member %v has %d replicas, want %d", p.id, len(ids), want)
	}
}

func TestMembersBesideKafkaBrokers(t *testing.T) {
	c := cluster.Start(t, cluster.Options{Controllers: 1, Brokers: 2})
	members, running := map[int]*poolMember{}, new(sync.Map)
	for id := 7; id <= 9; id++ {
		members[id] = &poolMember{id: image.BrokerID(id), dir: t.TempDir(), running: running, replicas: map[image.PartitionID]bool{}}
		members[id].start(t, c)
	}
	must := func(line string) string { t.Helper(); return c.Must(t, strings.Fields(line)...) }

	t.Run("no partition has replicas of both kinds", func(t *testing.T) {
		must("topic create orders --partitions 5 --replication-factor 2")
		must("topic create shards --partitions 5 --replication-factor 3 --pool kv")
		must("topic add-partitions orders --partitions 10")
		must("topic add-partitions shards --partitions 10")
		for _, line := range []string{
			"topic create wide --replication-factor 3", "topic create mixed --replica-assignment 1:7", "topic create mixed --pool kv --replica-assignment 7:1",
			"partition reassign orders-0 --replicas 1,7", "partition reassign shards-0 --replicas 7,8,1",
		} {
			if _, stderr, code := c.CLI(t, strings.Fields(line)...); code != 1 || !strings.Contains(stderr, "pool") {
				t.Errorf("%s: exit code %d, %s", line, code, stderr)
			}
		}
		topics, err := c.Describe(t)
		if err != nil || len(topics) != 2 {
			t.Fatal(topics, err)
		}
		for _, topic := range topics {
			for _, p := range topic.Partitions {
				if got, want := fmt.Sprint(slices.Sorted(slices.Values(p.Replicas))), map[string]string{"orders": "[1 2]", "shards": "[7 8 9]"}[topic.Name]; got != want {
					t.Errorf("%s has the replicas %s, want %s", topic.Name, got, want)
				}
			}
		}
		members[7].wantReplicas(t, 10)
		must("topic delete shards --wait=data")
		members[7].wantReplicas(t, 0)
	})

	// The commands succeed, also while one member is stopped. Its deletion ends after its return.
	must("topic create a --pool kv --replica-assignment 7:9")
	members[9].wantReplicas(t, 1)
	members[9].stop()
	must("topic create b --pool kv --replica-assignment 7:9")
	must("partition reassign b-0 --replicas 8,7 --wait=data")
	members[8].wantReplicas(t, 1)
	must("topic delete a --wait=data")
	members[7].wantReplicas(t, 1)
	if out := must("topic list --deleting -o json"); !strings.Contains(out, `"name":"a"`) {
		t.Errorf("the deletion does not wait for the stopped member: %s", out)
	}
	members[9].wantReplicas(t, 1)
	members[9].start(t, c)
	cluster.Eventually(t, time.Minute, "the deletion ends", func() error {
		if out := must("topic list --deleting -o json"); strings.Contains(out, `"name"`) {
			return fmt.Errorf("pending: %s", out)
		}
		return nil
	})
	members[9].wantReplicas(t, 0)
}
