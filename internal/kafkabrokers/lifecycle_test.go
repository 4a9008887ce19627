package kafkabrokers_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// createOn creates a topic whose partitions all have these replicas.
func (r *rig) createOn(name string, partitions int32, replicas ...int32) image.PartitionID {
	r.t.Helper()
	t := &controllerpb.CreatableTopic{Name: name}
	for i := range partitions {
		t.Assignments = append(t.Assignments, &controllerpb.ReplicaAssignment{Partition: i, BrokerIds: replicas})
	}
	r.contains(r.create(t), "")
	return r.partition(name, 0)
}

// refused checks that the reason of a refused registration reaches the logs of the controller and of the broker.
func (b *broker) refused(code, reason string) {
	b.t.Helper()
	err := b.register()
	b.contains(err, code)
	b.contains(err, reason)
	b.fetch(b.active())
	if b.contains(b.refusal, reason); !b.hasLogged(reason) {
		b.t.Errorf("the controller has not logged %q", reason)
	}
}

func TestRefusedRegistrations(t *testing.T) {
	run(t, 1, 33, func(r *rig) {
		for i, c := range []struct {
			code, reason string
			change       func(*kmsg.BrokerRegistrationRequest)
		}{
			{"INVALID_REGISTRATION", "2 log directories, but only one is supported", func(q *kmsg.BrokerRegistrationRequest) { q.LogDirs = append(q.LogDirs, [16]byte{9}) }},
			{"INVALID_REGISTRATION", "0 log directories", func(q *kmsg.BrokerRegistrationRequest) { q.LogDirs = nil }},
			{"INVALID_REGISTRATION", "migration from ZooKeeper", func(q *kmsg.BrokerRegistrationRequest) { q.IsMigratingZkBroker = true }},
			{"INVALID_REGISTRATION", "GRPC, RAFT and HTTP are reserved", func(q *kmsg.BrokerRegistrationRequest) { q.Listeners[0].Name = "GRPC" }},
			{"INVALID_REGISTRATION", "security protocol 4", func(q *kmsg.BrokerRegistrationRequest) { q.Listeners[0].SecurityProtocol = 4 }},
			{"INVALID_REGISTRATION", "declares no level of metadata.version", func(q *kmsg.BrokerRegistrationRequest) { q.Features = q.Features[1:] }},
			{"UNSUPPORTED_VERSION", "finalized at level 33, but the node supports 7-25", func(q *kmsg.BrokerRegistrationRequest) { q.Features[0].MaxSupportedVersion = 25 }},
			{"UNSUPPORTED_VERSION", "the node does not support it", func(q *kmsg.BrokerRegistrationRequest) { q.Features = q.Features[:1] }},
		} {
			b := r.newBroker(int32(i), 0)
			c.change(b.registration)
			b.refused(c.code, c.reason)
		}
		if n := r.image().BrokerCount(); n != 0 {
			r.t.Errorf("%d brokers are registered", n)
		}
	})
}

func (r *rig) upgrade(name string, level int32) error {
	kind := controllerpb.FeatureUpdateType_FEATURE_UPDATE_TYPE_UPGRADE
	if level < r.image().Feature(name) {
		kind = controllerpb.FeatureUpdateType_FEATURE_UPDATE_TYPE_SAFE_DOWNGRADE
	}
	_, err := r.operator.UpdateFeatures(r.t.Context(), &controllerpb.UpdateFeaturesRequest{Updates: []*controllerpb.FeatureUpdate{{Name: name, Level: level, Type: kind}}})
	return err
}

func TestFeatureLevelsAreChecked(t *testing.T) {
	run(t, 1, 0, func(r *rig) {
		const version = "kafka.metadata.version"
		old := r.newBroker(1, 0)
		old.registration.Features[0].MaxSupportedVersion = 25
		old.refused("UNSUPPORTED_VERSION", "does not admit brokers of Apache Kafka")
		old.fetch(r.active())
		old.fetch(r.active())
		r.contains(old.refusal, "format its controllers with --release-version")
		r.contains(r.upgrade(version, 34), "this controller supports 21-33")
		r.contains(r.upgrade(version, 21), "eligible.leader.replicas.version needs level 23")
		r.check(r.upgrade(version, 25))
		old.start()
		r.contains(r.upgrade(version, 33), "broker 1 supports 7-25")
		r.contains(r.upgrade(version, 24), "keep this level")
		old.heartbeat(true)
		b := r.newBroker(1, 1).start()
		r.check(r.upgrade(version, 33))
		r.check(r.upgrade("kafka.share.version", 2))
		if b.catchUp(); b.metadata.Feature(version) != 33 || b.snapshots != 1 || r.image().Feature("metadata.version") != 3 {
			r.t.Errorf("after %d snapshots the broker has\n%v", b.snapshots, b.metadata)
		}
	})
}

