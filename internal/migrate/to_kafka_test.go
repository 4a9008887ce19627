package migrate

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/quorate/quorate/fsm/image"
	pb "github.com/quorate/quorate/proto/metadata/v1"
)

func TestAllControllersExportTheSameSnapshot(t *testing.T) {
	hosts := []*host{newHost(t, 1, "controller", 3), newHost(t, 2, "controller", 3), newHost(t, 3, "controller", 3)}
	hosts[2].append(4, feature("share.version", 2), config(4, "", "log.retention.ms", "5"))
	for _, move := range []mover{Import, Export} {
		saveAll(move, Options{}, hosts)
		for _, h := range hosts {
			h.mustRun(move, Options{From: "/move"})
		}
	}
	for _, h := range hosts {
		if !maps.Equal(h.files(logPath), hosts[0].files(logPath)) {
			t.Errorf("controller %d has another log", h.id)
		}
	}
	l, err := readKafkaLog(hosts[0].disk, logPath, noProgress)
	hosts[0].must(err)
	got := fmt.Sprintln(l.end, l.epoch, l.features, l.configs, len(l.voters), l.voters[2].Directory == directoryOf(3), l.voters[2].Endpoints, topicNames(l.image()))
	const want = "7 6 map[kafka.metadata.version:33 kafka.share.version:2] map[{4 }:map[log.retention.ms:5 min.insync.replicas:1]] 3 true [{CONTROLLER localhost 9093 }] [orders]\n"
	if got != want {
		t.Errorf("got  %swant %s", got, want)
	}
}

func TestWhatKafkaCannotHonourStopsTheExport(t *testing.T) {
	b := builder{delta: image.Load(), offset: 9}
	b.feature(image.FeatureMetadataVersion, image.MetadataVersion)
	b.feature(image.FeatureGroupVersion, 1)
	for name, pool := range map[string]string{"orders": "", "keys": "store"} {
		b.add(&pb.Record{Kind: &pb.Record_Topic{Topic: &pb.Topic{Name: name, TopicId: topicID(name), Pool: pool}}})
		b.add(&pb.Record{Kind: &pb.Record_Partition{Partition: partition(name, 0)}})
		for key, value := range map[string]string{"app.owner": "a", "segment.bytes": "1000", "flush.ms": "5"} {
			b.config(resource{2, name}, key, value)
		}
	}
	b.add(&pb.Record{Kind: &pb.Record_Acl{Acl: &pb.Acl{ResourceType: 2, ResourceName: "a", PatternType: 3, Principal: "User:a", Host: "10.0.0.0/8", Operation: 3, Permission: 2}}})
	b.add(&pb.Record{Kind: &pb.Record_ReplicaDamage{ReplicaDamage: &pb.ReplicaDamage{TopicId: topicID("orders"), BrokerId: 1, Damaged: []*pb.OffsetRange{{End: 5}}}}})
	b.add(image.Lineage{Number: 1}.Record())
	im, err := b.seal()
	if err != nil {
		t.Fatal(err)
	}
	for level, want := range map[int32]string{
		33: "[recovery! damaged.replicas pools app.owner segment.bytes] [orders] map[flush.ms:5] 33",
		0:  "[recovery! damaged.replicas pools app.owner segment.bytes address.ranges!] [orders] map[flush.ms:5] 25",
		21: "[recovery! damaged.replicas group.version! pools app.owner address.ranges!] [orders] map[flush.ms:5 segment.bytes:1000] 21",
	} {
		var report Report
		out, err := toKafka(im, level, &report)
		var items []string
		for item := range slices.Values(report.Items) {
			items = append(items, item.Name+map[bool]string{true: "!"}[item.Blocking])
		}
		if got := fmt.Sprint(items, topicNames(out), maps.Collect(out.Configs(2, "orders")), out.Feature(image.FeatureKafkaMetadataVersion)); err != nil || got != want {
			t.Errorf("level %d: %v\ngot  %s\nwant %s", level, err, got, want)
		}
	}
}
