package broker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kerr"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorate/quorate/broker/lifecycle"
	"github.com/quorate/quorate/broker/log/logtest"
	"github.com/quorate/quorate/broker/metadata/metadatatest"
	"github.com/quorate/quorate/broker/replica"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/env"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

func TestBrokerRunsForADayWithAFakeController(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		network, q, b := startCluster(t, dir)
		first := q.registrations[0]
		if first.StopKind != metadatapb.StopKind_STOP_KIND_NEVER_RAN || len(first.LostReplicas) > 0 || first.JudgedOffset != -1 {
			t.Errorf("first registration: %v", first)
		}

		offset := q.put(metadatatest.TopicRecord("a", 1), metadatatest.PartitionRecord(1, 0, 1, 1))
		if _, err := b.applied.WaitOffset(t.Context(), offset); err != nil {
			t.Fatal(err)
		}
		r, err := b.replicas.Get(image.PartitionID{Topic: metadatatest.TopicID(1)})
		if err != nil {
			t.Fatal(err)
		}
		a, err := r.AppendAsLeader(logtest.Batch{Values: logtest.Records(3, 10)}.Bytes(), -1)
		if err != nil {
			t.Fatal(err)
		}
		if done, err := r.IsReplicated(a.LastOffset+1, a.LeaderEpoch); !done || err != nil {
			t.Errorf("replicated: %v, %v", done, err)
		}
		if id, err := b.producerIDs.Next(t.Context()); err != nil || id != 0 {
			t.Errorf("producer id %d, %v", id, err)
		}
		b.end(t)
		if p, _ := q.image().Partition(image.PartitionID{Topic: metadatatest.TopicID(1)}); p.Leader != image.NoBroker {
			t.Errorf("after the controlled shutdown: %v", p)
		}

		again := startBroker(t, network, 1, dir)
		awaitReady(t, again)
		second := q.registrations[len(q.registrations)-1]
		if second.StopKind != metadatapb.StopKind_STOP_KIND_CLEAN || second.GetPreviousBrokerEpoch() != int64(b.epoch()) || len(second.LostReplicas) > 0 {
			t.Errorf("second registration: %v", second)
		}
		eventually(t, "it leads again", func() bool {
			r, err := again.replicas.Get(image.PartitionID{Topic: metadatatest.TopicID(1)})
			return err == nil && r.Leads() && r.Log().HighWatermark() == 3
		})

		q.put(metadatatest.RemoveTopicRecord(1))
		eventually(t, "the deletion is reported and completed", func() bool {
			_, pending := q.image().PendingDeletion(metadatatest.TopicID(1))
			return !pending
		})
		if n := len(q.reports); n != 1 {
			t.Errorf("%d reports", n)
		}
		if state := stateMetric(t, again.Broker); state != float64(lifecycle.Running) {
			t.Errorf("state %v", state)
		}
		if err := again.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		again.end(t)
		if err := again.Run(t.Context()); !errors.Is(err, ErrRunning) {
			t.Errorf("a second Run: %v", err)
		}
	})
}

// stateMetric returns the state of a broker from its metrics.
func stateMetric(t *testing.T, b *Broker) float64 { return gauges(t, b, "quorate_broker_state")[""] }

// gauges returns the values of a metric of the broker, by the values of its labels.
func gauges(t *testing.T, b *Broker, name string) map[string]float64 {
	metrics := prometheus.NewRegistry()
	if err := b.Register(metrics); err != nil {
		t.Fatal(err)
	}
	families, err := metrics.Gather()
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]float64{}
	for _, f := range families {
		if f.GetName() != name {
			continue
		}
		for _, m := range f.GetMetric() {
			var labels []string
			for _, l := range m.GetLabel() {
				labels = append(labels, l.GetValue())
			}
			out[strings.Join(labels, " ")] = m.GetGauge().GetValue()
		}
	}
	return out
}

