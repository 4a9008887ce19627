package kafkabrokers_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/kafka"
	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/kafkabrokers"
	"github.com/quorate/quorate/internal/kraft"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum"
	"github.com/quorate/quorate/quorum/quorumtest"
)

// rig is a quorum in virtual time that admits Kafka's brokers.
type rig struct {
	*quorumtest.Cluster
	t        *testing.T
	operator controllerpb.OperatorApiClient
	apis     map[*quorum.Node][]kafka.API

	mu  sync.Mutex
	log bytes.Buffer
}

func run(t *testing.T, controllers int, level int32, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, apis: map[*quorum.Node][]kafka.API{}}
		r.Cluster = quorumtest.Start(t, quorumtest.Options{
			Controllers: controllers, Logger: slog.New(slog.NewTextHandler(io.MultiWriter(r, t.Output()), nil)),
			Configure: func(c *quorum.Config) { c.Defaults.KafkaMetadataVersion = level },
		})
		r.operator = controllerpb.NewOperatorApiClient(r.Client)
		r.await("all controllers have registered", func(im *image.Image) bool { return len(slices.Collect(im.Controllers())) == controllers })
		test(r)
	})
}

func (r *rig) Write(line []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.log.Write(line)
}

func (r *rig) hasLogged(text string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Contains(r.log.String(), text)
}

func (r *rig) active() *quorumtest.Member {
	return r.Active(r.t, slices.DeleteFunc(slices.Clone(r.Members), (*quorumtest.Member).Running)...)
}

func (r *rig) image() *image.Image { return r.active().Node.Metadata() }

func (r *rig) await(what string, holds func(*image.Image) bool) {
	r.t.Helper()
	quorumtest.Eventually(r.t, what, func() error {
		if im := r.image(); !holds(im) {
			return fmt.Errorf("the image is\n%v", im)
		}
		return nil
	})
}

// send passes a request to a controller in its newest version. Both messages are encoded and decoded.
func send[R kmsg.Response](ctx context.Context, r *rig, m *quorumtest.Member, req kmsg.Request) (R, error) {
	r.t.Helper()
	if r.apis[m.Node] == nil {
		r.apis[m.Node] = kafkabrokers.APIs(m.Node, kafkabrokers.Config{ClusterID: quorumtest.ClusterID, NodeID: m.Config.NodeID, Clock: m.Clock, Logger: m.Config.Logger})
	}
	api := r.apis[m.Node][slices.IndexFunc(r.apis[m.Node], func(a kafka.API) bool { return int16(a.Key) == req.Key() })]
	received := kmsg.RequestForKey(req.Key())
	req.SetVersion(api.Max)
	received.SetVersion(api.Max)
	r.check(received.ReadFrom(req.AppendTo(nil)))
	decoded := req.ResponseKind()
	resp, err := api.Serve(ctx, received)
	if err == nil {
		resp.SetVersion(api.Max)
		r.check(decoded.ReadFrom(resp.AppendTo(nil)))
	}
	return decoded.(R), err
}

func (r *rig) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// broker acts like a broker of Kafka. It fails the test where Kafka's Raft client would end the process.
type broker struct {
	*rig
	id           int32
	registration *kmsg.BrokerRegistrationRequest
	epoch        int64
	// connection is the context of its heartbeats.
	connection context.Context
	disconnect context.CancelFunc

	leader, leaderEpoch, lastEpoch int32
	end                            int64
	metadata                       *image.Image
	voters                         []kraft.Voter
	snapshots                      int
	// refusal is the text of the last refused Fetch.
	refusal string
}

// newBroker returns a broker without metadata. Each value of start gives another incarnation.
func (r *rig) newBroker(id int32, start byte) *broker {
	b := &broker{rig: r, id: id, leader: -1, metadata: image.Empty(), registration: kmsg.NewPtrBrokerRegistrationRequest()}
	b.connection, b.disconnect = context.WithCancel(r.t.Context())
	q := b.registration
	q.BrokerID, q.ClusterID, q.IncarnationID, q.LogDirs = id, quorumtest.ClusterID, [16]byte{1, byte(id), start}, [][16]byte{{2, byte(id)}}
	q.Listeners = []kmsg.BrokerRegistrationRequestListener{{Name: "CLIENT", Host: fmt.Sprint("b", id), Port: 9092, SecurityProtocol: 3}}
	q.Features = []kmsg.BrokerRegistrationRequestFeature{{Name: "metadata.version", MinSupportedVersion: 7, MaxSupportedVersion: 33}}
	for name, highest := range map[string]int16{
		"eligible.leader.replicas.version": 1, "group.version": 1, "transaction.version": 2, "share.version": 2, "streams.version": 1, "kraft.version": 1,
	} {
		q.Features = append(q.Features, kmsg.BrokerRegistrationRequestFeature{Name: name, MaxSupportedVersion: highest})
	}
	return b
}

