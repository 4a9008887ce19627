package migrate

import (
	"bytes"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/datadir"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
	"github.com/quorate/quorate/internal/kraft"
	pb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum/raftnode"
	"github.com/quorate/quorate/quorum/raftnode/simstorage"
	"github.com/quorate/quorate/quorum/recovery"
)

const (
	clusterID  = "q1Sh-9_ISia_zwGINzRvyQ"
	logPath    = "/data/__cluster_metadata-0/"
	segment0   = logPath + "00000000000000000000.log"
	configPath = "/server.properties"
)

// Values of Kafka's records that Quorate never writes.
const (
	begin, end, abort = "\x01\x17\x00\x00", "\x01\x18\x00\x00", "\x01\x19\x00\x00"
	clearAllELRs      = "\x01\x1c\x00\x01\x00"
	migrating         = "\x01\x15\x00\x01\x00"
	token             = "\x01\x0a\x00\x01\x01\x01" + "123456781234567812345678" + "\x02t\x00"
	removeToken       = "\x01\x1a\x00\x02t\x00"
)

func directoryOf(id int) image.UUID { return image.UUID{0: 1, 15: byte(id)} }
func topicID(name string) []byte    { return []byte(fmt.Sprintf("%16.16s", name)) }

// value returns the value of Kafka's record for a record, or for one of its kinds.
func value(m any) string {
	r := new(pb.Record)
	switch m := m.(type) {
	case *pb.FeatureLevel:
		r.Kind = &pb.Record_FeatureLevel{FeatureLevel: m}
	case *pb.RegisterBroker:
		r.Kind = &pb.Record_RegisterBroker{RegisterBroker: m}
	case *pb.Topic:
		r.Kind = &pb.Record_Topic{Topic: m}
	case *pb.RemoveTopic:
		r.Kind = &pb.Record_RemoveTopic{RemoveTopic: m}
	case *pb.Partition:
		r.Kind = &pb.Record_Partition{Partition: m}
	case *pb.Config:
		r.Kind = &pb.Record_Config{Config: m}
	case *pb.Acl:
		r.Kind = &pb.Record_Acl{Acl: m}
	case *pb.ClientQuota:
		r.Kind = &pb.Record_ClientQuota{ClientQuota: m}
	}
	return string(kraft.AppendRecord(nil, kraft.LevelMax, r))
}

func feature(name string, level int32) string {
	return value(&pb.FeatureLevel{Name: image.FeatureFromKafka(name), Level: level})
}

func config(kind pb.ResourceType, name, key, v string) string {
	return value(&pb.Config{ResourceType: kind, ResourceName: name, Key: key, Value: &v})
}

func partition(topic string, i int32) *pb.Partition {
	return &pb.Partition{TopicId: topicID(topic), Partition: i, Replicas: []int32{1}, Isr: []int32{1}, Leader: new(int32(1)), LeaderEpoch: 5, PartitionEpoch: 7}
}

func topic(name string) []string {
	return []string{value(&pb.Topic{Name: name, TopicId: topicID(name)}), value(partition(name, 0))}
}

// host is a machine with its own disk, and with the directory of one node of Kafka.
type host struct {
	t    *testing.T
	id   int
	disk *faultenv.Disk
	env  *env.Env
	// segment is the content of the first segment of the metadata log, which ends before the offset next.
	segment []byte
	next    int64
}

