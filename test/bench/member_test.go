package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/log/logtest"
	"github.com/quorate/quorate/broker/member"
	"github.com/quorate/quorate/broker/metadata"
	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum/client"
	"github.com/quorate/quorate/test/cluster"
)

// memberVariable contains the memberOptions of a process that runs TestMemberProcess.
const memberVariable = "QUORATE_BENCH_MEMBER"

type memberOptions struct {
	ID          image.BrokerID
	Dir         string
	Controllers []string
	// Idle is set if the member does not fetch.
	Idle bool
}

// epochLog is a log in memory whose records contain only their leader epochs.
type epochLog struct {
	mu     sync.Mutex
	epochs []image.LeaderEpoch
}

func (l *epochLog) all() []image.LeaderEpoch {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.epochs
}

func (l *epochLog) set(epochs []image.LeaderEpoch) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.epochs = epochs
	return nil
}

func (l *epochLog) Offsets() (high, end int64)             { return 0, int64(len(l.all())) }
func (l *epochLog) EpochAt(offset int64) image.LeaderEpoch { return l.all()[offset] }
func (l *epochLog) Truncate(end int64) error               { return l.set(l.all()[:end:end]) }

type memoryStore struct{ idle bool }

func (memoryStore) List() ([]image.PartitionID, error)         { return nil, nil }
func (memoryStore) Open(image.PartitionID) (member.Log, error) { return new(epochLog), nil }
func (memoryStore) Delete(image.PartitionID) error             { return nil }
func (memoryStore) Close() error                               { return nil }

func (s memoryStore) Apply(_ context.Context, c member.Changes) error {
	for _, f := range c.Follow {
		go func() {
			for !s.idle && f.Context().Err() == nil {
				if fetchOnce(f) != nil {
					time.Sleep(time.Millisecond)
				}
			}
		}()
	}
	return nil
}

type fetched struct {
	Reply  member.Reply
	Epochs []image.LeaderEpoch
}

func fetchOnce(f *member.Follower) error {
	p, err := f.Position()
	if err != nil {
		return err
	}
	var a fetched
	if err := post(f.Context(), f.Leader().Address("HTTP")+"/fetch", p, &a); err != nil {
		return err
	}
	l := f.Log().(*epochLog)
	return f.Append(a.Reply, func() error { return l.set(append(l.all(), a.Epochs...)) })
}

func post(ctx context.Context, url string, request, response any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", url, answer.Status)
	}
	return json.NewDecoder(answer.Body).Decode(response)
}

func handle[R any](mux *http.ServeMux, path string, answer func(context.Context, R) (any, error)) {
	mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
		var request R
		var response any
		err := json.NewDecoder(r.Body).Decode(&request)
		if err == nil {
			response, err = answer(r.Context(), request)
		}
		if err != nil || json.NewEncoder(w).Encode(response) != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
}

// usage describes a process of a member.
type usage struct {
	Led, Goroutines int
	Heap            float64
}

