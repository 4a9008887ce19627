package kraft

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// generator makes random records that contain only what Kafka's records can hold.
type generator struct{ *rand.Rand }

func (g generator) text() string { return strings.Repeat("aü.", g.IntN(60)) + fmt.Sprint(g.IntN(9)) }
func (g generator) flag() bool   { return g.IntN(2) == 0 }

func (g generator) id() []byte { return writer(nil).int64(g.Int64()).int64(g.Int64()) }

func (g generator) ids() (ids []int32) {
	for range g.IntN(5) {
		ids = append(ids, g.Int32())
	}
	return ids
}

func maybe[T any](g generator, v T) *T {
	if g.flag() {
		return nil
	}
	return &v
}

func (g generator) list() *metadatapb.BrokerIds {
	if g.flag() {
		return nil
	}
	return &metadatapb.BrokerIds{Ids: g.ids()}
}

func (g generator) partitionRecords() []proto.Message {
	recovery := metadatapb.LeaderRecoveryState(1 + g.IntN(2))
	change := &metadatapb.PartitionChange{
		TopicId: g.id(), Partition: g.Int32(), Isr: g.list(), Elr: g.list(), LastKnownElr: g.list(), Replicas: g.list(),
		AddingReplicas: g.list(), RemovingReplicas: g.list(), LeaderRecoveryState: maybe(g, recovery),
	}
	if g.flag() {
		change.Leader = &metadatapb.LeaderChange{Leader: maybe(g, g.Int32())}
	}
	return []proto.Message{change, &metadatapb.Topic{Name: g.text(), TopicId: g.id()}, &metadatapb.RemoveTopic{TopicId: g.id()}, &metadatapb.Partition{
		TopicId: g.id(), Partition: g.Int32(), Replicas: g.ids(), Isr: g.ids(), Leader: maybe(g, g.Int32()), LeaderEpoch: g.Int32(), PartitionEpoch: g.Int32(),
		LeaderRecoveryState: recovery, Elr: g.ids(), LastKnownElr: g.ids(), AddingReplicas: g.ids(), RemovingReplicas: g.ids(),
	}}
}

func (g generator) records() (out []*metadatapb.Record) {
	for _, m := range append(g.partitionRecords(),
		&metadatapb.RegisterBroker{
			BrokerId: g.Int32(), IncarnationId: g.id(), BrokerEpoch: g.Int64(), DirectoryId: g.id(), Rack: maybe(g, g.text()), Fenced: g.flag(), InControlledShutdown: g.flag(),
			Listeners: []*metadatapb.Listener{{Name: g.text(), Host: g.text(), Port: g.Uint32N(1 << 16), SecurityProtocol: SecurityProtocols[g.IntN(4)]}},
			Features:  []*metadatapb.FeatureRange{{Name: image.FeatureKafkaMetadataVersion, Min: 7, Max: 33}, {Name: image.FeatureGroupVersion, Max: 1}},
		},
		&metadatapb.BrokerRegistrationChange{BrokerId: g.Int32(), BrokerEpoch: g.Int64(), Fenced: maybe(g, g.flag()), InControlledShutdown: maybe(g, true)},
		&metadatapb.UnregisterBroker{BrokerId: g.Int32(), BrokerEpoch: g.Int64()},
		&metadatapb.Config{ResourceType: 2, ResourceName: g.text(), Key: g.text(), Value: maybe(g, g.text())},
		&metadatapb.FeatureLevel{Name: "kafka.share.version", Level: g.Int32N(100)},
		&metadatapb.ProducerIds{BrokerId: g.Int32(), BrokerEpoch: g.Int64(), NextProducerId: g.Int64()},
		&metadatapb.Acl{ResourceType: 2, ResourceName: g.text(), PatternType: 4, Principal: g.text(), Host: g.text(), Operation: 5, Permission: 3},
		&metadatapb.ScramCredential{User: g.text(), Mechanism: 2, Iterations: g.Int32(), Salt: g.id(), StoredKey: g.id(), ServerKey: g.id()},
		&metadatapb.RemoveScramCredential{User: g.text(), Mechanism: 1},
		&metadatapb.ClientQuota{Entity: []*metadatapb.QuotaEntityPart{{Type: "user", Name: maybe(g, g.text())}}, Key: g.text(), Value: maybe(g, g.Float64())},
	) {
		out = append(out, wrap(m))
	}
	return out
}