// Two brokers replicate a partition and the leader shuts down. No acknowledged record is lost, and the former leader
// joins the ISR again after its restart.
func TestTwoBrokersReplicateAndMoveLeadership(t *testing.T) {
	dirs := []string{t.TempDir(), t.TempDir()}
	synctest.Test(t, func(t *testing.T) {
		network, q := startQuorum(t)
		b1, b2 := startBroker(t, network, 1, dirs[0]), startBroker(t, network, 2, dirs[1])
		awaitReady(t, b1, b2)
		id := image.PartitionID{Topic: metadatatest.TopicID(1)}
		q.put(metadatatest.TopicRecord("a", 1), metadatatest.PartitionRecord(1, 0, 1, 1, 2))
		r := b1.awaitLeads(t, id)
		for range 50 {
			a, err := r.AppendAsLeader(logtest.Batch{Values: logtest.Records(1, 1000)}.Bytes(), -1)
			if err != nil {
				t.Fatal(err)
			}
			eventually(t, "the record is replicated", func() bool {
				done, err := r.IsReplicated(a.LastOffset+1, a.LeaderEpoch)
				return done && err == nil
			})
		}
		b1.end(t)
		r2 := b2.awaitLeads(t, id)
		if end := r2.Log().LogEndOffset(); end != 50 {
			t.Errorf("broker 2's log ends at %d", end)
		}
		if _, err := r2.AppendAsLeader(logtest.Batch{Values: logtest.Records(1, 10)}.Bytes(), 1); err != nil {
			t.Error(err)
		}
		b1 = startBroker(t, network, 1, dirs[0])
		eventually(t, "broker 1 is back in the ISR", func() bool {
			p, _ := q.image().Partition(id)
			return image.Contains(p.ISR, 1)
		})
		r1, err := b1.replicas.Get(id)
		if err != nil {
			t.Fatal(err)
		}
		eventually(t, "broker 1 has all records", func() bool { return r1.Log().HighWatermark() == 51 })
		b2.end(t)
		b1.end(t)
	})
}

// A broker proposes to remove a disconnected follower from the ISR after the lag limit, and to add it when it has caught up.
func TestLaggingFollowerLeavesAndRejoinsTheISR(t *testing.T) {
	dirs := []string{t.TempDir(), t.TempDir()}
	synctest.Test(t, func(t *testing.T) {
		network, q := startQuorum(t)
		b1, b2 := startBroker(t, network, 1, dirs[0]), startBroker(t, network, 2, dirs[1])
		awaitReady(t, b1, b2)
		id := image.PartitionID{Topic: metadatatest.TopicID(1)}
		q.put(metadatatest.TopicRecord("a", 1), metadatatest.PartitionRecord(1, 0, 1, 1, 2))
		r := b1.awaitLeads(t, id)
		network.Partition("b1", "b2")
		if _, err := r.AppendAsLeader(logtest.Batch{Values: logtest.Records(1, 10)}.Bytes(), 1); err != nil {
			t.Fatal(err)
		}
		time.Sleep(50 * time.Second)
		p, _ := q.image().Partition(id)
		if !slices.Equal(p.ISR, []image.BrokerID{1}) || r.Log().HighWatermark() != 1 {
			t.Errorf("after the lag limit: %v, watermark %d", p, r.Log().HighWatermark())
		}
		network.HealAll()
		eventually(t, "the ISR is complete", func() bool {
			p, _ := q.image().Partition(id)
			return len(p.ISR) == 2
		})
		b1.end(t)
		b2.end(t)
	})
}

// A broker applies metadata until it ends (KAFKA-14296). During its controlled shutdown it stops leading when another
// broker leads. It then refuses appends to that partition and does not fetch it.
func TestMetadataIsAppliedDuringControlledShutdown(t *testing.T) {
	dirs := []string{t.TempDir(), t.TempDir()}
	synctest.Test(t, func(t *testing.T) {
		network, q := startQuorum(t)
		b1, b2 := startBroker(t, network, 1, dirs[0]), startBroker(t, network, 2, dirs[1])
		awaitReady(t, b1, b2)
		id := image.PartitionID{Topic: metadatatest.TopicID(1)}
		q.put(metadatatest.TopicRecord("a", 1), metadatatest.PartitionRecord(1, 0, 1, 1, 2))
		r := b1.awaitLeads(t, id)
		q.hold(true)
		b1.stop()
		eventually(t, "broker 1 follows", func() bool { return !r.Leads() })
		if got := b1.member.Lifecycle.View().State; got != lifecycle.PendingControlledShutdown {
			t.Errorf("state %v", got)
		}
		if err := r.CanAppend(1); !errors.Is(err, kerr.NotLeaderForPartition) {
			t.Errorf("append to a partition that was handed over: %v", err)
		}
		time.Sleep(time.Second)
		if got := b1.replicas.FetchStatus(id); got != replica.StatusNone {
			t.Errorf("fetch of a partition that was handed over: %v", got)
		}
		before := b1.applied.Image().Offset()
		q.put(metadatatest.TopicRecord("b", 2), metadatatest.PartitionRecord(2, 0, 2, 2))
		eventually(t, "it still applies metadata", func() bool { return b1.applied.Image().Offset() > before })
		if ok, reason := b1.Ready(); ok || !strings.Contains(reason, "shutting down") {
			t.Errorf("ready: %v, %q", ok, reason)
		}
		q.hold(false)
		b1.end(t)
		b2.end(t)
	})
}

