package kafkabrokers_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum/quorumtest"
	"github.com/quorate/quorate/quorum/raftnode"
	"github.com/quorate/quorate/quorum/recovery"
)

func TestVotersFollowAReplacedController(t *testing.T) {
	run(t, 3, 33, func(r *rig) {
		b := r.start(1)
		r.contains(b.addresses("CONTROLLER"), "1001@c1:9192,1002@c2:9192,1003@c3:9192")
		joiner := r.NewJoiner(r.t, 3, 0)
		joiner.Config.Listeners = append(joiner.Config.Listeners, &metadatapb.Listener{Name: "QUORUM", Host: "c4", Port: 9192})
		r.Run(r.t, joiner)
		quorumtest.Eventually(r.t, "the controller is added", func() error {
			_, err := r.operator.AddController(r.t.Context(), &controllerpb.AddControllerRequest{ControllerId: 1004})
			return err
		})
		_, err := r.operator.RemoveController(r.t.Context(), &controllerpb.RemoveControllerRequest{ControllerId: 1002})
		r.check(err)
		r.check(r.Members[1].Stop())
		late := r.newBroker(2, 0)
		for _, b := range []*broker{b, late} {
			b.catchUp()
			if got, want := b.addresses("CONTROLLER"), "1001@c1:9192,1003@c3:9192,1004@c4:9192"; got != want || b.snapshots != 1 {
				r.t.Errorf("broker %d has the voters %s after %d snapshots, want %s after 1", b.id, got, b.snapshots, want)
			}
			r.contains(b.addresses("QUORUM"), "1004@c4:9192")
		}
	})
}

// A broker continues at the next controller without a snapshot, and gets the bytes that the previous one would have sent.
func TestFailoverKeepsTheTranslation(t *testing.T) {
	run(t, 3, 33, func(r *rig) {
		b := r.start(1)
		b.catchUp()
		r.contains(r.create(&controllerpb.CreatableTopic{Name: "orders", Partitions: new(int32(5))}, "retention.ms=7"), "")
		twin, old := *b, r.active()
		before := twin.fetch(old)
		r.Kill(r.t, old)
		for range 30 { // during the election, no response may contradict another one
			for _, m := range r.Members {
				if m != old && !m.IsActive() {
					b.fetch(m)
				}
			}
		}
		if b.leader != int32(r.active().ID) {
			r.t.Fatalf("the standby names %d as the leader, want %d", b.leader, r.active().ID)
		}
		if after := b.fetch(r.active()); len(before) == 0 || !bytes.HasPrefix(after, before) || b.snapshots != 1 {
			r.t.Errorf("after %d snapshots, the new leader sends\n%x\nwant\n%x", b.snapshots, after, before)
		}
	})
}

// A standby returns no error, so that Kafka 4.0 leaves its bootstrap servers. A former leader must return one.
func TestBrokerIsSentBackToTheLeader(t *testing.T) {
	run(t, 3, 33, func(r *rig) {
		b, old := r.start(1), r.active()
		ask := func(m *quorumtest.Member) kmsg.FetchResponseTopicPartition {
			resp, err := send[*kmsg.FetchResponse](r.t.Context(), r, m, b.fetchRequest())
			r.check(err)
			return resp.Topics[0].Partitions[0]
		}
		for _, m := range r.Members {
			if p := ask(m); m != old && (p.ErrorCode != 0 || len(p.RecordBatches) > 0 || p.CurrentLeader.LeaderID != int32(old.ID)) {
				r.t.Errorf("standby %d returns %+v", m.ID, p)
			}
		}
		r.Isolate(old)
		time.Sleep(5 * time.Second)
		r.contains(kerr.ErrorForCode(ask(old).ErrorCode), "NOT_LEADER")
		r.Join(old)
	})
}

func TestFetchWaitsForRecords(t *testing.T) {
	run(t, 1, 33, func(r *rig) {
		b := r.start(1)
		b.catchUp()
		begun := time.Now()
		if batches := b.fetch(r.active()); len(batches) > 0 || time.Since(begun) != 500*time.Millisecond {
			r.t.Errorf("an idle Fetch returned %d bytes after %v", len(batches), time.Since(begun))
		}
		var creation sync.WaitGroup
		defer creation.Wait()
		creation.Go(func() {
			time.Sleep(100 * time.Millisecond)
			r.create(&controllerpb.CreatableTopic{Name: "orders"})
		})
		if begun = time.Now(); len(b.fetch(r.active())) == 0 || time.Since(begun) >= 500*time.Millisecond {
			r.t.Errorf("a new record did not end the wait")
		}
	})
}

func TestSnapshotKeepsItsBytes(t *testing.T) {
	run(t, 1, 33, func(r *rig) {
		r.start(1)
		b, m := r.newBroker(2, 0), r.active()
		b.fetch(m)
		offer := func() kmsg.FetchResponseTopicPartitionSnapshotID {
			resp, err := send[*kmsg.FetchResponse](r.t.Context(), r, m, b.fetchRequest())
			r.check(err)
			return resp.Topics[0].Partitions[0].SnapshotID
		}
		id := offer()
		first := b.readSnapshot(m, id)
		r.create(&controllerpb.CreatableTopic{Name: "orders"})
		if again := offer(); again.EndOffset != id.EndOffset || !bytes.Equal(b.readSnapshot(m, id), first) {
			r.t.Errorf("snapshot %+v has changed, or was replaced by %+v", id, again)
		}
		r.contains(kerr.ErrorForCode(b.fetchSnapshot(m, id, len(first)).ErrorCode), "POSITION_OUT_OF_RANGE")
		time.Sleep(2 * time.Minute)
		r.contains(kerr.ErrorForCode(b.fetchSnapshot(m, id, 0).ErrorCode), "SNAPSHOT_NOT_FOUND")
		id = offer()
		first = b.readSnapshot(m, id)
		time.Sleep(2 * time.Minute)
		if again := offer(); again.EndOffset != id.EndOffset || !bytes.Equal(b.readSnapshot(m, id), first) {
			r.t.Errorf("snapshot %+v was written again as %+v with other bytes", id, again)
		}
	})
}

