package migrate

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/node"
	pb "github.com/quorate/quorate/proto/metadata/v1"
)

func TestKafkasRulesOfReplay(t *testing.T) {
	h := newHost(t, 1, "controller", 1)
	withELR := partition("late", 1)
	withELR.Elr = []int32{2}
	acl := value(&pb.Acl{ResourceType: 2, ResourceName: "a", PatternType: 3, Principal: "User:a", Host: "*", Operation: 3, Permission: 3})
	h.append(1, slices.Concat([]string{begin}, topic("aborted"), []string{abort, begin}, topic("ended"))...)
	h.append(2, end, token, removeToken, acl, acl[:3]+"another identity"+acl[19:], config(2, "orders", "preallocate", "true"), value(&pb.RemoveTopic{TopicId: topicID("orders")}))
	h.append(2, topic("late")[0], value(withELR), value(partition("late", 0)), clearAllELRs, config(4, "", "log.retention.ms", " 5"))
	h.append(3, slices.Concat([]string{begin}, topic("open"))...)
	h.set("min.insync.replicas=2")
	h.mustRun(Import, Options{})

	s, im := h.quorate()
	late, _ := im.TopicByName("late")
	var partitions []string
	for _, p := range late.Partitions() {
		partitions = append(partitions, p.String())
	}
	b, _ := im.Broker(1)
	got := fmt.Sprintln(topicNames(im), partitions, im.ACLs().Len(), maps.Collect(im.Configs(4, "")), slices.Collect(im.PendingDeletions()), b.Epoch, b.DirectoryID == directoryOf(1), s.Term, im.Offset())
	if want := fmt.Sprintln("[ended late] [replicas=[1] leader=1 isr=[1] le=5 pe=7 replicas=[1] leader=1 isr=[1] le=5 pe=8] 1 map[min.insync.replicas:2 retention.ms:5] [] 2 true 4", h.next-1); got != want {
		t.Errorf("got  %swant %s", got, want)
	}
}

func TestTheNewestSnapshotReplacesTheRecordsBeforeIt(t *testing.T) {
	h := newHost(t, 1, "controller", 1)
	h.snapshot(0, topic("bootstrap")...)
	if got := topicNames(h.mustRun(Import, Options{DryRun: true}).Metadata.Image); !slices.Equal(got, []string{"orders"}) {
		t.Errorf("with the snapshot of the format: %v", got)
	}
	h.snapshot(h.next, topic("snapshot")...)
	h.append(1, topic("after")...)
	for range 2 {
		if got := topicNames(h.mustRun(Import, Options{DryRun: true}).Metadata.Image); !slices.Equal(got, []string{"after", "snapshot"}) {
			t.Errorf("got %v", got)
		}
		h.must(h.disk.RemoveAll(segment0))
		h.write(logPath+"00000000000000000005.log", string(batch(5, 1, topic("after")...)))
	}
}

func TestABadMetadataLogIsRefusedWithItsFile(t *testing.T) {
	for want, harm := range map[string]func(h *host) (file string){
		"checksum":                 func(h *host) string { h.disk.Flip(segment0, int64(len(h.segment)-3)); return segment0 },
		"damaged or incomplete":    func(h *host) string { h.write(segment0, string(h.segment[:len(h.segment)-3])); return segment0 },
		"within the header":        func(h *host) string { h.write(segment0, string(h.segment)+"abc"); return segment0 },
		"offset 5 is next":         func(h *host) string { h.next++; h.append(1, token); return segment0 },
		"leader epoch 0 follows 1": func(h *host) string { h.append(0, token); return segment0 },
		"unknown type 77":          func(h *host) string { h.append(1, "\x01\x4d\x00\x00"); return segment0 },
		"do not match":             func(h *host) string { h.append(1, end); return segment0 },
		"is unknown":               func(h *host) string { h.append(1, value(partition("none", 0))); return segment0 },
		"has no partition 1":       func(h *host) string { h.append(1, value(partition("orders", 2))); return "/data/__cluster_metadata-0" },
		"before the snapshot":      func(h *host) string { h.snapshot(9); return segment0 },
		"ends at 5":                func(h *host) string { h.write(logPath+"00000000000000000009.log", ""); return "09.log" },
		"09.log is missing":        func(h *host) string { h.write(logPath+"00000000000000000009.index", ""); return "09.index" },
		"has reached 9":            func(h *host) string { h.write(logPath+"00000000000000000009.snapshot", ""); return segment0 },
		"has reached 8":            func(h *host) string { h.write(logPath+"leader-epoch-checkpoint", "0\n2\n1 0\n2 8\n"); return segment0 },
		"later epoch 1":            func(h *host) string { h.write(logPath+"quorum-state", `{"leaderEpoch":0}`); return "quorum-state" },
		"--without 1":              func(h *host) string { h.must(h.disk.RemoveAll(logPath)); return "/data/__cluster_metadata-0" },
		"ends at 0": func(h *host) string {
			h.must(h.disk.Rename(segment0, logPath+"00000000000000000003.log"))
			return "03.log"
		},
		"the footer": func(h *host) string {
			path, content := h.snapshot(5)
			h.write(path, content[:len(content)-75])
			return path
		},
		"still runs": func(h *host) string {
			_, err := h.disk.Lock("/data/.lock")
			h.must(err)
			return "/data/.lock"
		},
	} {
		h := newHost(t, 1, "controller", 1)
		file := harm(h)
		h.mustRefuse(Import, Options{}, want, file)
	}
}

