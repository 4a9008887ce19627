package forward

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/broker/kafka"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security/certs"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// controllerStatusMax limits how long DescribeQuorum waits for the status of one controller. Without an answer, the
// controller's offset is reported as unknown.
const controllerStatusMax = time.Second

// DescribeQuorum returns the members of the quorum and the brokers, each with its metadata offset. The members and the
// offsets of the brokers come from the active controller. Every other controller is asked for its own offset.
func (ad *Admin) DescribeQuorum(ctx context.Context) (kafka.Quorum, error) {
	status, err := ad.Reader.NodeStatus(ctx, &controllerpb.NodeStatusRequest{})
	if err != nil {
		return kafka.Quorum{}, err
	}
	brokers, err := ad.Reader.ListBrokers(ctx, &controllerpb.ListBrokersRequest{Options: &controllerpb.ReadOptions{Local: true}})
	if err != nil {
		return kafka.Quorum{}, err
	}
	nowMs := ad.Now().UnixMilli()
	members := status.GetMembers()
	replicas := make([]kafka.QuorumReplica, len(members))
	var g errgroup.Group
	for i, m := range members {
		replicas[i] = quorumReplica(m.GetNodeId(), m.GetDirectoryId())
		if m.GetNodeId() == status.GetNodeId() {
			replicas[i].MetadataOffset, replicas[i].LastAnswerMs = image.MetadataOffset(status.GetMetadataOffset()), nowMs
			continue
		}
		g.Go(func() error {
			if offset, ok := ad.controllerOffset(ctx, m.GetGrpcAddress()); ok {
				replicas[i].MetadataOffset, replicas[i].LastAnswerMs = offset, nowMs
			}
			return nil
		})
	}
	_ = g.Wait()
	q := kafka.Quorum{
		Leader: image.BrokerID(status.GetNodeId()), ControllerEpoch: image.ControllerEpoch(status.GetActiveController().GetControllerEpoch()),
		MetadataOffset: image.MetadataOffset(status.GetMetadataOffset()),
	}
	for i, m := range members {
		if m.GetVoter() {
			q.Voters = append(q.Voters, replicas[i])
		} else {
			q.Observers = append(q.Observers, replicas[i])
		}
	}
	for _, b := range brokers.GetBrokers() {
		r := quorumReplica(b.GetRegistration().GetBrokerId(), b.GetRegistration().GetDirectoryId())
		if b.GetLastHeartbeatMs() >= 0 {
			r.MetadataOffset, r.LastAnswerMs = image.MetadataOffset(b.GetMetadataOffset()), nowMs-b.GetLastHeartbeatMs()
		}
		q.Observers = append(q.Observers, r)
	}
	return q, nil
}

func quorumReplica(id int32, directory []byte) kafka.QuorumReplica {
	r := kafka.QuorumReplica{ID: image.BrokerID(id), MetadataOffset: image.NoOffset, LastAnswerMs: -1}
	if d, err := image.UUIDFrom(directory); err == nil {
		r.DirectoryID = d
	}
	return r
}

// controllerOffset requests the metadata offset of one controller. It returns false if the controller does not answer.
func (ad *Admin) controllerOffset(ctx context.Context, address string) (image.MetadataOffset, bool) {
	if address == "" {
		return image.NoOffset, false
	}
	conn, err := ad.Connect(certs.AnyController, address)
	if err != nil {
		return image.NoOffset, false
	}
	ctx, cancel := context.WithTimeout(ctx, controllerStatusMax)
	defer cancel()
	status, err := controllerpb.NewReaderApiClient(conn).NodeStatus(ctx, &controllerpb.NodeStatusRequest{})
	return image.MetadataOffset(status.GetMetadataOffset()), err == nil
}