func TestOneKindOfBrokersAtATime(t *testing.T) {
	run(t, 1, 33, func(r *rig) {
		waiting := r.newBroker(3, 0)
		r.check(waiting.register())
		own := r.RegisterBroker(r.t, 1)
		r.newBroker(2, 0).refused("DUPLICATE_BROKER_REGISTRATION", "broker 1 of Quorate is in service")
		if waiting.catchUp(); !waiting.heartbeat(false).IsFenced {
			r.t.Error("a broker of Kafka was unfenced beside one of Quorate")
		}
		r.contains(r.create(&controllerpb.CreatableTopic{Name: "orders"}, "segment.bytes=1000"), "")
		r.contains(r.create(&controllerpb.CreatableTopic{Name: "other"}, "internal.segment.bytes=1000"), "is unknown")
		own.Silence()
		r.await("broker 1 is fenced", func(im *image.Image) bool { b, _ := im.Broker(1); return b.Fenced })

		// The same directory continues with Kafka, and then with Quorate again.
		b := r.newBroker(1, 0)
		b.registration.LogDirs[0], b.registration.PreviousBrokerEpoch = [16]byte(own.Registration.DirectoryId), own.Epoch
		b.refused("INVALID_REGISTRATION", "of topic orders is invalid for a broker of Apache Kafka")
		r.contains(r.set(metadatapb.ResourceType_RESOURCE_TYPE_TOPIC, "orders", "segment.bytes"), "")
		b.start()
		leads := func() {
			if p, _ := r.image().Partition(r.partition("orders", 0)); p.Leader != 1 || p.Recovering {
				r.t.Errorf("the partition is %v, want a clean election of broker 1", p)
			}
		}
		leads()
		_, err := controllerpb.NewBrokerApiClient(r.Client).RegisterBroker(r.t.Context(), r.NewBroker(4, 0).Registration)
		r.contains(err, "broker 1 of Apache Kafka is in service")
		for !b.heartbeat(true).ShouldShutdown {
			b.catchUp()
		}
		own = r.NewBroker(1, 1)
		own.Registration.StopKind, own.Registration.PreviousBrokerEpoch = metadatapb.StopKind_STOP_KIND_CLEAN, &b.epoch
		own.Register(r.t)
		own.Beat(r.t)
		leads()
	})
}

func TestKafkaRequestsCannotActForABrokerOfQuorate(t *testing.T) {
	run(t, 1, 33, func(r *rig) {
		own := r.RegisterBroker(r.t, 1)
		r.contains(r.create(&controllerpb.CreatableTopic{Name: "orders"}), "")
		b := r.newBroker(1, 0)
		b.epoch = own.Epoch
		_, err := send[*kmsg.BrokerHeartbeatResponse](r.t.Context(), r, r.active(), &kmsg.BrokerHeartbeatRequest{BrokerID: 1, BrokerEpoch: b.epoch, WantFence: true})
		r.contains(err, "STALE_BROKER_EPOCH")
		r.contains(b.alter(r.partition("orders", 0), 1, map[int32]int64{1: b.epoch}), "STALE_BROKER_EPOCH")
		if registered, _ := r.image().Broker(1); registered.Fenced {
			r.t.Error("the broker was fenced")
		}
	})
}

// set sets KEY=VALUE, or removes KEY. It returns the error of the result.
func (r *rig) set(kind metadatapb.ResourceType, name, setting string) string {
	key, value, isSet := strings.Cut(setting, "=")
	change := &controllerpb.ConfigChange{Name: key, Operation: controllerpb.ConfigOperation_CONFIG_OPERATION_DELETE}
	if isSet {
		change.Operation, change.Value = controllerpb.ConfigOperation_CONFIG_OPERATION_SET, &value
	}
	resp, err := r.operator.AlterConfigs(r.t.Context(), &controllerpb.AlterConfigsRequest{
		Resources: []*controllerpb.AlterableResource{{Type: kind, Name: name, Changes: []*controllerpb.ConfigChange{change}}},
	})
	r.check(err)
	return resp.GetResources()[0].GetError().GetMessage()
}

