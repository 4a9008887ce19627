package console

import (
	"context"
	"maps"
	"time"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Times for reading the state of the cluster.
const (
	// refreshMin is the minimum time between two reads.
	refreshMin = time.Second
	// nodesMin is the minimum time between two reads of the brokers' disks and listeners.
	nodesMin = 10 * time.Second
	// readTimeout limits one read. A page with old facts is better than none.
	readTimeout = 3 * time.Second
	// topicsPause is the time between two reads of all topics, as a multiple of the time that a read takes. So a large
	// cluster whose metadata changes all the time costs little. topicsPauseMax limits the pause.
	topicsPause    = 50
	topicsPauseMax = 5 * time.Second
	// outagesMax limits the outages of brokers that the console remembers.
	outagesMax = 1000
)

// facts is the state of the cluster at one moment. It is not changed after it was read, so that requests can share it.
type facts struct {
	at time.Time
	// status is nil if no controller has answered. problem is then the reason.
	status  *inspect.Status
	problem string
	// topics is the newest known metadata of all topics. lineage is the lineage of its offset.
	// They are read again after nextTopics.
	topics     inspect.Topics
	nextTopics time.Time
	lineage    int32
	maps       *topicMaps
	nodes      []*controllerpb.NodeStatusResponse
	failing    []*brokerpb.DescribeReplicasResponse
	nodesAt    time.Time
	// heartbeats contains the time of each broker's last heartbeat. If a broker is fenced, outages keeps this time. The
	// metadata log does not contain it.
	heartbeats map[int32]time.Time
	outages    map[outage]time.Time
}

// outage identifies the time since when a broker is fenced.
type outage struct {
	broker  int32
	sinceMs int64
}

// current returns the state of the cluster. If the last one is older than refreshMin, current reads a new one. Other
// requests wait for it and share it.
func (c *Console) current(ctx context.Context) *facts {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := c.cfg.Env.Now(); c.facts.at.IsZero() || now.Sub(c.facts.at) >= refreshMin {
		// The other requests need the result also if this one is cancelled.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), readTimeout)
		defer cancel()
		c.facts = c.read(ctx, *c.facts)
	}
	return c.facts
}

// read returns a copy of f with new facts. It requests the topics only if the metadata has changed.
func (c *Console) read(ctx context.Context, f facts) *facts {
	f.at = c.cfg.Env.Now()
	answers := c.client.Statuses(ctx)
	quorum, ok := inspect.NewQuorum(answers)
	if !ok {
		f.status, f.problem = nil, "no controller answers"
		return &f
	}
	reader := inspect.At(c.client, quorum.Newest().Address)
	brokers, moving, err := inspect.ReadBrokers(ctx, reader)
	if changed := f.topics.Offset != quorum.Offset || f.lineage != quorum.Lineage; err == nil && (f.maps == nil || changed && !f.at.Before(f.nextTopics)) {
		err = c.readTopics(ctx, &f, reader, quorum.Lineage, brokers)
	}
	if err != nil {
		f.status, f.problem = nil, "the controllers do not return the metadata: "+err.Error()
		return &f
	}
	if f.nodes == nil || f.at.Sub(f.nodesAt) >= nodesMin {
		f.nodes, f.nodesAt = inspect.ReadNodes(ctx, c.client, answers, brokers), f.at
		f.failing = inspect.ReadFailing(ctx, c.client, brokers)
	}
	f.observe(brokers)
	f.status, f.problem = inspect.NewStatus(quorum, brokers, f.topics.Topics, moving, f.nodes), ""
	f.status.AddFailing(f.failing)
	return &f
}

// readTopics reads all topics and draws their maps.
func (c *Console) readTopics(ctx context.Context, f *facts, read inspect.Reader, lineage int32, brokers []*controllerpb.BrokerDescription) error {
	begin := c.cfg.Env.Now()
	topics, err := inspect.ReadTopics(ctx, read, &controllerpb.DescribeTopicsRequest{})
	if err != nil {
		return err
	}
	f.topics, f.lineage, f.maps = topics, lineage, newMaps(topics.Topics, brokers)
	now := c.cfg.Env.Now()
	f.nextTopics = now.Add(min(topicsPause*now.Sub(begin), topicsPauseMax))
	return nil
}

// observe updates the times of the last heartbeats.
func (f *facts) observe(brokers []*controllerpb.BrokerDescription) {
	heartbeats, outages := maps.Clone(f.heartbeats), maps.Clone(f.outages)
	if heartbeats == nil || len(outages) > outagesMax {
		heartbeats, outages = map[int32]time.Time{}, map[outage]time.Time{}
	}
	for _, b := range brokers {
		r := b.GetRegistration()
		if age := b.GetLastHeartbeatMs(); !r.GetFenced() && age >= 0 {
			heartbeats[r.GetBrokerId()] = f.at.Add(-time.Duration(age) * time.Millisecond)
		} else if last, ok := heartbeats[r.GetBrokerId()]; ok && r.GetFenced() {
			outages[outage{r.GetBrokerId(), r.GetStateSinceMs()}] = last
			delete(heartbeats, r.GetBrokerId())
		}
	}
	f.heartbeats, f.outages = heartbeats, outages
}
