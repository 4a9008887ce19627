package console

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/fsm/record"
	"github.com/quorate/quorate/internal/client/clienttest"
	"github.com/quorate/quorate/internal/env"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

const clusterID = "kEvmTNkLQ0uWqJ3bE5p2xA"

// steps is a clock that the test moves.
type steps struct {
	mu  sync.Mutex
	now time.Time
}

func (s *steps) Now() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.now
}

func (s *steps) move(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.now = s.now.Add(d)
}

// cluster is a fake cluster with one controller and three brokers, and the console of broker 1. One server answers the
// requests to all nodes.
type cluster struct {
	t       *testing.T
	server  *clienttest.Controller
	grpc    *metadatapb.Listener
	clock   *steps
	console *Console

	mu     sync.Mutex
	offset int64
	fenced map[int32]time.Time
	topics []*controllerpb.TopicDescription
	log    []*controllerpb.EntryFrame
	reads  int // requests for topics
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{t: t, clock: &steps{now: time.UnixMilli(1700000000000)}, offset: -1}
	c.server = clienttest.Start(t, clienttest.Handlers{
		NodeStatus: c.status, ListBrokers: c.brokers, DescribeTopics: c.describe, ReadLog: c.readLog, ReadHistory: c.readHistory, DescribeReplicas: c.replicas,
		ListReassignments: func(context.Context, *controllerpb.ListReassignmentsRequest) (*controllerpb.ListReassignmentsResponse, error) {
			return &controllerpb.ListReassignmentsResponse{}, nil
		},
	})
	host, text, err := net.SplitHostPort(c.server.Address)
	if err != nil {
		t.Fatal(err)
	}
	port, err := strconv.Atoi(text)
	if err != nil {
		t.Fatal(err)
	}
	c.grpc = &metadatapb.Listener{Name: "GRPC", Host: host, Port: uint32(port)}
	e := env.OS("")
	e.Clock = c.clock
	if c.console, err = New(Config{Env: e, NodeID: 1, Controllers: []string{c.server.Address}, ClusterID: clusterID, Location: time.UTC}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.console.Close() })
	return c
}

func (c *cluster) status(context.Context) (*controllerpb.NodeStatusResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return &controllerpb.NodeStatusResponse{
		ClusterId: clusterID, NodeId: 1001, DirectoryId: make([]byte, 16), State: "leader", MetadataOffset: c.offset, AppliedIndex: 30,
		ActiveController: &controllerpb.ActiveController{NodeId: 1001, Address: c.server.Address, ControllerEpoch: 4},
		Members:          []*controllerpb.QuorumMember{{NodeId: 1001, DirectoryId: make([]byte, 16), Voter: true, GrpcAddress: c.server.Address}},
		DiskSizeBytes:    100 << 30, DiskFreeBytes: 60 << 30,
		Listeners: []*controllerpb.ListenerStatus{{Name: "GRPC"}, {Name: "HTTP", Insecure: true}},
	}, nil
}

func (c *cluster) brokers(context.Context, *controllerpb.ListBrokersRequest) (*controllerpb.ListBrokersResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	resp := &controllerpb.ListBrokersResponse{MetadataOffset: c.offset}
	for id := int32(1); id <= 3; id++ {
		since, fenced := c.fenced[id]
		b := &controllerpb.BrokerDescription{Replicas: 3, Leaders: 1, Registration: &metadatapb.RegisterBroker{
			BrokerId: id, Fenced: fenced, Listeners: []*metadatapb.Listener{{Name: "HTTP", Host: "127.0.0.1", Port: uint32(9394 + id)}, c.grpc},
		}}
		if fenced {
			b.Leaders, b.LastHeartbeatMs, b.Registration.StateSinceMs = 0, c.clock.Now().Sub(since).Milliseconds()+9000, since.UnixMilli()
		}
		resp.Brokers = append(resp.Brokers, b)
	}
	return resp, nil
}