// Without a controller, a shutdown ends within its time limit and counts as clean.
func TestStopWithoutAController(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		network, q, b := startCluster(t, dir)
		network.Isolate("controller")
		began := time.Now()
		b.end(t)
		if waited := time.Since(began); waited < 30*time.Second || waited > 32*time.Second {
			t.Errorf("stopped after %v", waited)
		}
		network.HealAll()
		again := startBroker(t, network, 1, dir)
		awaitReady(t, again)
		if got := q.registration(1).StopKind; got != metadatapb.StopKind_STOP_KIND_CLEAN {
			t.Errorf("stop kind %v", got)
		}
		again.end(t)
	})
}

// A broker does not act on metadata that is older than what it has applied before. It does not register, deletes
// nothing, leads nothing and reports the reason.
func TestOlderMetadataHasNoEffect(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		network, q, b := startCluster(t, dir)
		q.put(metadatatest.TopicRecord("a", 1), metadatatest.PartitionRecord(1, 0, 1, 1))
		eventually(t, "it leads", func() bool {
			r, err := b.replicas.Get(image.PartitionID{Topic: metadatatest.TopicID(1)})
			return err == nil && r.Leads()
		})
		b.end(t)
		kept := b.applied.Image().Offset()

		q.reset()
		registrations := len(q.registrations)
		b = startBroker(t, network, 1, dir)
		time.Sleep(10 * time.Second)
		ok, reason := b.Ready()
		if want := fmt.Sprintf("this broker has already applied offset %d", kept); ok || !strings.Contains(reason, want) {
			t.Errorf("ready: %v, %q; want %q", ok, reason, want)
		}
		if n := len(q.registrations) - registrations; n != 0 {
			t.Errorf("%d registrations on old metadata", n)
		}
		if d := cmp.Diff([]string{"a-0"}, logtest.Dirs(t, dir)); d != "" {
			t.Errorf("directories (-want +got):\n%s", d)
		}
		b.end(t)
		if d := cmp.Diff([]string{"a-0"}, logtest.Dirs(t, dir)); d != "" {
			t.Errorf("directories after the stop (-want +got):\n%s", d)
		}
	})
}

// A lost log is reported in the registration. The logs are checked again before each attempt to register.
func TestLostLogIsReported(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		network, q, b := startCluster(t, dir)
		q.put(metadatatest.TopicRecord("a", 1), metadatatest.PartitionRecord(1, 0, 1, 1), metadatatest.PartitionRecord(1, 1, 1, 1))
		eventually(t, "it hosts both", func() bool { return len(b.replicas.Hosted()) == 2 })
		b.end(t)
		if err := os.RemoveAll(filepath.Join(dir, "a-1")); err != nil {
			t.Fatal(err)
		}
		q.refuse(controllerpb.ErrorCode_ERROR_CODE_DUPLICATE_BROKER_REGISTRATION)
		b = startBroker(t, network, 1, dir)
		time.Sleep(3 * time.Second)
		if ok, reason := b.Ready(); ok || !strings.Contains(reason, "DUPLICATE_BROKER_REGISTRATION") {
			t.Errorf("ready: %v, %q", ok, reason)
		}
		early := q.registration(1)
		q.put(metadatatest.TopicRecord("b", 2))
		time.Sleep(2 * time.Second)
		q.refuse(0)
		awaitReady(t, b)
		late := q.registration(1)
		if late.JudgedOffset <= early.JudgedOffset {
			t.Errorf("logs checked at offset %d, then at %d", early.JudgedOffset, late.JudgedOffset)
		}
		if l := late.LostReplicas; len(l) != 1 || !slices.Equal(l[0].Partitions, []int32{1}) {
			t.Errorf("lost replicas: %v", l)
		}
		b.end(t)
	})
}

