package inspect

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/client"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// diskFreeMin is a fraction of the disk size. If less space is free, the disk is a problem.
const diskFreeMin = 0.1

// Limits for requests to several brokers.
const (
	// BrokerTimeout is the time limit for a request to a single broker.
	BrokerTimeout = 5 * time.Second
	// BrokersAtOnceMax is the maximum number of brokers that are asked at the same time.
	BrokersAtOnceMax = 8
)

// Status is the answer to the question whether a cluster is healthy.
type Status struct {
	Quorum     Quorum
	Brokers    []*controllerpb.BrokerDescription
	Partitions PartitionCounts
	Disks      []Disk
	// Lost contains the partitions that have lost acknowledged records.
	Lost []LostPartition
	// Insecure is not part of Attention, because the operator has accepted these listeners with insecure.listeners.
	Insecure  []Exposure
	Attention []Problem
}

// PartitionCounts counts the partitions in each state. A partition can be both under-replicated and moving (being
// reassigned).
type PartitionCounts struct {
	Total, Leaderless, UnderReplicated, Moving int
}

// Disk is the size and the free space, in bytes, of the file system with a node's data directory.
type Disk struct {
	Node       int32
	Size, Free int64
}

// Problem is a problem that an operator should solve.
type Problem struct {
	Problem string
	Command string // a command that shows more about the problem, or solves it
}

// ReadStatus reads the status of a cluster from the controllers in answers, and from the brokers. If no controller is
// active, it reads the metadata of a controller with the newest one.
func ReadStatus(ctx context.Context, c *client.Client, quorum Quorum, answers []client.Answer) (*Status, error) {
	read := Current(c)
	if quorum.Active < 0 {
		read = At(c, quorum.Newest().Address)
	}
	brokers, moving, err := ReadBrokers(ctx, read)
	if err != nil {
		return nil, err
	}
	unhealthy, err := ReadTopics(ctx, read, &controllerpb.DescribeTopicsRequest{Unhealthy: true})
	if err != nil {
		return nil, err
	}
	var failing []*brokerpb.DescribeReplicasResponse
	var wg sync.WaitGroup
	wg.Go(func() { failing = ReadFailing(ctx, c, brokers) }) // a silent broker delays both reads only once
	s := NewStatus(quorum, brokers, unhealthy.Topics, moving, ReadNodes(ctx, c, answers, brokers))
	wg.Wait()
	s.AddFailing(failing)
	return s, nil
}

// ReadBrokers returns the registered brokers and the number of partitions that are being reassigned.
func ReadBrokers(ctx context.Context, read Reader) (brokers []*controllerpb.BrokerDescription, moving int, err error) {
	err = read(ctx, func(ctx context.Context, reader controllerpb.ReaderApiClient, o *controllerpb.ReadOptions) error {
		listed, err := reader.ListBrokers(ctx, &controllerpb.ListBrokersRequest{Options: o})
		if err != nil {
			return err
		}
		moves, err := reader.ListReassignments(ctx, &controllerpb.ListReassignmentsRequest{Options: o})
		brokers, moving = listed.GetBrokers(), len(moves.GetReassignments())
		return err
	})
	return brokers, moving, err
}

// NewStatus combines facts into a status and finds the problems. topics must contain every partition that is not
// healthy.
func NewStatus(quorum Quorum, brokers []*controllerpb.BrokerDescription, topics []*controllerpb.TopicDescription, moving int, nodes []*controllerpb.NodeStatusResponse) *Status {
	s := &Status{Quorum: quorum, Brokers: brokers, Partitions: countPartitions(brokers, topics, moving)}
	for _, n := range nodes {
		s.Disks = append(s.Disks, Disk{n.GetNodeId(), n.GetDiskSizeBytes(), n.GetDiskFreeBytes()})
		if names := InsecureListeners(n.GetListeners()); len(names) > 0 {
			s.Insecure = append(s.Insecure, Exposure{n.GetNodeId(), names})
		}
	}
	s.Disks = slices.DeleteFunc(s.Disks, func(d Disk) bool { return s.isDown(d.Node) }) // the caller may cache nodes
	s.findProblems()
	s.findWaiting(topics)
	s.findLosses(topics)
	s.findDamage(topics)
	for _, n := range nodes {
		if !s.isDown(n.GetNodeId()) {
			s.Attention = append(s.Attention, coordinatorProblems(n)...)
		}
	}
	return s
}

// countPartitions counts all partitions. The total is the number of partitions that the brokers lead, plus the number
// of partitions without a leader. topics must contain every partition without a leader.
func countPartitions(brokers []*controllerpb.BrokerDescription, topics []*controllerpb.TopicDescription, moving int) PartitionCounts {
	n := PartitionCounts{Moving: moving}
	for _, b := range brokers {
		n.Total += int(b.GetLeaders())
	}
	for _, t := range topics {
		for _, p := range t.GetPartitions() {
			if s := p.GetState(); s.Leader == nil {
				n.Total++
				n.Leaderless++
			} else if isUnderReplicated(s) {
				n.UnderReplicated++
			}
		}
	}
	return n
}

// isUnderReplicated reports whether a replica is not in the ISR, although it is not being added.
func isUnderReplicated(p *metadatapb.Partition) bool {
	return slices.ContainsFunc(p.GetReplicas(), func(id int32) bool {
		return !slices.Contains(p.GetIsr(), id) && !slices.Contains(p.GetAddingReplicas(), id)
	})
}