func TestBrokerFarBehindGetsASnapshot(t *testing.T) {
	run(t, 1, 33, func(r *rig) {
		b := r.start(1)
		for range 2 { // large entries are split into batches
			r.contains(r.create(&controllerpb.CreatableTopic{Name: fmt.Sprint("t", b.end), Partitions: new(int32(10_000))}), "")
			b.catchUp()
		}
		for range 1100 {
			_, err := send[*kmsg.AllocateProducerIDsResponse](r.t.Context(), r, r.Members[0], &kmsg.AllocateProducerIDsRequest{BrokerID: 1, BrokerEpoch: b.epoch})
			r.check(err)
		}
		if b.catchUp(); b.snapshots != 2 || b.metadata.NextProducerID() != 1100*1000 {
			r.t.Errorf("%d snapshots, next producer id %d", b.snapshots, b.metadata.NextProducerID())
		}
	})
}

func TestOtherPoolsAreInvisible(t *testing.T) {
	run(t, 1, 33, func(r *rig) {
		b, moving := r.start(1), r.newBroker(7, 0)
		r.check(moving.register())
		b.catchUp()
		store := r.NewBroker(7, 1)
		store.Registration.Pool = "store"
		store.Register(r.t)
		store.Beat(r.t)
		for _, pool := range []string{"store", "", "store"} { // one name in turn in both pools
			r.delete("shared")
			r.contains(r.create(&controllerpb.CreatableTopic{Name: "shared", Pool: pool}, "retention.ms=7"), "")
		}
		r.contains(r.create(&controllerpb.CreatableTopic{Name: "orders"}), "")
		late := r.newBroker(2, 0)
		for range 2 {
			for _, b := range []*broker{b, late} {
				b.catchUp()
				if _, seen := b.metadata.Broker(7); seen || b.metadata.TopicCount() != 1 {
					r.t.Errorf("broker %d sees\n%v", b.id, b.metadata)
				}
			}
			_, err := store.Heartbeat(true) // changes its partition and its registration
			r.check(err)
			r.delete("shared")
		}
	})
}

func TestRefusedFetches(t *testing.T) {
	run(t, 1, 33, func(r *rig) {
		for want, change := range map[string]func(*broker){
			`formatted for cluster "other"`:             func(b *broker) { b.registration.ClusterID = "other" },
			"node.id 1001 belongs to a controller":      func(b *broker) { b.id = 1001 },
			"has epoch 900 and ends at offset 0":        func(b *broker) { b.id, b.leaderEpoch = 2, 900 },
			"remove its directory __cluster_metadata-0": func(b *broker) { b.id, b.end = 3, 5000 },
		} {
			b := r.newBroker(1, 0)
			change(b)
			for i := 0; i < 2 && b.refusal == ""; i++ {
				b.fetch(r.active())
			}
			r.contains(b.refusal, want)
		}
		req := r.newBroker(1, 0).fetchRequest()
		req.Topics = nil
		resp, err := send[*kmsg.FetchResponse](r.t.Context(), r, r.active(), req)
		r.check(err)
		r.contains(kerr.ErrorForCode(resp.ErrorCode), "UNKNOWN_TOPIC_ID")
		if !r.hasLogged("node.id 1001 belongs to a controller") {
			r.t.Error("the controller has not logged the reason")
		}
	})
}

func TestOfflineRecoveryNeedsConfirmationAndASnapshot(t *testing.T) {
	run(t, 1, 33, func(r *rig) {
		b, m := r.start(1), r.Members[0]
		r.create(&controllerpb.CreatableTopic{Name: "orders"})
		b.catchUp()
		r.check(m.Stop())
		raft := filepath.Join(m.Config.DataDir, "raft")
		plan, err := recovery.Prepare(r.t.Context(), recovery.Options{
			Env: m.Config.Env, ClusterID: quorumtest.ClusterID, Force: true, Self: raftnode.Server{ID: m.ServerID(), Address: m.Config.RaftAddress, Voter: true},
			Directories: []recovery.Directory{{Path: m.Config.DataDir, Raft: raft, ID: m.ServerID()}},
		})
		r.check(err)
		r.check(os.RemoveAll(raft))
		r.check(os.Mkdir(raft, 0o700))
		r.check(plan.Write(m.Config.Env, raft))
		r.Run(r.t, m)
		b.fetch(r.active())
		b.fetch(m)
		r.contains(b.refusal, "run `quorate quorum recover --confirm`, and restart the broker")
		_, err = r.operator.ConfirmLineage(r.t.Context(), &controllerpb.ConfirmLineageRequest{})
		r.check(err)
		if b.catchUp(); b.snapshots != 2 || b.heartbeat(false).IsFenced {
			r.t.Errorf("the broker has loaded %d snapshots, or is fenced", b.snapshots)
		}
		if p, _ := b.metadata.Partition(r.partition("orders", 0)); p.LeaderEpoch < 1_000_000 {
			r.t.Errorf("the partition is %v, want the raised epochs", p)
		}
	})
}

func (r *rig) partition(topic string, number int32) image.PartitionID {
	t, _ := r.image().TopicByName(topic)
	return image.PartitionID{Topic: t.ID(), Partition: number}
}
