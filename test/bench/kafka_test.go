package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/test/cluster"
	"github.com/quorate/quorate/test/kafka"
)

const (
	// kafkaTopics topics with kafkaTopicPartitions partitions each fill the metadata.
	kafkaTopics, kafkaTopicPartitions = 20, 1000
	// kafkaCreations and kafkaKills are the numbers of samples in one round.
	kafkaCreations, kafkaKills = 50, 5
	// kafkaISRTime is the duration of the ISR changes, and of their warm-up.
	kafkaISRTime = 5 * time.Second
	kafkaWait    = 2 * time.Minute
)

// kafkaJVM contains the options of kafka-server-start.sh, except that the heap is not allocated in advance.
var kafkaJVM = []string{"-Xmx1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35"}

// controllers is a quorum of either system.
type controllers struct {
	kafka.Quorum
	ids           []int
	kill, restart func(id int)
	pid           func(id int) int
	stop          func()
}

// BenchmarkKafkaBrokers runs three brokers of Apache Kafka on three of Quorate's controllers, and as the reference on three of
// Kafka's. All have default settings. It needs QUORATE_TEST_KAFKA=1. The metrics are:
//
//   - create: ms to create a topic with 3 replicas through a broker, median
//   - failover: ms from the kill of the active controller until the next topic is created, median
//   - memory: MiB resident in the three controllers, with 20,000 partitions of 3 replicas
//   - isr: committed ISR changes a second, 1,000 in each request
//
// The 20,000 partitions belong to three further brokers, which only register, send heartbeats and change ISRs. So the machine
// needs no 60,000 logs, and the real brokers still apply every record.
func BenchmarkKafkaBrokers(b *testing.B) {
	k := kafka.Get(b, kafka.Newest)
	rounds := map[string]*Rounds{"create-": {}, "failover-": {}, "memory-": {}, "isr-": {}}
	for b.Loop() {
		ours := measureQuorum(b, k, quorateControllers(b))
		theirs := measureQuorum(b, k, kafkaControllers(b, k))
		for name, r := range rounds {
			r.Add(ours[name], theirs[name])
		}
	}
	for name, r := range rounds {
		r.ReportAs(b, name)
	}
}

func quorateControllers(b *testing.B) controllers {
	c := cluster.Start(b, cluster.Options{ReleaseVersion: kafka.Newest})
	pids := map[int]int{}
	for _, n := range c.Nodes {
		pids[n.ID] = n.PID
	}
	return controllers{
		Quorum: kafka.Quorum{ClusterID: c.ClusterID, Controllers: c.Controllers}, ids: c.IDs("controller"),
		kill: func(id int) { c.Kill(b, id) }, restart: func(id int) { pids[id] = c.Restart(b, id).Process.Pid },
		pid: func(id int) int { return pids[id] }, stop: func() { c.Stop(b) },
	}
}

func kafkaControllers(b *testing.B, k *kafka.Release) controllers {
	c := controllers{ids: []int{1001, 1002, 1003}}
	var servers []*kafka.Server
	c.Quorum, servers = k.Controllers(b, "q1Sh-9_ISia_zwGINzRvyQ", c.ids)
	withDefaultJVM(b, servers)
	c.kill, c.pid = func(id int) { servers[id-1001].Kill(b) }, func(id int) int { return servers[id-1001].PID() }
	c.restart = func(id int) { servers[id-1001].Start(b); servers[id-1001].AwaitReady(b) }
	c.stop = func() {
		for _, s := range servers {
			s.Kill(b)
		}
	}
	return c
}

// withDefaultJVM starts new servers again with kafkaJVM, and waits for them.
func withDefaultJVM(b *testing.B, servers []*kafka.Server) {
	for _, s := range servers {
		s.Kill(b)
		s.JVM = kafkaJVM
		s.Start(b)
	}
	for _, s := range servers {
		s.AwaitReady(b)
	}
}

// kafkaRun is one cluster during its measurement.
type kafkaRun struct {
	b *testing.B
	controllers
	admin *kadm.Client
	// direct contains a client for each controller.
	direct []*kgo.Client
	topics int
}