func groupRecords(key string, values ...[]byte) string {
	var records []recordbatch.Record
	for i, v := range values {
		records = append(records, recordbatch.Record{Offset: int64(i), Key: []byte(key), Value: v})
	}
	b, _ := recordbatch.Build(recordbatch.Header{}, records)
	return string(b)
}

func TestEachItemStopsTheImportUntilItIsDiscarded(t *testing.T) {
	const offsets = "/data/__consumer_offsets-0/00000000000000000000.log"
	reassigning := partition("orders", 1)
	reassigning.AddingReplicas = []int32{1}
	twoDirectories := value(&pb.RegisterBroker{BrokerId: 2})
	twoDirectories = twoDirectories[:len(twoDirectories)-18] + "\x21\x03" + strings.Repeat("d", 32)
	records := func(values ...string) func(*host) { return func(h *host) { h.append(1, values...) } }
	file := func(path, content string) func(*host) { return func(h *host) { h.write(path, content) } }
	line := func(text string) func(*host) { return func(h *host) { h.set(text) } }
	for _, c := range []struct {
		name     string
		blocking bool
		add      func(*host)
	}{
		{"preallocate", false, records(config(2, "orders", "preallocate", "true"), config(2, "orders", "segment.jitter.ms", "0"))},
		{"max.decompressed.message.bytes", false, records(config(2, "orders", "max.decompressed.message.bytes", "9"))},
		{"cleanup.policy", false, records(config(2, "orders", "cleanup.policy", ""))},
		{"log.retention.ms", false, records(config(4, "1", "log.retention.ms", "9"))},
		{"num.io.threads", false, records(config(4, "", "num.io.threads", "9"))},
		{"ssl.keystore.password", false, records(config(4, "1", "ssl.keystore.password", "hunter2"))},
		{"share.isolation.level", false, records(config(32, "g", "share.isolation.level", "read_committed"))},
		{"interval.ms", false, records(config(16, "m", "interval.ms", "1000"))},
		{"future.version", false, records(feature("future.version", 1), feature("share.version", 2))},
		{"delegation.tokens", false, records(token)},
		{"token.acls", false, records(value(&pb.Acl{ResourceType: 6, ResourceName: "t", PatternType: 3, Principal: "User:a", Host: "*", Operation: 8, Permission: 3}))},
		{"connection_creation_rate", false, records(value(&pb.ClientQuota{Entity: []*pb.QuotaEntityPart{{Type: "ip"}}, Key: "connection_creation_rate", Value: new(0.0)}))},
		{"share.groups", false, records(topic(shareStateTopic)...)},
		{"share.groups", false, file(offsets, groupRecords("\x00\x0b\x00\x01g", []byte{0}))},
		{"streams.groups", false, file(offsets, groupRecords("\x00\x11\x00\x01g", []byte{0})+groupRecords("\x00\x0b\x00\x01h", []byte{0}, nil))},
		{"unknown.logs", false, file("/data/other-0/partition.metadata", "version: 0\ntopic_id: "+clusterID)},
		{"ssl.keystore.type", false, line("ssl.keystore.type=JKS")},
		{"sasl.jaas.config", false, line("sasl.jaas.config=hunter2")},
		{"remote.storage.enable", true, records(config(2, "orders", "remote.storage.enable", "true"))},
		{"metadata.version", true, records(feature("metadata.version", 20))},
		{"transaction.version", true, records(feature("transaction.version", 3))},
		{"zookeeper.migration", true, records(migrating)},
		{"reassignments", true, records(value(reassigning))},
		{"log.dirs", true, records(twoDirectories)},
		{"log.dirs", true, file("/data/orders-0."+strings.Repeat("a", 32)+"-future/x", "")},
		{"message.format", true, file("/data/orders-0/00000000000000000000.log", "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x16crc!\x01 and more")},
		{"configuration", true, line("listeners=CONTROLLER://10.0.0.1:9093,INSIDE://localhost:9092")},
	} {
		h := newHost(t, 1, "broker,controller", 1)
		c.add(h)
		h.mustRefuse(Import, Options{Discard: []string{"another"}}, c.name)
		r := h.mustRefuse(Import, Options{DryRun: true}, c.name)
		if r == nil || len(r.Items) != 1 || r.Items[0].Name != c.name || r.Items[0].Blocking != c.blocking || strings.Contains(r.Items[0].Why, "hunter2") {
			t.Fatalf("%s: the report is %+v", c.name, r)
		}
		if c.blocking {
			h.mustRefuse(Import, Options{Discard: []string{c.name}}, c.name)
			continue
		}
		h.mustRun(Import, Options{Discard: []string{c.name}})
		_, im := h.quorate()
		for r := range im.Records() {
			if r.GetConfig().GetKey() == c.name || r.GetAcl() != nil || r.GetClientQuota() != nil {
				t.Errorf("%s: the image has %v", c.name, r)
			}
		}
	}
}