// A log that recovery truncates below its high watermark, and a log that cannot be loaded, are reported as lost before
// the broker asks to be unfenced. The broker repeats the report until a controller accepts it, and never leads these
// partitions. It leads partitions with a complete log.
func TestDamagedLogIsReportedBeforeServing(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		network, q, b := startCluster(t, dir)
		q.put(metadatatest.TopicRecord("a", 1), metadatatest.PartitionRecord(1, 0, 1, 1), metadatatest.PartitionRecord(1, 1, 1, 1), metadatatest.PartitionRecord(1, 2, 1, 1))
		eventually(t, "it hosts all", func() bool { return len(b.replicas.Hosted()) == 3 })
		for _, r := range b.replicas.Hosted() {
			for range 3 {
				if _, err := r.AppendAsLeader(logtest.Batch{Values: logtest.Records(1, 1000)}.Bytes(), -1); err != nil {
					t.Fatal(err)
				}
			}
		}
		b.end(t)
		segment := func(partition int) string {
			return filepath.Join(dir, fmt.Sprintf("a-%d", partition), "00000000000000000000.log")
		}
		// After a crash the broker scans its logs, because there is no marker of a clean shutdown.
		crashed := []error{
			os.Remove(filepath.Join(dir, ".kafka_cleanshutdown")), os.Truncate(segment(0), 1500), os.Remove(segment(1)), os.Mkdir(segment(1), 0o755),
		}
		if err := errors.Join(crashed...); err != nil {
			t.Fatal(err)
		}
		q.refuseAmends(controllerpb.ErrorCode_ERROR_CODE_OFFSET_NOT_AVAILABLE)
		b = startBroker(t, network, 1, dir)
		eventually(t, "it registers again", func() bool { return len(q.registration(1).LostReplicas) > 0 })
		time.Sleep(10 * time.Second)
		if ok, reason := b.Ready(); ok || !strings.Contains(reason, "recovered") {
			t.Errorf("ready: %v, %q", ok, reason)
		}
		im := q.image()
		if reg, _ := im.Broker(1); !reg.Fenced || reg.Epoch != b.epoch() {
			t.Errorf("unfenced before the damage was reported: %+v", reg)
		}
		q.refuseAmends(0)
		awaitReady(t, b)
		damaged := q.registration(1)
		if l := damaged.LostReplicas; len(l) != 1 || !slices.Equal(l[0].Partitions, []int32{0, 1}) || damaged.JudgedOffset < int64(im.Offset()) {
			t.Errorf("reported: %v", damaged)
		}
		if reg, _ := q.image().Broker(1); reg.Epoch != b.epoch() {
			t.Errorf("epoch %d, registered with %d", reg.Epoch, b.epoch())
		}
		for partition, want := range []image.BrokerID{image.NoBroker, image.NoBroker, 1} {
			if p, _ := q.image().Partition(image.PartitionID{Topic: metadatatest.TopicID(1), Partition: int32(partition)}); p.Leader != want {
				t.Errorf("partition %d: %v, want leader %v", partition, p, want)
			}
		}
		b.end(t)
	})
}

// WaitMetadata returns when the broker has applied the offset. For deleted topics it waits until their data is removed.
func TestWaitMetadata(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		network, q := startQuorum(t)
		block := make(chan struct{})
		b := startBroker(t, network, 1, dir, func(_ *Config, e *env.Env) {
			e.Hook = func(point string) {
				if point == "log.delete.files-removed" {
					<-block
				}
			}
		})
		awaitReady(t, b)
		c, err := client.New(client.Config{Network: network.Host("cli"), Controllers: []string{controllerAddress}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		conn, err := c.Conn("b1:9193")
		if err != nil {
			t.Fatal(err)
		}
		reader := controllerpb.NewReaderApiClient(conn)
		wait := func(r *controllerpb.WaitMetadataRequest) error {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			_, err := reader.WaitMetadata(ctx, r)
			return err
		}
		created := q.put(metadatatest.TopicRecord("a", 1), metadatatest.PartitionRecord(1, 0, 1, 1))
		if err := wait(&controllerpb.WaitMetadataRequest{MetadataOffset: int64(created)}); err != nil {
			t.Error(err)
		}
		if _, err := b.replicas.Get(image.PartitionID{Topic: metadatatest.TopicID(1)}); err != nil {
			t.Errorf("answered before the log was created: %v", err)
		}
		if err := wait(&controllerpb.WaitMetadataRequest{MetadataOffset: int64(created) + 1}); status.Code(err) != codes.DeadlineExceeded {
			t.Errorf("an offset that is never reached: %v", err)
		}
		removed := q.put(metadatatest.RemoveTopicRecord(1))
		data := &controllerpb.WaitMetadataRequest{MetadataOffset: int64(removed), DeletedTopics: [][]byte{metadatatest.TopicID(1).Bytes()}}
		if err := wait(&controllerpb.WaitMetadataRequest{MetadataOffset: int64(removed)}); err != nil {
			t.Error(err)
		}
		if err := wait(data); status.Code(err) != codes.DeadlineExceeded {
			t.Errorf("answered before the data was removed: %v", err)
		}
		close(block)
		if err := wait(data); err != nil {
			t.Error(err)
		}
		if s, err := reader.NodeStatus(t.Context(), &controllerpb.NodeStatusRequest{}); err != nil || s.State != "RUNNING" || s.NodeId != 1 {
			t.Errorf("status %v, %v", s, err)
		}
		b.end(t)
	})
}