func (c *cluster) describe(_ *controllerpb.DescribeTopicsRequest, s grpc.ServerStreamingServer[controllerpb.DescribeTopicsResponse]) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reads++
	return s.Send(&controllerpb.DescribeTopicsResponse{MetadataOffset: c.offset, Topics: c.topics})
}

func (c *cluster) readLog(r *controllerpb.ReadLogRequest, s grpc.ServerStreamingServer[controllerpb.ReadLogResponse]) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.log {
		if e.GetBaseOffset() >= r.GetFromOffset() {
			if err := s.Send(&controllerpb.ReadLogResponse{Entry: e}); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *cluster) readHistory(r *controllerpb.ReadHistoryRequest, s grpc.ServerStreamingServer[controllerpb.ReadHistoryResponse]) error {
	number := func(n int64) *controllerpb.HistoryValue {
		return &controllerpb.HistoryValue{Kind: &controllerpb.HistoryValue_Number{Number: n}}
	}
	return s.Send(&controllerpb.ReadHistoryResponse{Piece: &controllerpb.ReadHistoryResponse_Event{Event: &controllerpb.PartitionEvent{
		MetadataOffset: 7, TimeMs: 1700000000000, Kind: controllerpb.PartitionEventKind_PARTITION_EVENT_KIND_CHANGED, Text: "broker 1's session ended",
		Changes:       []*controllerpb.FieldChange{{Field: "leader", Old: number(1), New: number(2)}},
		ReplicaStates: []*controllerpb.ReplicaTransition{{BrokerId: 1, States: []string{"Online", "Offline"}, Reason: "is fenced"}},
	}}})
}

func (c *cluster) replicas(_ context.Context, r *brokerpb.DescribeReplicasRequest) (*brokerpb.DescribeReplicasResponse, error) {
	resp := &brokerpb.DescribeReplicasResponse{BrokerId: 1}
	for range r.GetPartitions() {
		resp.Replicas = append(resp.Replicas, &brokerpb.HeldReplica{LogEndOffset: 1200, HighWatermark: 1150, SizeBytes: 5 << 20})
	}
	return resp, nil
}

func partition(i, leader int32, isr []int32, reason string) *controllerpb.PartitionDescription {
	s := &metadatapb.Partition{Partition: i, Replicas: []int32{1, 2, 3}, Isr: isr, TopicId: make([]byte, 16)}
	if leader > 0 {
		s.Leader = proto.Int32(leader)
	}
	return &controllerpb.PartitionDescription{State: s, Reason: reason}
}

// change writes a decision to the metadata log, and replaces the partitions of the topic orders.
func (c *cluster) change(cause string, records []*metadatapb.Record, partitions ...*controllerpb.PartitionDescription) {
	c.t.Helper()
	decision, err := record.EncodeDecision(&metadatapb.Decision{Cause: &metadatapb.Cause{Name: cause, BrokerId: proto.Int32(3)}, Records: records})
	if err != nil {
		c.t.Fatal(err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	header := record.EntryHeader{ClaimIndex: 2, Term: 4, Sequence: 1, BaseOffset: record.MetadataOffset(c.offset + 1), TimeMs: c.clock.Now().UnixMilli()}
	data, _ := record.EncodeEntry(header, [][]byte{decision})
	command, err := record.DecodeCommand(data)
	if err != nil {
		c.t.Fatal(err)
	}
	c.log = append(c.log, &controllerpb.EntryFrame{Entry: command.Entry.Bytes, BaseOffset: c.offset + 1, Records: int32(len(records)), ControllerEpoch: 4})
	c.offset += int64(len(records))
	c.fenced = map[int32]time.Time{}
	for _, r := range records {
		if b := r.GetBrokerRegistrationChange(); b.GetFenced() {
			c.fenced[b.GetBrokerId()] = time.UnixMilli(b.GetStateSinceMs())
		}
	}
	c.topics = []*controllerpb.TopicDescription{{
		Name: "orders", TopicId: make([]byte, 16), Configs: []*controllerpb.ConfigValue{{Name: "min.insync.replicas", Value: "2"}}, Partitions: partitions,
	}}
}

// create is the decision that creates the topic orders with healthy partitions.
func (c *cluster) create() {
	partitions := []*controllerpb.PartitionDescription{partition(0, 1, []int32{1, 2, 3}, ""), partition(1, 2, []int32{2, 3, 1}, ""), partition(2, 3, []int32{3, 1, 2}, "")}
	records := []*metadatapb.Record{{Kind: &metadatapb.Record_Topic{Topic: &metadatapb.Topic{Name: "orders", TopicId: make([]byte, 16)}}}}
	for _, p := range partitions {
		records = append(records, &metadatapb.Record{Kind: &metadatapb.Record_Partition{Partition: p.GetState()}})
	}
	c.change("CreateTopics", records, partitions...)
}

// fence is the decision after the end of broker 3's session. Partition 2 loses its last in-sync replica.
func (c *cluster) fence() {
	c.change("SessionExpired", []*metadatapb.Record{
		changed(0, metadatapb.ChangeReason_CHANGE_REASON_SESSION, nil, 1, 2), changed(1, metadatapb.ChangeReason_CHANGE_REASON_SESSION, nil, 2, 1),
		changed(2, metadatapb.ChangeReason_CHANGE_REASON_SESSION, &metadatapb.LeaderChange{}, 3),
		{Kind: &metadatapb.Record_BrokerRegistrationChange{BrokerRegistrationChange: &metadatapb.BrokerRegistrationChange{
			BrokerId: 3, Fenced: proto.Bool(true), StateSinceMs: c.clock.Now().UnixMilli(), Reason: metadatapb.ChangeReason_CHANGE_REASON_SESSION,
		}}},
	}, partition(0, 1, []int32{1, 2}, "under-replicated"), partition(1, 2, []int32{2, 1}, "under-replicated"), partition(2, 0, []int32{3}, "no leader"))
}

// recover is the decisions after the restart of broker 3.
func (c *cluster) recover() {
	c.change("BrokerHeartbeat", []*metadatapb.Record{
		{Kind: &metadatapb.Record_BrokerRegistrationChange{BrokerRegistrationChange: &metadatapb.BrokerRegistrationChange{
			BrokerId: 3, Fenced: proto.Bool(false), StateSinceMs: c.clock.Now().UnixMilli(), Reason: metadatapb.ChangeReason_CHANGE_REASON_UNFENCE,
		}}},
	})
	c.clock.move(1500 * time.Millisecond)
	caughtUp := metadatapb.ChangeReason_CHANGE_REASON_CAUGHT_UP
	c.change("AlterPartition", []*metadatapb.Record{
		changed(0, caughtUp, nil, 1, 2, 3), changed(1, caughtUp, nil, 2, 1, 3), changed(2, caughtUp, &metadatapb.LeaderChange{Leader: proto.Int32(3)}, 3, 1, 2),
	}, partition(0, 1, []int32{1, 2, 3}, ""), partition(1, 2, []int32{2, 1, 3}, ""), partition(2, 3, []int32{3, 1, 2}, ""))
}

func changed(i int32, reason metadatapb.ChangeReason, leader *metadatapb.LeaderChange, isr ...int32) *metadatapb.Record {
	return &metadatapb.Record{Kind: &metadatapb.Record_PartitionChange{PartitionChange: &metadatapb.PartitionChange{
		TopicId: make([]byte, 16), Partition: i, Leader: leader, Isr: &metadatapb.BrokerIds{Ids: isr}, Reason: reason,
	}}}
}

func (c *cluster) get(path string, headers ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodGet, path, nil)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	c.console.ServeHTTP(w, r)
	return w
}