// wrap returns the record whose kind is m.
func wrap(m proto.Message) *metadatapb.Record {
	r := new(metadatapb.Record)
	for i, fields := 0, r.ProtoReflect().Descriptor().Fields(); i < fields.Len(); i++ {
		if f := fields.Get(i); f.Message() == m.ProtoReflect().Descriptor() {
			proto.Merge(r.ProtoReflect().Mutable(f).Message().Interface(), m)
		}
	}
	return r
}

func mustDecode(t *testing.T, value []byte) Record {
	t.Helper()
	r, err := Decode(value)
	if err != nil {
		t.Fatalf("%x: %v", value, err)
	}
	return r
}

func TestRecordsSurviveTheRoundTrip(t *testing.T) {
	g := generator{rand.New(rand.NewPCG(1, 2))}
	for range 100 {
		for _, r := range g.records() {
			value := AppendRecord(nil, levelELR+g.Int32N(LevelMax-levelELR+1), r)
			if got := mustDecode(t, value).Ours; !proto.Equal(got, r) {
				t.Fatalf("got %v, want %v", got, r)
			}
			if _, err := Decode(value[:g.IntN(len(value))]); err == nil {
				t.Fatalf("a part of %v was accepted", r)
			}
			if _, err := Decode(append(value, 0)); err == nil {
				t.Fatalf("%v was accepted with one more byte", r)
			}
			mustDecode(t, AppendRecord(nil, LevelMin+g.Int32N(levelELR-LevelMin), r))
			value[g.IntN(len(value))] = byte(g.Uint32())
			checkAnyBytes(t, value)
		}
	}
}

// checkAnyBytes checks that a decoded record keeps its meaning when it is encoded and decoded again.
func checkAnyBytes(t *testing.T, value []byte) {
	for kind := range int32(8) {
		_, _ = DecodeControl(writer(nil).int32(kind), value)
	}
	r, err := Decode(value)
	if err != nil || r.Ours == nil {
		return
	}
	if _, err := proto.Marshal(r.Ours); err != nil {
		t.Fatalf("%x: %v", value, err)
	}
	once := AppendRecord(nil, LevelMax, r.Ours)
	if twice := AppendRecord(nil, LevelMax, mustDecode(t, once).Ours); !bytes.Equal(once, twice) {
		t.Fatalf("%x became %x, and then %x", value, once, twice)
	}
}

func FuzzDecode(f *testing.F) {
	for _, r := range (generator{rand.New(rand.NewPCG(3, 4))}).records() {
		f.Add(AppendRecord(nil, LevelMax, r))
	}
	f.Fuzz(checkAnyBytes)
}

func TestWhatKafkaLacksBecomesNoOp(t *testing.T) {
	for _, r := range []*metadatapb.Record{
		nil, wrap(&metadatapb.Lineage{Number: 1}), wrap(&metadatapb.ClusterSecret{Secret: []byte("secret")}),
		wrap(&metadatapb.FeatureLevel{Name: image.FeatureMetadataVersion, Level: 3}),
		wrap(&metadatapb.Config{ResourceType: 2, Key: "app.owner"}), wrap(&metadatapb.Config{ResourceType: 4, Key: "internal.topics.flush.messages"}),
	} {
		if got := AppendRecord([]byte{9}, LevelMax, r); !bytes.Equal(got, []byte{9, 1, 20, 0, 0}) {
			t.Errorf("%v became %x", r, got)
		}
	}
}

func TestKeysOfBrokersGetKafkasNames(t *testing.T) {
	for resource, want := range map[metadatapb.ResourceType]string{2: "retention.ms", 4: "log.retention.ms"} {
		value := AppendRecord(nil, LevelMax, wrap(&metadatapb.Config{ResourceType: resource, Key: "retention.ms"}))
		if got := mustDecode(t, value).Ours.GetConfig().Key; got != want {
			t.Errorf("%v: got %s, want %s", resource, got, want)
		}
	}
}

func TestAnACLIsRemovedByTheIDOfItsContent(t *testing.T) {
	id := func(m proto.Message) image.UUID { return mustDecode(t, AppendRecord(nil, LevelMax, wrap(m))).ID }
	a, b := &metadatapb.Acl{Principal: "User:a", Host: "bc"}, &metadatapb.Acl{Principal: "User:ab", Host: "c"}
	if id(a) != id(&metadatapb.RemoveAcl{Acl: a}) || id(a) == id(b) {
		t.Errorf("added %v, removed %v, another entry %v", id(a), id(&metadatapb.RemoveAcl{Acl: a}), id(b))
	}
}