func TestSettingsOfKafka(t *testing.T) {
	run(t, 1, 33, func(r *rig) {
		const topic, broker, group, metrics = 2, 4, 32, 16
		b := r.start(1)
		r.contains(r.create(&controllerpb.CreatableTopic{Name: "t"}, "max.decompressed.message.bytes=5000"), "")
		r.contains(r.create(&controllerpb.CreatableTopic{Name: "small"}, "segment.bytes=1000"), "from 1048576")
		if r.contains(r.create(&controllerpb.CreatableTopic{Name: "tiered"}, "remote.storage.enable=true"), "no tiered storage"); !r.hasLogged("topic tiered: not created") {
			r.t.Error("the controller has not logged the refusal")
		}
		r.contains(r.set(broker, "1", "ssl.keystore.password=x"), "would show the secret")
		for _, c := range []struct {
			kind          metadatapb.ResourceType
			name, setting string
		}{
			{topic, "t", "max.decompressed.message.bytes=6000"}, {topic, "t", "preallocate=true"}, {broker, "", "num.io.threads=4"},
			{broker, "1", "log.retention.bytes=9"}, {broker, "1", "listener.name.client.max.connections=5"},
			{group, "g", "share.auto.offset.reset=earliest"}, {metrics, "all", "interval.ms=1000"},
		} {
			r.contains(r.set(c.kind, c.name, c.setting), "")
			key, want, _ := strings.Cut(c.setting, "=")
			b.catchUp()
			got, _ := b.metadata.Config(c.kind, c.name, key)
			if r.contains(got, want); c.kind == metrics {
				continue
			}
			described, err := controllerpb.NewReaderApiClient(r.Client).DescribeConfigs(r.t.Context(), &controllerpb.DescribeConfigsRequest{
				Resources: []*controllerpb.ConfigResource{{Type: c.kind, Name: c.name}},
			})
			r.check(err)
			if !slices.ContainsFunc(described.GetResources()[0].GetConfigs(), func(e *controllerpb.EffectiveConfig) bool {
				return e.GetName() == strings.TrimPrefix(key, "log.") && e.GetValue() == want
			}) {
				r.t.Errorf("%s is not described: %v", c.setting, described)
			}
		}
		r.contains(r.create(&controllerpb.CreatableTopic{Name: image.ConsumerOffsetsTopic, Partitions: new(int32(7))}), "")
		if t, _ := r.image().TopicByName(image.ConsumerOffsetsTopic); t.Len() != 7 {
			r.t.Errorf("the internal topic has %d partitions, want the broker's 7", t.Len())
		}
	})
}

func TestDeletionEndsWhenTheBrokerHasAppliedIt(t *testing.T) {
	run(t, 1, 33, func(r *rig) {
		b := r.start(1)
		id := r.createOn("orders", 2, 1).Topic
		b.catchUp()
		r.delete("orders")
		for _, want := range []bool{true, false} {
			b.heartbeat(false)
			if _, pending := r.image().PendingDeletion(id); pending != want {
				r.t.Errorf("at offset %d the deletion is pending: %v", b.end, pending)
			}
			b.catchUp()
		}
		if r.hasLogged("differs") {
			r.t.Error("the controller reports different metadata")
		}
	})
}

// Kafka reports only whether a stop was clean. After any other stop, the replica counts as one that has lost unsynced records.
func TestOnlyThePreviousEpochProvesACleanStop(t *testing.T) {
	run(t, 1, 33, func(r *rig) {
		b := r.start(1)
		id := r.createOn("orders", 1, 1)
		for i, clean := range []bool{true, false, false} {
			r.await("the broker is fenced", func(im *image.Image) bool { b, _ := im.Broker(1); return b.Fenced })
			previous := []int64{b.epoch, -1, b.epoch - 1}[i]
			b = r.newBroker(1, byte(1+i))
			b.registration.PreviousBrokerEpoch = previous
			b.start()
			if p, _ := r.image().Partition(id); p.Leader != 1 || p.Recovering == clean {
				r.t.Errorf("with the previous epoch %d, the partition is %v", previous, p)
			}
			r.contains(b.alter(id, 1, map[int32]int64{1: -1}), "")
		}
	})
}

func TestKilledBrokerIsFencedBeforeItsSessionEnds(t *testing.T) {
	run(t, 1, 33, func(r *rig) {
		witness, err := r.Network.Host("b2").Listen(r.t.Context(), "b2:9092")
		r.check(err)
		defer witness.Close()
		r.Network.Host("b1")
		b, begun := r.start(1), time.Now()
		r.start(2)
		b.heartbeat(false)
		time.Sleep(time.Second)
		isFenced := func(im *image.Image) bool { b, _ := im.Broker(1); return b.Fenced }
		if isFenced(r.image()) {
			r.t.Fatal("a broker with an open connection was fenced")
		}
		b.disconnect()
		if r.await("the broker is fenced", isFenced); time.Since(begun) > 2*time.Second {
			r.t.Errorf("the broker was fenced after %v", time.Since(begun))
		}
	})
}