// start registers a broker and sends heartbeats until it is unfenced.
func (r *rig) start(id int32) *broker {
	r.t.Helper()
	return r.newBroker(id, 0).start()
}

func (b *broker) start() *broker {
	b.t.Helper()
	b.check(b.register())
	if b.catchUp(); b.heartbeat(false).IsFenced {
		b.t.Fatalf("broker %d has caught up and is still fenced", b.id)
	}
	return b
}

func (b *broker) register() error {
	resp, err := send[*kmsg.BrokerRegistrationResponse](b.connection, b.rig, b.active(), b.registration)
	b.epoch = resp.BrokerEpoch
	return err
}

func (b *broker) heartbeat(wantShutdown bool) *kmsg.BrokerHeartbeatResponse {
	b.t.Helper()
	resp, err := send[*kmsg.BrokerHeartbeatResponse](b.connection, b.rig, b.active(), &kmsg.BrokerHeartbeatRequest{
		BrokerID: b.id, BrokerEpoch: b.epoch, CurrentMetadataOffset: b.end - 1, WantShutdown: wantShutdown,
	})
	b.check(err)
	return resp
}

// catchUp fetches from the active controller until the broker has all records. It then compares the metadata.
func (b *broker) catchUp() {
	b.t.Helper()
	for range 100 {
		if m := b.active(); b.end == int64(m.Node.Metadata().Offset())+1 {
			if got, want := summary(b.metadata), summary(m.Node.Metadata()); got != want {
				b.t.Fatalf("broker %d has\n%s\nwant\n%s", b.id, got, want)
			}
			return
		} else if b.fetch(m); b.refusal != "" {
			b.t.Fatal(b.refusal)
		}
	}
	b.t.Fatalf("broker %d stays at offset %d", b.id, b.end)
}

// summary returns what Kafka's brokers must know of an image.
func summary(im *image.Image) string {
	var s strings.Builder
	for name, level := range im.Features() {
		if name, ok := image.FeatureToKafka(name); ok {
			fmt.Fprintln(&s, name, level)
		}
	}
	for b := range im.DefaultPool().Brokers() {
		fmt.Fprintln(&s, b.ID, b.Epoch, b.Fenced, b.InControlledShutdown)
	}
	for t := range im.DefaultPool().Topics() {
		retention, _ := im.EffectiveConfig(t.Name(), "retention.ms")
		for i, p := range t.Partitions() {
			p.OriginalReplicas = nil
			fmt.Fprintln(&s, t.Name(), t.ID(), retention, i, p)
		}
	}
	return s.String()
}

func (b *broker) fetchRequest() *kmsg.FetchRequest {
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	req.ClusterID, req.ReplicaState.ID, req.MaxWaitMillis, req.MaxBytes = &b.registration.ClusterID, b.id, 500, 1<<20
	p.CurrentLeaderEpoch, p.FetchOffset, p.LastFetchedEpoch = b.leaderEpoch, b.end, b.lastEpoch
	req.Topics = []kmsg.FetchRequestTopic{{TopicID: [16]byte{15: 1}, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return req
}

// fetch sends one Fetch and applies the response. It returns the batches.
func (b *broker) fetch(m *quorumtest.Member) []byte {
	b.t.Helper()
	resp, err := send[*kmsg.FetchResponse](b.t.Context(), b.rig, m, b.fetchRequest())
	b.check(err)
	switch b.refusal = ""; resp.ErrorCode {
	case 0:
	case kerr.InvalidRequest.Code:
		b.t.Fatal("INVALID_REQUEST ends a broker")
	case kerr.BrokerNotAvailable.Code:
		return nil
	default:
		b.refusal = kerr.TypedErrorForCode(resp.ErrorCode).Message + ": " + *resp.Brokers[0].Rack
		return nil
	}
	p := resp.Topics[0].Partitions[0]
	if l := p.CurrentLeader; l.LeaderEpoch < b.leaderEpoch || l.LeaderEpoch == b.leaderEpoch && l.LeaderID != b.leader || resp.Brokers[0].NodeID != l.LeaderID {
		b.t.Fatalf("the leader is %+v at %+v after %d in epoch %d", l, resp.Brokers, b.leader, b.leaderEpoch)
	}
	b.leader, b.leaderEpoch = p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch
	switch id := p.SnapshotID; {
	case p.ErrorCode != 0:
	case id.EndOffset > b.end && id.Epoch >= b.lastEpoch:
		b.voters, b.end, b.snapshots = nil, 0, b.snapshots+1
		b.apply(image.Load(), b.readSnapshot(m, id))
		b.end, b.lastEpoch = id.EndOffset, id.Epoch
	case id.EndOffset != -1 || p.DivergingEpoch.Epoch != -1:
		b.t.Fatalf("a broker at offset %d must not truncate its log: %+v", b.end, p)
	default:
		if b.apply(b.metadata.Fork(), p.RecordBatches); p.HighWatermark < b.end && (p.HighWatermark != -1 || len(p.RecordBatches) > 0) {
			b.t.Fatalf("the high watermark %d is below the end %d", p.HighWatermark, b.end)
		}
	}
	return p.RecordBatches
}

func (b *broker) fetchSnapshot(m *quorumtest.Member, id kmsg.FetchResponseTopicPartitionSnapshotID, position int) kmsg.FetchSnapshotResponseTopicPartition {
	p := kmsg.FetchSnapshotRequestTopicPartition{CurrentLeaderEpoch: b.leaderEpoch, Position: int64(position)}
	p.SnapshotID.EndOffset, p.SnapshotID.Epoch = id.EndOffset, id.Epoch
	resp, err := send[*kmsg.FetchSnapshotResponse](b.t.Context(), b.rig, m, &kmsg.FetchSnapshotRequest{
		ReplicaID: b.id, MaxBytes: 300, Topics: []kmsg.FetchSnapshotRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.FetchSnapshotRequestTopicPartition{p}}},
	})
	b.check(err)
	return resp.Topics[0].Partitions[0]
}