// ReadNodes returns the status of all nodes that answer, sorted by node id. The status of the controllers is
// already in answers, so ReadNodes sends requests only to the brokers. A node with both roles appears once.
func ReadNodes(ctx context.Context, c *client.Client, answers []client.Answer, brokers []*controllerpb.BrokerDescription) []*controllerpb.NodeStatusResponse {
	found := make([]*controllerpb.NodeStatusResponse, 0, len(answers)+len(brokers))
	for _, s := range answers {
		if s.Err == nil {
			found = append(found, s.Status)
		}
	}
	var mu sync.Mutex
	var wg sync.WaitGroup
	places := make(chan struct{}, BrokersAtOnceMax)
	ctx, cancel := context.WithTimeout(ctx, BrokerTimeout)
	defer cancel()
	for _, b := range brokers {
		address := NodeAddress(b.GetRegistration())
		if address == "" || b.GetRegistration().GetFenced() {
			continue
		}
		cc, err := c.Conn(address)
		if err != nil {
			continue
		}
		wg.Go(func() {
			places <- struct{}{}
			defer func() { <-places }()
			s, err := controllerpb.NewReaderApiClient(cc).NodeStatus(ctx, &controllerpb.NodeStatusRequest{})
			if err != nil || s.GetNodeId() != b.GetRegistration().GetBrokerId() {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			found = append(found, s)
		})
	}
	wg.Wait()
	slices.SortFunc(found, func(x, y *controllerpb.NodeStatusResponse) int { return cmp.Compare(x.GetNodeId(), y.GetNodeId()) })
	return slices.CompactFunc(found, func(x, y *controllerpb.NodeStatusResponse) bool { return x.GetNodeId() == y.GetNodeId() })
}

// findProblems sets the list of problems that need attention, the most serious first.
func (s *Status) findProblems() {
	need := func(command, format string, args ...any) {
		s.Attention = append(s.Attention, Problem{fmt.Sprintf(format, args...), command})
	}
	if s.Quorum.Active < 0 {
		need("quorate quorum status", "no controller is active: no topic can be changed and no leader elected")
	}
	for _, alarm := range s.Quorum.Alarms() {
		need("quorate quorum status -o wide", "%s", alarm)
	}
	for _, problem := range s.Quorum.Problems {
		need("quorate quorum status", "%s", problem)
	}
	for _, n := range s.Quorum.Nodes {
		switch {
		case n.Reason != "":
			need("quorate quorum status", "controller %d is %s", n.ID, n.State)
		case n.Member && !n.Answers():
			need("quorate quorum status", "controller %d does not answer", n.ID)
		}
	}
	if s.Quorum.Unconfirmed {
		need("quorate quorum recover --confirm", "the metadata was recovered offline and is not confirmed: no data is deleted until then")
	}
	if p := s.Partitions; p.Leaderless > 0 {
		need("quorate topic describe --unhealthy", "partitions without a leader: %d", p.Leaderless)
	}
	if fenced := s.Fenced(); len(fenced) == 1 {
		need("quorate broker list", "broker %d is fenced", fenced[0])
	} else if len(fenced) > 1 {
		need("quorate broker list", "brokers %s are fenced", IDs(fenced))
	}
	if p := s.Partitions; p.UnderReplicated > 0 {
		need("quorate topic describe --unhealthy", "under-replicated partitions: %d", p.UnderReplicated)
	}
	for _, d := range s.Disks {
		switch {
		case d.Size == 0 || float64(d.Free) >= diskFreeMin*float64(d.Size):
		case s.isBroker(d.Node):
			need("quorate config describe --broker "+strconv.Itoa(int(d.Node)), "broker %d has %s of disk space left: add space, or shorten the retention of topics", d.Node, Size(d.Free))
		default: // a controller stores no records of topics
			need("quorate quorum status", "controller %d has %s of disk space left: add space, or restart it with a lower metadata.history.retention.bytes", d.Node, Size(d.Free))
		}
	}
}

// isBroker reports whether a node is a broker of the default pool. A node with both roles is also a broker.
func (s *Status) isBroker(id int32) bool {
	return slices.ContainsFunc(s.Brokers, func(b *controllerpb.BrokerDescription) bool {
		return b.GetRegistration().GetBrokerId() == id && b.GetRegistration().GetPool() == ""
	})
}

// Fenced returns the ids of the fenced brokers.
func (s *Status) Fenced() []int32 {
	out := []int32{}
	for _, b := range s.Brokers {
		if r := b.GetRegistration(); r.GetFenced() {
			out = append(out, r.GetBrokerId())
		}
	}
	return out
}

// isDown reports whether a node is a controller that does not answer, or a fenced broker without that role.
func (s *Status) isDown(id int32) bool {
	for _, n := range s.Quorum.Nodes {
		if n.ID == id {
			return !n.Answers()
		}
	}
	return slices.Contains(s.Fenced(), id)
}

// Fullest returns the disk with the smallest fraction of free space. ok is false if no disk size is known.
func (s *Status) Fullest() (fullest Disk, ok bool) {
	share := math.Inf(1)
	for _, d := range s.Disks {
		if d.Size > 0 && float64(d.Free)/float64(d.Size) < share {
			fullest, share = d, float64(d.Free)/float64(d.Size)
		}
	}
	return fullest, !math.IsInf(share, 1)
}

// Voters returns the number of voters and the number of voters that answer. lag is the number of metadata records that
// the slowest answering voter is behind.
func (s *Status) Voters() (all, answering int, lag int64) {
	for _, n := range s.Quorum.Nodes {
		if !n.Voter {
			continue
		}
		all++
		if n.Answers() {
			answering++
			lag = max(lag, s.Quorum.Offset-n.Offset)
		}
	}
	return all, answering, lag
}