func TestUnknownRecordsAreRefused(t *testing.T) {
	for value, want := range map[string]string{
		"\x01\x63\x00\x00":             "unknown type 99",
		"\x01\x14\x01\x00":             "type 20, version 1",
		"\x02\x14\x00\x00":             "frame version 2",
		"\x01\x14\x00\x01\x05\x01\x00": "tagged field 5",
		"\x01\x1c\x00\x02\xff\x00":     "not UTF-8",
		"\x01\x1c\x00\xff\xff\xff\x7f": "ends within a field",
	} {
		if _, err := Decode([]byte(value)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%x: got %v, want %q", value, err, want)
		}
	}
}

// eachRecord calls f for each record in a sequence of batches.
func eachRecord(t *testing.T, batches []byte, f func(recordbatch.Batch, recordbatch.Record)) {
	t.Helper()
	for b, err := range recordbatch.All(batches) {
		if err != nil || b.Check() != nil {
			t.Fatal(err, b.Check())
		}
		r := recordbatch.NewReader(b)
		for r.Next() {
			f(b, r.Record)
		}
		if r.Close(); r.Err() != nil {
			t.Fatal(r.Err())
		}
	}
}

func TestABatchHasOneRecordForEachOffset(t *testing.T) {
	partition := wrap(&metadatapb.Partition{Replicas: []int32{1}})
	batch, err := Batch(Header{Offset: 40, Epoch: 7, TimeMs: 99}, 21, []*metadatapb.Record{
		partition, nil, wrap(&metadatapb.FeatureLevel{Name: image.FeatureKafkaMetadataVersion, Level: 25}), partition,
	})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	eachRecord(t, batch, func(b recordbatch.Batch, r recordbatch.Record) {
		got = append(got, fmt.Sprint(b.LeaderEpoch(), r.Timestamp, r.Offset, r.Value[1:3]))
	})
	if want := []string{"7 99 40 [3 1]", "7 99 41 [20 0]", "7 99 42 [12 0]", "7 99 43 [3 2]"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestASnapshotBeginsWithTheVotersAndTheLevel(t *testing.T) {
	records := []*metadatapb.Record{wrap(&metadatapb.FeatureLevel{Name: image.FeatureKafkaMetadataVersion, Level: 25}), wrap(&metadatapb.Lineage{})}
	for i := range 3000 { // several batches
		records = append(records, wrap(&metadatapb.Topic{Name: fmt.Sprintf("%0200d", i), TopicId: make([]byte, 16)}))
	}
	voters := []Voter{{ID: 4, Directory: image.UUID{1}, Endpoints: []image.Listener{{Name: "CONTROLLER", Host: "c4", Port: 40000}}}}
	var file bytes.Buffer
	if err := WriteSnapshot(&file, Header{Offset: 5, Epoch: 3, TimeMs: 99}, 25, voters, slices.Values(records)); err != nil {
		t.Fatal(err)
	}
	var controls []Control
	var got []*metadatapb.Record
	eachRecord(t, file.Bytes(), func(b recordbatch.Batch, r recordbatch.Record) {
		if int(r.Offset) != len(controls)+len(got) {
			t.Fatalf("offset %d follows %d records", r.Offset, len(controls)+len(got))
		}
		if !b.IsControl() {
			got = append(got, mustDecode(t, r.Value).Ours)
		} else if c, err := DecodeControl(r.Key, r.Value); err == nil {
			controls = append(controls, c)
		}
	})
	want := []Control{{Type: ControlSnapshotHeader, TimeMs: 99}, {Type: ControlVersion}, {Type: ControlVoters, Voters: voters}, {Type: ControlSnapshotFooter}}
	if fmt.Sprint(controls) != fmt.Sprint(want) {
		t.Errorf("got %v, want %v", controls, want)
	}
	if !slices.EqualFunc(got, slices.Delete(records, 1, 2), func(a, b *metadatapb.Record) bool { return proto.Equal(a, b) }) {
		t.Errorf("the snapshot has other records: %d, beginning with %v", len(got), got[0])
	}
}