func measureQuorum(b *testing.B, k *kafka.Release, c controllers) map[string]float64 {
	defer c.stop()
	var brokers []*kafka.Server
	var seeds, voters []string
	for i, id := range c.ids { // the log of a static quorum of Kafka does not contain its voters
		voters = append(voters, fmt.Sprint(id, "@", c.Controllers[i]))
	}
	for id := 1; id <= 3; id++ {
		s := k.Broker(b, c.Quorum, id, "controller.quorum.voters="+strings.Join(voters, ","))
		defer s.Kill(b)
		s.Kill(b)
		brokers, seeds = append(brokers, s), append(seeds, s.Address)
	}
	withDefaultJVM(b, brokers)
	connect := func(seeds ...string) *kgo.Client {
		client, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.MaxVersions(nil), kgo.DisableClientMetrics())
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(client.Close)
		return client
	}
	r := &kafkaRun{b: b, controllers: c, admin: kadm.NewClient(connect(seeds...))}
	for _, address := range c.Controllers {
		r.direct = append(r.direct, connect(address))
	}
	var creations, failovers []float64
	for range 2 * kafkaCreations {
		creations = append(creations, r.create(time.Now()))
	}
	for range kafkaKills {
		id := r.ids[r.active()]
		killed := time.Now()
		r.kill(id)
		failovers = append(failovers, r.create(killed))
		r.restart(id)
		r.awaitFollowers()
	}
	results := map[string]float64{"create-": Median(creations[kafkaCreations:]), "failover-": Median(failovers)}
	results["memory-"], results["isr-"] = r.measureLarge()
	return results
}

// create creates a new topic through a broker, and returns the milliseconds since begun.
func (r *kafkaRun) create(begun time.Time) float64 {
	for {
		r.topics++
		_, err := r.admin.CreateTopic(r.b.Context(), 1, 3, nil, fmt.Sprint("t", r.topics))
		if err == nil {
			return milliseconds(time.Since(begun))
		}
		if time.Since(begun) > kafkaWait {
			r.b.Fatal(err)
		}
	}
}

// describeQuorum returns the index of the active controller, and its view of the quorum.
func (r *kafkaRun) describeQuorum() (int, kmsg.DescribeQuorumResponseTopicPartition, error) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
	for i, c := range r.direct {
		if resp, err := req.RequestWith(r.b.Context(), c.SeedBrokers()[0]); err == nil && len(resp.Topics) > 0 {
			if p := resp.Topics[0].Partitions[0]; p.ErrorCode == 0 && int(p.LeaderID) == r.ids[i] {
				return i, p, nil
			}
		}
	}
	return 0, kmsg.DescribeQuorumResponseTopicPartition{}, errors.New("no controller is active")
}

func (r *kafkaRun) active() (index int) {
	cluster.Eventually(r.b, kafkaWait, "an active controller", func() (err error) { index, _, err = r.describeQuorum(); return err })
	return index
}

// awaitFollowers waits until all controllers have the whole log.
func (r *kafkaRun) awaitFollowers() {
	cluster.Eventually(r.b, kafkaWait, "all controllers have caught up", func() error {
		_, p, err := r.describeQuorum()
		for _, v := range p.CurrentVoters {
			if v.LogEndOffset < p.HighWatermark {
				return fmt.Errorf("controller %d is at offset %d of %d", v.ReplicaID, v.LogEndOffset, p.HighWatermark)
			}
		}
		return err
	})
	time.Sleep(3 * time.Second) // the same pause for both systems, in which the JVMs complete their start
}

// standIns are the ids of the brokers that have no logs. The first one leads all their partitions.
var standIns = []int32{11, 12, 13}

var residentKiB = regexp.MustCompile(`VmRSS:\s*(\d+) kB`)