// TestMemberProcess is the program of the members that the benchmarks start. It runs until it is killed.
func TestMemberProcess(t *testing.T) {
	var o memberOptions
	if json.Unmarshal([]byte(os.Getenv(memberVariable)), &o) != nil {
		t.Skip("only the benchmarks run this process")
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	m, err := member.New(member.Config{
		Client: publicClient(t, o.Controllers), ID: o.ID, Dir: o.Dir, Pool: "bench", LagTimeMax: time.Hour,
		Listeners: []image.Listener{{Name: "HTTP", Host: "127.0.0.1", Port: uint16(listener.Addr().(*net.TCPAddr).Port)}},
	}, memoryStore{o.Idle})
	if err != nil {
		t.Fatal(err)
	}
	go func() { t.Error(http.Serve(listener, memberHandler(m, o.ID))) }()
	t.Fatal(m.Run(t.Context()))
}

func memberHandler(m *member.Member, self image.BrokerID) http.Handler {
	mux := http.NewServeMux()
	handle(mux, "/fetch", func(ctx context.Context, p member.Position) (any, error) {
		l, err := m.Leader(p.Partition)
		if err != nil {
			return nil, err
		}
		l.WaitFetch(ctx, p)
		var a fetched
		a.Reply, err = l.Fetch(p, func(from, to int64) error { a.Epochs = l.Log().(*epochLog).all()[from:to]; return nil })
		return a, err
	})
	handle(mux, "/append", func(ctx context.Context, id image.PartitionID) (any, error) {
		l, err := m.Leader(id)
		if err != nil {
			return nil, err
		}
		log := l.Log().(*epochLog)
		end, err := l.Append(func() error { return log.set(append(log.all(), l.Epoch())) })
		if err != nil {
			return nil, err
		}
		return end, l.WaitCommitted(ctx, end)
	})
	handle(mux, "/usage", func(context.Context, struct{}) (any, error) {
		var u usage
		for id := range m.Image().PartitionsOn(self) {
			if _, err := m.Leader(id); err == nil {
				u.Led++
			}
		}
		u.Heap, u.Goroutines = heap(), runtime.NumGoroutine()
		return u, nil
	})
	return mux
}

func publicClient(t testing.TB, controllers []string) *client.Client {
	c, err := client.New(client.Config{Controllers: controllers})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// members are three processes of the pool "bench".
type members struct {
	admin     *client.Client
	options   map[image.BrokerID]memberOptions
	processes map[image.BrokerID]*exec.Cmd
}

var memberIDs = []int32{71, 72, 73}

func startMembers(b *testing.B, c *cluster.Cluster, idle bool) *members {
	ms := &members{publicClient(b, c.Controllers), map[image.BrokerID]memberOptions{}, map[image.BrokerID]*exec.Cmd{}}
	for _, n := range memberIDs {
		id := image.BrokerID(n)
		ms.options[id] = memberOptions{id, b.TempDir(), c.Controllers, idle}
		ms.start(b, id)
		b.Cleanup(func() { ms.kill(id) })
	}
	ms.await(b, "three members are active", func(im *image.Image) bool {
		active := 0
		for m := range im.Pool("bench").Brokers() {
			if m.IsActive() {
				active++
			}
		}
		return active == len(memberIDs)
	})
	return ms
}

func (ms *members) start(b *testing.B, id image.BrokerID) {
	options, err := json.Marshal(ms.options[id])
	if err != nil {
		b.Fatal(err)
	}
	p := exec.Command(os.Args[0], "-test.run=^TestMemberProcess$", "-test.timeout=30m")
	p.Env, p.Stdout, p.Stderr = append(os.Environ(), memberVariable+"="+string(options)), os.Stderr, os.Stderr
	if err := p.Start(); err != nil {
		b.Fatal(err)
	}
	ms.processes[id] = p
}

func (ms *members) kill(id image.BrokerID) {
	_ = ms.processes[id].Process.Kill()
	_ = ms.processes[id].Wait()
}

// await returns the first image for which done is true.
func (ms *members) await(b *testing.B, what string, done func(*image.Image) bool) *image.Image {
	ctx, cancel := context.WithTimeout(b.Context(), failoverWait)
	defer cancel()
	for u, err := range metadata.Watch(ctx, ms.admin) {
		if err != nil {
			b.Fatal(what, err)
		}
		if done(u.New) {
			return u.New
		}
	}
	b.Fatal("timeout: ", what)
	return nil
}

// BenchmarkMemberDies kills the leader of a partition with three replicas, and measures the milliseconds until its
// successor has committed a write. The leader is a member of another program, and in the reference Quorate's broker.
func BenchmarkMemberDies(b *testing.B) {
	c := cluster.Start(b, cluster.Options{Set: []string{"auto.leader.rebalance.enable=false"}})
	ms, producer := startMembers(b, c, false), c.Client(b)
	create := func(name, pool string) image.PartitionID {
		t, err := ms.admin.CreateTopic(b.Context(), client.Topic{
			Name: name, Partitions: 1, ReplicationFactor: 3, Pool: pool, Configs: map[string]string{"min.insync.replicas": "2"},
		})
		if err != nil {
			b.Fatal(err)
		}
		return image.PartitionID{Topic: t.ID}
	}
	ours, theirs := create("brokers", ""), create("members", "bench")
	// failover sends writes to both other replicas, so that no client needs to find the new leader.
	failover := func(id image.PartitionID, kill func(image.BrokerID), write func(context.Context, image.Broker) error) (took float64, killed image.BrokerID) {
		var p image.Partition
		im := ms.await(b, "three replicas are in sync", func(im *image.Image) bool { p, _ = im.Partition(id); return len(p.ISR) == 3 })
		writeAny := func(brokers ...image.BrokerID) {
			ctx, cancel := context.WithTimeout(b.Context(), failoverWait)
			defer cancel()
			for i := 0; ; i++ {
				broker, _ := im.Broker(brokers[i%len(brokers)])
				if err := write(ctx, broker); err == nil {
					return
				} else if ctx.Err() != nil {
					b.Fatal(err)
				}
				time.Sleep(time.Millisecond / 2)
			}
		}
		writeAny(p.Leader)
		began := time.Now()
		kill(p.Leader)
		writeAny(image.Without(p.Replicas, p.Leader)...)
		return milliseconds(time.Since(began)), p.Leader
	}
	var rounds Rounds
	for b.Loop() {
		measured, killed := failover(theirs, func(id image.BrokerID) { _ = ms.processes[id].Process.Kill() }, func(ctx context.Context, to image.Broker) error {
			return post(ctx, to.Address("HTTP")+"/append", theirs, new(int64))
		})
		ms.kill(killed)
		ms.start(b, killed)
		reference, killed := failover(ours, func(id image.BrokerID) { c.Signal(b, int(id), syscall.SIGKILL) }, func(ctx context.Context, to image.Broker) error {
			return produceTo(ctx, producer.Broker(int(to.ID)), "brokers", ours)
		})
		c.AwaitGone(b, int(killed))
		c.Restart(b, int(killed))
		c.WholeISRs(b, time.Minute)
		rounds.Add(measured, reference)
	}
	rounds.Report(b)
}

// produceTo sends one record with acks=all to one broker.
func produceTo(ctx context.Context, broker *kgo.Broker, topic string, id image.PartitionID) error {
	r := kmsg.NewPtrProduceRequest()
	r.Acks, r.TimeoutMillis = -1, 10_000
	r.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, TopicID: id.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{
		{Records: logtest.Batch{Values: logtest.Records(1, 10)}.Bytes()},
	}}}
	response, err := r.RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

// BenchmarkMemberMemory measures the heap and the goroutines of a process whose member leads 10,000 partitions with three
// replicas. The heap includes an empty log for each, and excludes the image.
func BenchmarkMemberMemory(b *testing.B) {
	const topics, partitions = 100, 100 * partitionsPerTopic
	ms := startMembers(b, cluster.Start(b, cluster.Options{}), true)
	leader, _ := ms.await(b, "an image", func(*image.Image) bool { return true }).Broker(image.BrokerID(memberIDs[0]))
	measure := func(led int) (u usage, imageBytes float64) {
		cluster.Eventually(b, time.Minute, "the member leads all partitions", func() error {
			if err := post(b.Context(), leader.Address("HTTP")+"/usage", struct{}{}, &u); err != nil || u.Led != led {
				return fmt.Errorf("%+v, %v", u, err)
			}
			return nil
		})
		im := ms.await(b, "an image", func(im *image.Image) bool { return im.LeaderCount(leader.ID) == led })
		with := heap()
		runtime.KeepAlive(im)
		return u, with - heap()
	}
	empty, emptyImage := measure(0)
	for i := range topics {
		topic := &controllerpb.CreatableTopic{Name: fmt.Sprint("led-", i), Pool: "bench"}
		for p := range int32(partitionsPerTopic) {
			topic.Assignments = append(topic.Assignments, &controllerpb.ReplicaAssignment{Partition: p, BrokerIds: memberIDs})
		}
		response, err := controllerpb.NewOperatorApiClient(ms.admin).CreateTopics(b.Context(), &controllerpb.CreateTopicsRequest{Topics: []*controllerpb.CreatableTopic{topic}})
		if err != nil || response.GetTopics()[0].GetError() != nil {
			b.Fatal(response, err)
		}
	}
	var bytes, goroutines Rounds
	for b.Loop() {
		full, fullImage := measure(partitions)
		imageBytes := fullImage - emptyImage
		bytes.Add((full.Heap-empty.Heap-imageBytes)/partitions, imageBytes/partitions)
		goroutines.Add(float64(full.Goroutines), float64(empty.Goroutines))
	}
	bytes.Report(b)
	goroutines.ReportAs(b, "goroutines-")
}
