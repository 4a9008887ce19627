package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
)

// ActiveProducer is the state of an idempotent or transactional producer in a partition. Unknown values are -1.
type ActiveProducer struct {
	ID               int64
	Epoch            int16
	LastSequence     int32
	LastMs           int64
	CoordinatorEpoch int32
	// TransactionStart is the first offset of the producer's open transaction, or -1.
	TransactionStart int64
}

// describeProducers returns the producers of each requested partition (KIP-664). With their open transactions, an
// operator can find a transaction that stops consumers. Errors for a partition: UNKNOWN_TOPIC_OR_PARTITION,
// NOT_LEADER_OR_FOLLOWER if this broker does not lead the partition, and KAFKA_STORAGE_ERROR. A repeated partition is
// answered once, so that a small request cannot cause a very large response.
func (s *Server) describeProducers(r *request) {
	req := r.body.(*kmsg.DescribeProducersRequest)
	r.replyBy(func() kmsg.Response {
		im := s.backend.Metadata.Image()
		resp := response[*kmsg.DescribeProducersResponse](r)
		resp.Topics = make([]kmsg.DescribeProducersResponseTopic, 0, len(req.Topics))
		seen := map[image.PartitionID]bool{}
		for _, t := range req.Topics {
			topic, terr := findTopic(im, false, t.Topic, image.TopicID{})
			out := kmsg.NewDescribeProducersResponseTopic()
			out.Topic = t.Topic
			out.Partitions = make([]kmsg.DescribeProducersResponseTopicPartition, 0, len(t.Partitions))
			for _, index := range t.Partitions {
				part := kmsg.NewDescribeProducersResponseTopicPartition()
				part.Partition, part.ActiveProducers = index, []kmsg.DescribeProducersResponseTopicPartitionActiveProducer{}
				err := terr
				if err == nil {
					id := image.PartitionID{Topic: topic.ID(), Partition: index}
					if seen[id] {
						continue
					}
					seen[id] = true
					err = s.addProducers(&part, topic)
				}
				part.ErrorCode, part.ErrorMessage = codeOf(err), messageOf(err)
				out.Partitions = append(out.Partitions, part)
			}
			resp.Topics = append(resp.Topics, out)
		}
		return resp
	})
}

func (s *Server) addProducers(out *kmsg.DescribeProducersResponseTopicPartition, t image.Topic) error {
	partition, err := s.findPartition(t, out.Partition)
	if err != nil {
		return err
	}
	producers, err := partition.Producers()
	for _, p := range producers {
		a := kmsg.NewDescribeProducersResponseTopicPartitionActiveProducer()
		a.ProducerID, a.ProducerEpoch, a.LastSequence, a.LastTimestamp = p.ID, int32(p.Epoch), p.LastSequence, p.LastMs
		a.CoordinatorEpoch, a.CurrentTxnStartOffset = p.CoordinatorEpoch, p.TransactionStart
		out.ActiveProducers = append(out.ActiveProducers, a)
	}
	return err
}