func (r *kafkaRun) measureLarge() (mebibytes, changesPerSecond float64) {
	active := r.direct[r.active()].SeedBrokers()[0]
	ctx, cancel := context.WithCancel(r.b.Context())
	var heartbeats sync.WaitGroup
	defer heartbeats.Wait()
	defer cancel()
	var members []kmsg.AlterPartitionRequestTopicPartitionNewEpochISR
	for _, id := range standIns {
		members = append(members, kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: id, BrokerEpoch: r.standIn(ctx, &heartbeats, active, id)})
	}
	var topicID [16]byte
	for i := range kafkaTopics {
		req, t := kmsg.NewPtrCreateTopicsRequest(), kmsg.NewCreateTopicsRequestTopic()
		t.Topic, t.NumPartitions, t.ReplicationFactor = fmt.Sprint("large", i), -1, -1
		for p := range int32(kafkaTopicPartitions) {
			t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: standIns})
		}
		req.Topics = append(req.Topics, t)
		resp, err := req.RequestWith(ctx, active)
		r.check(err, func() int16 { return resp.Topics[0].ErrorCode })
		topicID = resp.Topics[0].TopicID
	}
	r.awaitFollowers()
	for _, id := range r.ids {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", r.pid(id)))
		r.check(err, nil)
		kib, _ := strconv.Atoi(string(residentKiB.FindSubmatch(status)[1]))
		mebibytes += float64(kib) / 1024
	}
	epoch := int32(0)
	for range 2 { // the first turn is the warm-up
		begun, first := time.Now(), epoch
		for ; time.Since(begun) < kafkaISRTime; epoch++ {
			topic := kmsg.AlterPartitionRequestTopic{TopicID: topicID}
			for p := range int32(kafkaTopicPartitions) {
				topic.Partitions = append(topic.Partitions, kmsg.AlterPartitionRequestTopicPartition{Partition: p, PartitionEpoch: epoch, NewEpochISR: members[:2+epoch%2]})
			}
			req := &kmsg.AlterPartitionRequest{BrokerID: standIns[0], BrokerEpoch: members[0].BrokerEpoch, Topics: []kmsg.AlterPartitionRequestTopic{topic}}
			resp, err := req.RequestWith(ctx, active)
			r.check(err, func() int16 { return resp.ErrorCode })
			for _, p := range resp.Topics[0].Partitions {
				r.check(kerr.ErrorForCode(p.ErrorCode), nil)
			}
		}
		changesPerSecond = float64(epoch-first) * kafkaTopicPartitions / time.Since(begun).Seconds()
	}
	return mebibytes, changesPerSecond
}

// standIn registers a broker, and keeps it unfenced until ctx ends. It returns the broker's epoch.
func (r *kafkaRun) standIn(ctx context.Context, heartbeats *sync.WaitGroup, active *kgo.Broker, id int32) int64 {
	req := kmsg.NewPtrBrokerRegistrationRequest()
	req.BrokerID, req.ClusterID, req.IncarnationID, req.LogDirs = id, r.ClusterID, [16]byte{1, byte(id)}, [][16]byte{{2, byte(id)}}
	address := kafka.FreeAddress(r.b)
	port, _ := strconv.Atoi(address[len("127.0.0.1:"):])
	req.Listeners = []kmsg.BrokerRegistrationRequestListener{{Name: "CLIENT", Host: "127.0.0.1", Port: uint16(port)}}
	req.Features = []kmsg.BrokerRegistrationRequestFeature{{Name: "metadata.version", MinSupportedVersion: 7, MaxSupportedVersion: 33}}
	for _, name := range []string{"eligible.leader.replicas", "group", "kraft", "share", "streams", "transaction"} {
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: name + ".version", MaxSupportedVersion: 2})
	}
	registered, err := req.RequestWith(ctx, active)
	r.check(err, func() int16 { return registered.ErrorCode })
	beat := func() bool {
		resp, err := (&kmsg.BrokerHeartbeatRequest{BrokerID: id, BrokerEpoch: registered.BrokerEpoch, CurrentMetadataOffset: registered.BrokerEpoch}).RequestWith(ctx, active)
		return err == nil && resp.ErrorCode == 0 && !resp.IsFenced
	}
	if !beat() {
		r.b.Fatalf("broker %d stays fenced", id)
	}
	heartbeats.Go(func() {
		for env.Sleep(ctx, time.Second) {
			beat()
		}
	})
	return registered.BrokerEpoch
}

// check fails the benchmark if a request has failed. code returns the error code of its response, and may be nil.
func (r *kafkaRun) check(err error, code func() int16) {
	r.b.Helper()
	if err == nil && code != nil {
		err = kerr.ErrorForCode(code())
	}
	if err != nil {
		r.b.Fatal(err)
	}
}
