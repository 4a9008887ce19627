package kafkabrokers

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// alterPartitionsMax is the controller's limit for the partitions of one request. Kafka's brokers have none.
const alterPartitionsMax = 10_000

// alterPartition commits ISR changes (KIP-497, KIP-903). If a later part of a split request fails, the broker sends all parts
// again. It then gets INVALID_UPDATE_VERSION for the committed ones, and waits for the metadata log.
func (s *server) alterPartition(ctx context.Context, req *kmsg.AlterPartitionRequest) (*kmsg.AlterPartitionResponse, error) {
	if err := s.checkKind(req.BrokerID, req.BrokerEpoch); err != nil {
		return nil, err
	}
	resp := kmsg.NewPtrAlterPartitionResponse()
	for _, part := range alterRequests(req, alterPartitionsMax) {
		results, err := s.api.AlterPartition(ctx, part)
		if err != nil {
			return nil, err
		}
		for _, t := range results.GetTopics() {
			topic := kmsg.AlterPartitionResponseTopic{TopidID: uuid(t.GetTopicId())}
			for _, p := range t.GetPartitions() {
				topic.Partitions = append(topic.Partitions, kmsg.AlterPartitionResponseTopicPartition{
					Partition: p.GetPartition(), ErrorCode: int16(p.GetError().GetCode()), LeaderID: p.GetLeader(), ISR: p.GetIsr(),
					LeaderEpoch: p.GetLeaderEpoch(), PartitionEpoch: p.GetPartitionEpoch(), LeaderRecoveryState: int8(max(p.GetLeaderRecoveryState()-1, 0)),
				})
			}
			resp.Topics = append(resp.Topics, topic)
		}
	}
	return resp, nil
}

// alterRequests translates a request to one or more requests with at most limit partitions each.
func alterRequests(req *kmsg.AlterPartitionRequest, limit int) []*controllerpb.AlterPartitionRequest {
	parts := []*controllerpb.AlterPartitionRequest{{BrokerId: req.BrokerID, BrokerEpoch: req.BrokerEpoch}}
	count := 0
	for _, t := range req.Topics {
		var topic *controllerpb.AlterPartitionTopic
		for _, p := range t.Partitions {
			if count++; count > limit {
				parts, topic, count = append(parts, &controllerpb.AlterPartitionRequest{BrokerId: req.BrokerID, BrokerEpoch: req.BrokerEpoch}), nil, 1
			}
			if last := parts[len(parts)-1]; topic == nil {
				topic = &controllerpb.AlterPartitionTopic{TopicId: t.TopicID[:]}
				last.Topics = append(last.Topics, topic)
			}
			topic.Partitions = append(topic.Partitions, alterItem(p))
		}
	}
	return parts
}

func alterItem(p kmsg.AlterPartitionRequestTopicPartition) *controllerpb.AlterPartitionItem {
	item := &controllerpb.AlterPartitionItem{
		Partition: p.Partition, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
		LeaderRecoveryState: metadatapb.LeaderRecoveryState(p.LeaderRecoveryState) + 1,
	}
	for _, m := range p.NewEpochISR {
		member := &controllerpb.IsrMember{BrokerId: m.BrokerID}
		if m.BrokerEpoch != -1 { // the member has not fetched in this leader epoch
			member.BrokerEpoch = &m.BrokerEpoch
		}
		item.Isr = append(item.Isr, member)
	}
	return item
}