// alter proposes an ISR for the first n partitions of a topic, and returns the different errors.
func (b *broker) alter(id image.PartitionID, n int32, epochs map[int32]int64) string {
	topic, im := kmsg.AlterPartitionRequestTopic{TopicID: id.Topic}, b.image()
	for i := range n {
		p, _ := im.Partition(image.PartitionID{Topic: id.Topic, Partition: i})
		item := kmsg.AlterPartitionRequestTopicPartition{Partition: i, LeaderEpoch: int32(p.LeaderEpoch), PartitionEpoch: int32(p.PartitionEpoch)}
		for member, epoch := range epochs {
			item.NewEpochISR = append(item.NewEpochISR, kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: member, BrokerEpoch: epoch})
		}
		topic.Partitions = append(topic.Partitions, item)
	}
	resp, err := send[*kmsg.AlterPartitionResponse](b.t.Context(), b.rig, b.active(), &kmsg.AlterPartitionRequest{
		BrokerID: b.id, BrokerEpoch: b.epoch, Topics: []kmsg.AlterPartitionRequestTopic{topic},
	})
	if err != nil {
		return err.Error()
	}
	var errs []string
	im = b.image()
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			now, _ := im.Partition(image.PartitionID{Topic: t.TopidID, Partition: p.Partition})
			if n--; p.ErrorCode != 0 {
				errs = append(errs, kerr.TypedErrorForCode(p.ErrorCode).Message)
			} else if p.LeaderID != b.id || p.PartitionEpoch != int32(now.PartitionEpoch) || len(p.ISR) != len(epochs) || p.LeaderRecoveryState != 0 {
				b.t.Fatalf("the result %+v differs from %v", p, now)
			}
		}
	}
	if n != 0 {
		errs = append(errs, fmt.Sprint(n, " results are missing"))
	}
	return strings.Join(slices.Compact(errs), " ")
}

func TestAlterPartitionChecksBrokerEpochs(t *testing.T) {
	run(t, 1, 33, func(r *rig) {
		leader, follower := r.start(1), r.start(2)
		id := r.createOn("orders", 10_000, 1, 2)
		r.contains(leader.alter(id, 3, map[int32]int64{1: leader.epoch}), "")
		r.contains(leader.alter(id, 3, map[int32]int64{1: -1, 2: follower.epoch - 1}), "INELIGIBLE_REPLICA")
		r.contains(leader.alter(id, 3, map[int32]int64{1: -1, 2: follower.epoch}), "")
		// One more partition than a decision may have.
		if got := leader.alter(id, 10_001, map[int32]int64{1: -1}); got != "UNKNOWN_TOPIC_OR_PARTITION" || r.image().ISRCount(2) != 0 {
			r.t.Errorf("a large request returned %q, and broker 2 is in %d ISRs", got, r.image().ISRCount(2))
		}
		leader.epoch++
		r.contains(leader.alter(id, 1, map[int32]int64{1: -1}), "STALE_BROKER_EPOCH")
	})
}

func TestControllerCannotTakeTheIDOfABroker(t *testing.T) {
	run(t, 1, 33, func(r *rig) {
		r.start(1)
		_, err := controllerpb.NewControllerApiClient(r.Client).RegisterController(r.t.Context(), &controllerpb.RegisterControllerRequest{
			ClusterId: r.Members[0].Config.ClusterID, ControllerId: 1, IncarnationId: image.UUID{1}.Bytes(), DirectoryId: image.UUID{7}.Bytes(),
			Listeners: r.Members[0].Config.Listeners, Features: image.DeclaredFeatures(),
		})
		r.contains(err, "node.id 1 belongs to a broker of Apache Kafka")
	})
}

func TestAssignReplicasToDirsHasNoEffect(t *testing.T) {
	run(t, 1, 33, func(r *rig) {
		b := r.start(1)
		id, before := r.createOn("orders", 1, 1), r.image().Offset()
		topic := kmsg.AssignReplicasToDirsRequestDirectoryTopic{TopicID: id.Topic, Partitions: make([]kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition, 1)}
		resp, err := send[*kmsg.AssignReplicasToDirsResponse](r.t.Context(), r, r.active(), &kmsg.AssignReplicasToDirsRequest{
			BrokerID: 1, BrokerEpoch: b.epoch,
			Directories: []kmsg.AssignReplicasToDirsRequestDirectory{{ID: b.registration.LogDirs[0], Topics: []kmsg.AssignReplicasToDirsRequestDirectoryTopic{topic}}},
		})
		r.check(err)
		if d := resp.Directories[0]; d.ID != b.registration.LogDirs[0] || d.Topics[0].TopicID != id.Topic || len(d.Topics[0].Partitions) != 1 || r.image().Offset() != before {
			r.t.Errorf("the response is %+v, and the offset %d after %d", resp, r.image().Offset(), before)
		}
	})
}