// newHost returns a host whose log has the voters 1 to voters, broker 1 and the topic orders.
func newHost(t *testing.T, id int, roles string, voters int) *host {
	h := &host{t: t, id: id, disk: faultenv.NewDisk()}
	h.env = &env.Env{FS: h.disk, Clock: env.OS("").Clock, RaftStorage: simstorage.Storage{}}
	listeners := map[string]string{"controller": "CONTROLLER://localhost:909%d", "broker": "INSIDE://localhost:808%d", "broker,controller": "CONTROLLER://localhost:909%d,INSIDE://localhost:808%[1]d"}
	h.write(configPath, fmt.Sprintf("process.roles=%s\nnode.id=%d\nlog.dirs=/data\nlisteners=%s\ncontroller.listener.names=CONTROLLER\n"+
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,INSIDE:PLAINTEXT\ncontroller.quorum.bootstrap.servers=localhost:9091\n", roles, id, fmt.Sprintf(listeners[roles], id)))
	h.write("/data/meta.properties", fmt.Sprintf("#\n#Fri Dec 25\nnode.id=%d\ndirectory.id=%v\nversion=1\ncluster.id=%s\n", id, directoryOf(id), clusterID))
	var list []kraft.Voter
	for id := 1; id <= voters; id++ {
		list = append(list, kraft.Voter{ID: int32(id), Directory: directoryOf(id)})
	}
	h.segment, h.next = kraft.VotersBatch(kraft.Header{Epoch: 1}, list), 1
	h.append(1, feature("metadata.version", 33), value(&pb.RegisterBroker{BrokerId: 1, BrokerEpoch: 2, DirectoryId: directoryOf(1).Bytes(), Fenced: true}))
	h.append(1, topic("orders")...)
	return h
}

func (h *host) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *host) write(path, content string) {
	h.t.Helper()
	h.must(env.MakeDir(h.disk, filepath.Dir(path), 0o700))
	h.must(env.WriteFileAtomic(h.disk, path, []byte(content), 0o600))
}

func (h *host) set(lines ...string) {
	h.write(configPath, h.files("/")[configPath]+strings.Join(lines, "\n")+"\n")
}

func batch(offset int64, epoch int32, values ...string) []byte {
	var records []recordbatch.Record
	for i, v := range values {
		records = append(records, recordbatch.Record{Offset: offset + int64(i), Value: []byte(v)})
	}
	b, _ := recordbatch.Build(recordbatch.Header{LeaderEpoch: epoch, ProducerID: recordbatch.NoProducerID}, records)
	return b
}

// append appends one batch to the metadata log.
func (h *host) append(epoch int32, values ...string) {
	h.segment = append(h.segment, batch(h.next, epoch, values...)...)
	h.next += int64(len(values))
	h.write(segment0, string(h.segment))
}

// snapshot writes a snapshot of Kafka that ends before an offset, and returns its path and content.
func (h *host) snapshot(end int64, values ...string) (path, content string) {
	var records []*pb.Record
	for _, v := range values {
		r, err := kraft.Decode([]byte(v))
		h.must(err)
		records = append(records, r.Ours)
	}
	var file bytes.Buffer
	h.must(kraft.WriteSnapshot(&file, kraft.Header{Epoch: 1}, 33, []kraft.Voter{{ID: 1, Directory: directoryOf(1)}}, slices.Values(records)))
	path = logPath + kraft.SnapshotName(end, 1)
	h.write(path, file.String())
	return path, file.String()
}

// files returns the content of all files below a directory.
func (h *host) files(dir string) map[string]string {
	all := map[string]string{}
	entries, _ := h.disk.ReadDir(dir)
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		content, _ := env.ReadFile(h.disk, path)
		if all[path] = string(content); entry.IsDir() {
			maps.Copy(all, h.files(path))
		}
	}
	return all
}

type mover func(*env.Env, Options) (*Report, error)

func (h *host) run(move mover, o Options) (*Report, error) {
	o.Sources.File = configPath
	return move(h.env, o)
}

func (h *host) mustRun(move mover, o Options) *Report {
	h.t.Helper()
	r, err := h.run(move, o)
	h.must(err)
	return r
}

// mustRefuse checks that the error contains the texts, and that no file has changed.
func (h *host) mustRefuse(move mover, o Options, texts ...string) *Report {
	h.t.Helper()
	before := h.files("/")
	r, err := h.run(move, o)
	for _, text := range texts {
		if err == nil || !strings.Contains(err.Error(), text) {
			h.t.Errorf("got the error %v, want %q", err, text)
		}
	}
	if after := h.files("/"); !maps.Equal(before, after) {
		h.t.Errorf("the files have changed to %v", slices.Sorted(maps.Keys(after)))
	}
	return r
}

// saveAll runs the first round on the controllers, and copies their files to all hosts.
func saveAll(move mover, o Options, controllers []*host, others ...*host) {
	o.Save = "/move"
	for _, from := range controllers {
		path := from.mustRun(move, o).File
		for _, to := range slices.Concat(controllers, others) {
			to.write(path, from.files("/move")[path])
		}
	}
}

// quorate returns what Quorate's controller would start with.
func (h *host) quorate() (recovery.Source, *image.Image) {
	h.t.Helper()
	id, err := datadir.Identify(h.disk, "/data", "")
	h.must(err)
	s, at, err := recovery.Read(h.env, recovery.Directory{Path: "/data", Raft: "/data/raft", ID: raftnode.ServerID{NodeID: int32(h.id), DirectoryID: id.DirectoryID.String()}}, clusterID)
	h.must(err)
	return s, at.Image
}

func topicNames(im *image.Image) (names []string) {
	for t := range im.Topics() {
		names = append(names, t.Name())
	}
	return names
}

func noProgress(string, int64, int64) {}
