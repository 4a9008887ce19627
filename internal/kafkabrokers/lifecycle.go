package kafkabrokers

import (
	"context"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/kraft"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// deletionsMax limits the deleted topics that one heartbeat completes.
const deletionsMax = 10_000

func (s *server) register(ctx context.Context, req *kmsg.BrokerRegistrationRequest) (*kmsg.BrokerRegistrationResponse, error) {
	r, err := registration(s.node.Metadata(), req)
	var registered *controllerpb.RegisterBrokerResponse
	if err == nil {
		registered, err = s.api.RegisterBroker(ctx, r)
	}
	if err != nil {
		return nil, s.explain(ctx, req.BrokerID, err)
	}
	s.takeNotice(req.BrokerID) // it is outdated
	resp := kmsg.NewPtrBrokerRegistrationResponse()
	resp.BrokerEpoch = registered.GetBrokerEpoch()
	return resp, nil
}

// registration translates a request. A broker of Kafka does not compare its logs with the metadata and reports no lost
// replicas, so its request cannot be too old.
func registration(im *image.Image, req *kmsg.BrokerRegistrationRequest) (*controllerpb.RegisterBrokerRequest, error) {
	const invalid = controllerpb.ErrorCode_ERROR_CODE_INVALID_REGISTRATION
	switch {
	case req.IsMigratingZkBroker:
		return nil, controllerpb.Refuse(invalid, "a migration from ZooKeeper is not supported: complete it with Kafka's controllers")
	case len(req.LogDirs) != 1:
		return nil, controllerpb.Refuse(invalid, "the broker has %d log directories, but only one is supported: set one directory in log.dirs", len(req.LogDirs))
	}
	r := &controllerpb.RegisterBrokerRequest{
		ClusterId: req.ClusterID, BrokerId: req.BrokerID, IncarnationId: req.IncarnationID[:], DirectoryId: req.LogDirs[0][:], Rack: req.Rack,
		JudgedOffset: math.MaxInt64, Lineage: int32(im.Lineage().Number),
	}
	// Kafka's rule (KIP-966). Another epoch does not prove that the directory is an old copy: the broker may have stopped
	// before it received its last epoch.
	if old, ok := im.Broker(image.BrokerID(req.BrokerID)); ok && int64(old.Epoch) == req.PreviousBrokerEpoch {
		r.StopKind, r.PreviousBrokerEpoch = metadatapb.StopKind_STOP_KIND_CLEAN, &req.PreviousBrokerEpoch
	}
	for _, l := range req.Listeners {
		if l.SecurityProtocol < 0 || int(l.SecurityProtocol) >= len(kraft.SecurityProtocols) || !image.IsClientListener(l.Name) {
			return nil, controllerpb.Refuse(invalid, "listener %q with security protocol %d is not supported: the protocols are 0 to 3, and the names GRPC, RAFT and HTTP are reserved",
				l.Name, l.SecurityProtocol)
		}
		r.Listeners = append(r.Listeners, &metadatapb.Listener{Name: l.Name, Host: l.Host, Port: uint32(l.Port), SecurityProtocol: kraft.SecurityProtocols[l.SecurityProtocol]})
		r.ProbeListener = req.Listeners[0].Name
	}
	isKafka := false
	for _, f := range req.Features {
		if f.Name == "kraft.version" { // its level is in the control records, and never changes
			continue
		}
		name := image.FeatureFromKafka(f.Name)
		isKafka = isKafka || name == image.FeatureKafkaMetadataVersion && f.MaxSupportedVersion > 0
		r.Features = append(r.Features, &metadatapb.FeatureRange{Name: name, Min: int32(f.MinSupportedVersion), Max: int32(f.MaxSupportedVersion)})
	}
	if !isKafka {
		return nil, controllerpb.Refuse(invalid, "the broker declares no level of metadata.version: run Kafka 4.0 or later")
	}
	return r, nil
}

// checkKind refuses a request in the name of a broker that has registered through gRPC. There, only its own certificate may
// act for it, and not every user with CLUSTER_ACTION.
func (s *server) checkKind(id int32, epoch int64) error {
	if b, ok := s.node.Metadata().Broker(image.BrokerID(id)); ok && int64(b.Epoch) == epoch && !b.IsKafka() {
		return controllerpb.Refuse(controllerpb.ErrorCode_ERROR_CODE_STALE_BROKER_EPOCH, "broker %d with epoch %d is not a broker of Apache Kafka: use the id and epoch of your own registration", id, epoch)
	}
	return nil
}

// heartbeat passes the context of the connection unchanged. When it ends, the controller checks whether the broker has died.
func (s *server) heartbeat(ctx context.Context, req *kmsg.BrokerHeartbeatRequest) (*kmsg.BrokerHeartbeatResponse, error) {
	if err := s.checkKind(req.BrokerID, req.BrokerEpoch); err != nil {
		return nil, err
	}
	r := &controllerpb.BrokerHeartbeatRequest{
		BrokerId: req.BrokerID, BrokerEpoch: req.BrokerEpoch, MetadataOffset: req.CurrentMetadataOffset,
		WantFence: req.WantFence || len(req.OfflineLogDirs) > 0, WantShutDown: req.WantShutdown,
		Lineage: int32(s.node.Metadata().Lineage().Number),
	}
	applied, _ := s.node.Applied(image.MetadataOffset(req.CurrentMetadataOffset), 0)
	if applied != nil {
		r.Chain = uint64(applied.Chain()) // Kafka has no such checksum
	}
	state, err := s.api.BrokerHeartbeat(ctx, r)
	if err != nil {
		return nil, s.explain(ctx, req.BrokerID, err)
	}
	if len(req.CordonedLogDirs) > 0 {
		_ = s.explain(ctx, req.BrokerID, controllerpb.Refuse(controllerpb.ErrorCode_ERROR_CODE_INVALID_CONFIG,
			"cordoned.log.dirs is not supported, and the broker continues to get new replicas: remove the setting"))
	}
	if applied != nil && !req.WantFence {
		s.endDeletions(ctx, req, applied)
	}
	resp := kmsg.NewPtrBrokerHeartbeatResponse()
	resp.IsCaughtUp, resp.IsFenced, resp.ShouldShutdown = state.GetIsCaughtUp(), state.GetIsFenced(), state.GetShouldShutDown()
	return resp, nil
}

// endDeletions reports the deletions that a broker has applied. Kafka's brokers do not acknowledge them, and remove the files later.
func (s *server) endDeletions(ctx context.Context, req *kmsg.BrokerHeartbeatRequest, applied *image.Image) {
	r := &controllerpb.ReportDeletionsRequest{BrokerId: req.BrokerID, BrokerEpoch: req.BrokerEpoch}
	for p := range s.node.Metadata().PendingDeletions() {
		_, waits := p.WaitsFor(image.BrokerID(req.BrokerID))
		if _, seen := applied.PendingDeletion(p.TopicID); waits && seen && len(r.Deleted) < deletionsMax {
			r.Deleted = append(r.Deleted, p.TopicID.Bytes())
		}
	}
	if len(r.Deleted) > 0 {
		_, _ = s.api.ReportDeletions(ctx, r) // the next heartbeat repeats it
	}
}

func (s *server) allocateProducerIDs(ctx context.Context, req *kmsg.AllocateProducerIDsRequest) (*kmsg.AllocateProducerIDsResponse, error) {
	block, err := s.api.AllocateProducerIds(ctx, &controllerpb.AllocateProducerIdsRequest{BrokerId: req.BrokerID, BrokerEpoch: req.BrokerEpoch})
	if err != nil {
		return nil, err
	}
	resp := kmsg.NewPtrAllocateProducerIDsResponse()
	resp.ProducerIDStart, resp.ProducerIDLen = block.GetFirstProducerId(), block.GetCount()
	return resp, nil
}

// assignReplicasToDirs confirms each replica and stores nothing, because a broker has one directory.
func (s *server) assignReplicasToDirs(_ context.Context, req *kmsg.AssignReplicasToDirsRequest) (*kmsg.AssignReplicasToDirsResponse, error) {
	resp := kmsg.NewPtrAssignReplicasToDirsResponse()
	for _, d := range req.Directories {
		directory := kmsg.AssignReplicasToDirsResponseDirectory{ID: d.ID}
		for _, t := range d.Topics {
			topic := kmsg.AssignReplicasToDirsResponseDirectoryTopic{TopicID: t.TopicID}
			for _, p := range t.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.AssignReplicasToDirsResponseDirectoryTopicPartition{Partition: p.Partition})
			}
			directory.Topics = append(directory.Topics, topic)
		}
		resp.Directories = append(resp.Directories, directory)
	}
	return resp, nil
}
