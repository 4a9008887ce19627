package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
)

// LogDir is the directory that contains the partition logs.
type LogDir interface {
	// Path returns the name of the directory.
	Path() string
	// Space returns the size and the free space of the directory's file system, in bytes.
	Space() (size, free int64, err error)
}

// describeLogDirs returns the log directory and the replicas in it (KIP-113, KIP-827). A null list in the request means
// all replicas. The response omits replicas that are not hosted here, and replicas whose log is offline. If the size of
// the file system cannot be read, the directory has the error KAFKA_STORAGE_ERROR.
func (s *Server) describeLogDirs(r *request) {
	req := r.body.(*kmsg.DescribeLogDirsRequest)
	r.replyBy(func() kmsg.Response { return s.buildLogDirs(r, req) })
}

func (s *Server) buildLogDirs(r *request, req *kmsg.DescribeLogDirsRequest) *kmsg.DescribeLogDirsResponse {
	resp := response[*kmsg.DescribeLogDirsResponse](r)
	dir := kmsg.NewDescribeLogDirsResponseDir()
	dir.Dir, dir.Topics = s.backend.LogDir.Path(), []kmsg.DescribeLogDirsResponseDirTopic{}
	size, free, err := s.backend.LogDir.Space()
	if err != nil {
		dir.ErrorCode = kerr.KafkaStorageError.Code
	} else {
		dir.TotalBytes, dir.UsableBytes = size, free
		s.addReplicas(&dir, req)
	}
	resp.Dirs = append(resp.Dirs, dir)
	return resp
}

// addReplicas adds the requested replicas to the response, in the order of the metadata image.
func (s *Server) addReplicas(dir *kmsg.DescribeLogDirsResponseDir, req *kmsg.DescribeLogDirsRequest) {
	im := s.backend.Metadata.Image()
	asked := make(map[image.PartitionID]bool)
	for _, t := range req.Topics {
		topic, ok := im.DefaultPool().TopicByName(t.Topic)
		if !ok {
			continue
		}
		for _, p := range t.Partitions {
			asked[image.PartitionID{Topic: topic.ID(), Partition: p}] = true
		}
	}
	at := make(map[image.TopicID]int) // where a topic is in the answer
	for id := range im.PartitionsOn(s.backend.Metadata.BrokerID()) {
		topic, ok := im.TopicByID(id.Topic)
		if !ok || req.Topics != nil && !asked[id] {
			continue
		}
		replica, err := s.backend.Partitions.Lookup(id)
		if err != nil {
			continue
		}
		i, ok := at[id.Topic]
		if !ok {
			i = len(dir.Topics)
			at[id.Topic] = i
			t := kmsg.NewDescribeLogDirsResponseDirTopic()
			t.Topic = topic.Name()
			dir.Topics = append(dir.Topics, t)
		}
		p := kmsg.NewDescribeLogDirsResponseDirTopicPartition()
		p.Partition = id.Partition
		p.Size, p.OffsetLag = replica.Size()
		dir.Topics[i].Partitions = append(dir.Topics[i].Partitions, p)
	}
}