func (b *broker) readSnapshot(m *quorumtest.Member, id kmsg.FetchResponseTopicPartitionSnapshotID) (data []byte) {
	for {
		part := b.fetchSnapshot(m, id, len(data))
		b.check(kerr.ErrorForCode(part.ErrorCode))
		if data = append(data, part.Bytes...); int64(len(data)) == part.Size {
			return data
		}
	}
}

// apply replays batches that must continue at b.end.
func (b *broker) apply(d *image.Delta, batches []byte) {
	b.t.Helper()
	for batch, err := range recordbatch.All(batches) {
		b.check(err)
		if b.check(batch.CheckCRC()); batch.BaseOffset() != b.end || batch.LeaderEpoch() < b.lastEpoch || batch.Size() > 8<<20 {
			b.t.Fatalf("a batch of %d bytes at offset %d, epoch %d follows offset %d, epoch %d", batch.Size(), batch.BaseOffset(), batch.LeaderEpoch(), b.end, b.lastEpoch)
		}
		records := recordbatch.NewReader(batch)
		for ; records.Next(); b.end++ {
			if batch.IsControl() {
				b.control(records.Record)
				continue
			}
			r, err := kraft.Decode(records.Record.Value)
			if b.check(err); r.Ours != nil {
				b.check(d.Replay(image.MetadataOffset(b.end), r.Ours))
			}
		}
		b.check(records.Err())
		b.lastEpoch = batch.LeaderEpoch()
	}
	b.metadata = d.Seal(image.MetadataOffset(b.end-1), 0)
}

// control applies a control record. Kafka accepts voters only if at most one is added and at most one is removed.
func (b *broker) control(r recordbatch.Record) {
	c, err := kraft.DecodeControl(r.Key, r.Value)
	if b.check(err); c.Type != kraft.ControlVoters {
		return
	}
	missing := func(from, in []kraft.Voter) int {
		return len(slices.DeleteFunc(slices.Clone(from), func(v kraft.Voter) bool {
			return slices.ContainsFunc(in, func(w kraft.Voter) bool { return v.ID == w.ID && v.Directory == w.Directory })
		}))
	}
	if len(c.Voters) == 0 || b.voters != nil && max(missing(b.voters, c.Voters), missing(c.Voters, b.voters)) > 1 {
		b.t.Fatalf("the voters %v follow %v", c.Voters, b.voters)
	}
	b.voters = c.Voters
}

// addresses returns where the broker finds the voters under a listener name.
func (b *broker) addresses(listener string) string {
	var list []string
	for _, v := range b.voters {
		list = append(list, fmt.Sprint(v.ID, "@", image.ListenerAddress(v.Endpoints, listener)))
	}
	return strings.Join(list, ",")
}

// create creates a topic and returns the error of its result.
func (r *rig) create(t *controllerpb.CreatableTopic, configs ...string) string {
	r.t.Helper()
	for _, c := range configs {
		key, value, _ := strings.Cut(c, "=")
		t.Configs = append(t.Configs, &controllerpb.ConfigEntry{Name: key, Value: &value})
	}
	resp, err := r.operator.CreateTopics(r.t.Context(), &controllerpb.CreateTopicsRequest{Topics: []*controllerpb.CreatableTopic{t}})
	r.check(err)
	return resp.GetTopics()[0].GetError().GetMessage()
}

func (r *rig) delete(name string) {
	_, err := r.operator.DeleteTopics(r.t.Context(), &controllerpb.DeleteTopicsRequest{Topics: []*controllerpb.DeletableTopic{{Name: &name}}})
	r.check(err)
}

// contains fails the test unless the text of a value contains want. An empty want requires an empty text or nil.
func (r *rig) contains(got any, want string) {
	r.t.Helper()
	if text := fmt.Sprint(got); !strings.Contains(text, want) || want == "" && text != "" && got != nil {
		r.t.Errorf("got %q, want %q", text, want)
	}
}