func TestSeveralLogDirectoriesAreRefused(t *testing.T) {
	h := newHost(t, 1, "broker", 1)
	h.set("log.dirs=/data,/more")
	h.mustRefuse(Import, Options{}, "2 directories", configPath)
}

func TestKafkasBrokersKeepTheirSettingsAndTheirDirectory(t *testing.T) {
	c, b := newHost(t, 1, "controller", 1), newHost(t, 2, "broker", 1)
	c.append(1, config(4, "2", "log.retention.ms", "9"), config(4, "", "num.io.threads", "9"))
	c.mustRun(Import, Options{KafkaBrokers: true})
	_, im := c.quorate()
	if got := fmt.Sprint(maps.Collect(im.Configs(4, "2")), maps.Collect(im.Configs(4, ""))); got != "map[retention.ms:9] map[min.insync.replicas:1 num.io.threads:9]" {
		t.Errorf("got %s", got)
	}
	b.set("ssl.keystore.type=JKS")
	b.mustRun(Import, Options{KafkaBrokers: true})
	if starts := b.starts(); starts != "kafka" || len(b.files(logPath)) != 0 {
		t.Errorf("%q starts, with %v", starts, b.files(logPath))
	}
	newHost(t, 1, "broker,controller", 1).mustRefuse(Import, Options{KafkaBrokers: true}, "the id of a controller")
}

func TestAllControllersStartFromTheMostAdvancedLog(t *testing.T) {
	hosts := []*host{newHost(t, 1, "controller", 3), newHost(t, 2, "controller", 3), newHost(t, 3, "controller", 3)}
	hosts[0].append(1, slices.Concat(topic("never"), topic("committed"))...) // the longest log, of an old leader
	hosts[1].append(2, topic("new")...)
	hosts[2].write(logPath+"quorum-state", `{"leaderEpoch":9}`)
	hosts[0].mustRefuse(Import, Options{}, "3 voters", "controller-2.import", "--save")
	saveAll(Import, Options{}, hosts)
	var first string
	for _, h := range hosts {
		h.mustRun(Import, Options{From: "/move"})
		s, im := h.quorate()
		got := fmt.Sprint(s.Term, s.LastIndex, s.Configuration, im.Chain())
		if h.id == 1 {
			first = got
		}
		if v := s.Configuration.Servers; got != first || s.Term != 10 || len(v) != 3 || v[2].Address != "localhost:9193" || !slices.Equal(topicNames(im), []string{"new", "orders"}) {
			t.Errorf("controller %d starts with %s and %v, controller 1 with %s", h.id, got, topicNames(im), first)
		}
	}
}

func TestTheFilesMustBeCompleteAndCurrent(t *testing.T) {
	hosts := []*host{newHost(t, 1, "controller", 3), newHost(t, 2, "controller", 3), newHost(t, 3, "broker,controller", 3)}
	h, lost, broker, from := hosts[0], hosts[2], newHost(t, 4, "broker", 3), Options{From: "/move"}
	saveAll(Import, Options{}, hosts[:2], lost, broker)
	h.mustRefuse(Import, from, "controller-3.import is missing")
	h.mustRefuse(Import, Options{From: "/move", Without: []int32{2, 3}}, "1 of 3 voters")
	from.Without = []int32{3}

	const path = "/move/controller-1.import"
	good := h.files("/move")[path]
	for _, at := range []int{30, len(good) - 30} {
		h.disk.Flip(path, int64(at))
		h.mustRefuse(Import, from, path+" is damaged")
		h.write(path, good)
	}
	hosts[1].append(1, token)
	hosts[1].mustRefuse(Import, from, "controller-2.import is outdated")
	broker.append(1, token)
	broker.set("min.insync.replicas=2")
	broker.mustRefuse(Import, from, "--discard newer.metadata --discard min.insync.replicas")

	h.mustRun(Import, from)
	if s, _ := h.quorate(); len(s.Configuration.Servers) != 2 {
		t.Errorf("the voters are %v", s.Configuration)
	}
	lost.write(segment0, "damaged")
	if r := lost.mustRun(Import, from); r.Identity.RaftBegun || lost.starts() != "quorate" || len(lost.files("/data/raft")) > 0 {
		t.Errorf("the omitted controller cannot be added later: %+v", r)
	}
}

func TestStaticVotersKeepTheirFile(t *testing.T) {
	h := newHost(t, 1, "broker,controller", 1)
	h.write(segment0, string(batch(0, 1, feature("metadata.version", 21))))
	h.write(logPath+"quorum-state", `{"leaderEpoch":1,"currentVoters":[{"voterId":1},{"voterId":2}]}`)
	h.set("controller.quorum.bootstrap.servers=", "controller.quorum.voters=1@localhost:9091")
	h.mustRefuse(Import, Options{}, "2 voters")
	h.must(h.disk.Remove(logPath + "quorum-state"))
	h.mustRun(Import, Options{})
	if c, _, err := node.Load(h.disk, node.Sources{File: configPath}); err != nil || !slices.Equal(c.BootstrapServers, []string{"localhost:9091"}) {
		t.Errorf("the configuration after the import: %+v, %v", c, err)
	}
	if _, _, err := node.Load(h.disk, node.Sources{File: configPath, Set: []string{"log.dirs=/new"}}); err == nil {
		t.Error("a new node has accepted static voters")
	}
	h.mustRun(Export, Options{})
	if log, err := readKafkaLog(h.disk, logPath, noProgress); err != nil || log.voters != nil || log.features[image.FeatureKafkaMetadataVersion] != 21 {
		t.Errorf("the exported log: %+v, %v", log, err)
	}
}

// Kafka leaves empty checkpoints, and gives stray logs a random id that the broker would take for an old time.
func TestTheBrokerStartsWithTheLeftoversOfKafka(t *testing.T) {
	h := newHost(t, 1, "broker", 1)
	h.write("/data/old-0.00000000000a4a5b8c7d000000000000-stray/00000000000000000000.log", "records")
	h.write("/data/recovery-point-offset-checkpoint", "")
	h.mustRun(Import, Options{})
	cfg := log.DefaultConfig("/data")
	cfg.StrayDelay = time.Hour
	m, err := log.NewManager(h.env, slog.New(slog.DiscardHandler), cfg)
	h.must(err)
	_, err = m.Start(image.UUID{1})
	h.must(err)
	if dirs, err := m.Scan(); err != nil || len(dirs) != 1 || len(m.RemoveRenamed(t.Context())) != 0 {
		t.Errorf("the broker has found %v, %v", dirs, err)
	}
}

// The files are those of a killed node of Kafka 3.9, with a snapshot and records after it.
func TestADirectoryThatKafkaWrote(t *testing.T) {
	l, err := readKafkaLog(env.OS("").FS, "testdata/kafka-3.9", noProgress)
	if err != nil {
		t.Fatal(err)
	}
	report := new(Report)
	im, err := (&translation{builder: builder{delta: image.Load(), offset: 100}, from: l.kafkaState, report: report, minISR: "1", secret: []byte{1}}).image()
	if err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprint(l.end, l.epoch, len(l.staticVoters), len(report.Items), im.NextProducerID(), (&Metadata{Image: im}).Counts())
	if want := "101 1 1 0 1000 [{brokers 1} {topics 6} {partitions 9} {settings 13} {users 1} {acls 1} {quotas 1}]"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
