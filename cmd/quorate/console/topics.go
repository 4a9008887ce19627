package console

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Limits of lists of partitions. The page says how many it omits.
const (
	unhealthyMax  = 100 // with the filter for problems
	unhealthyFew  = 10  // without it, so that the map stays visible
	partitionsMax = 200
)

type topicsData struct {
	Name       string // the filter for names
	Unhealthy  bool   // whether only topics with problems are shown
	Total      int    // number of all topics
	Partitions int    // number of partitions of the shown topics
	Topics     []topicTile
	Bad        []partitionRow // partitions that are not healthy
	BadTotal   int
	Legend     []replicaState
}

type topicTile struct {
	Name       string
	URL        string
	Partitions int
	Map        topicMap
	Pool       string
}

type partitionRow struct {
	Name, URL string
	Partition int32
	Leader    string
	Replicas  string
	ISR       string
	State     badge
}

func (c *Console) topics(q *query) (string, any, error) {
	f := q.facts
	if f.maps == nil {
		return "", nil, fmt.Errorf("no metadata was read yet: %s", f.problem)
	}
	filter := q.URL.Query()
	d := topicsData{Name: filter.Get("name"), Unhealthy: filter.Get("unhealthy") != "", Total: len(f.topics.Topics), Legend: replicaStates}
	limit := unhealthyFew
	if d.Unhealthy {
		limit = unhealthyMax
	}
	for _, t := range f.topics.Topics {
		m := f.maps.topics[t.GetName()]
		if !strings.Contains(t.GetName(), d.Name) || d.Unhealthy && m.Unhealthy == 0 {
			continue
		}
		d.Partitions += len(t.GetPartitions())
		d.Topics = append(d.Topics, topicTile{t.GetName(), topicURL(t.GetName()), len(t.GetPartitions()), m, t.GetPool()})
		if d.BadTotal += m.Unhealthy; m.Unhealthy == 0 {
			continue
		}
		for _, p := range t.GetPartitions() {
			if p.GetReason() != "" && len(d.Bad) < limit {
				d.Bad = append(d.Bad, rowOf(t.GetName(), p))
			}
		}
	}
	return "Topics", d, nil
}

func topicURL(name string) string { return "/topics/" + url.PathEscape(name) }

func rowOf(topic string, p *controllerpb.PartitionDescription) partitionRow {
	s := p.GetState()
	row := partitionRow{
		Name: topic + "-" + strconv.Itoa(int(s.GetPartition())), URL: topicURL(topic) + "/" + strconv.Itoa(int(s.GetPartition())), Partition: s.GetPartition(),
		Leader: "none", Replicas: inspect.IDs(s.GetReplicas()), ISR: inspect.IDs(s.GetIsr()), State: badge{"ok", "healthy"},
	}
	if s.Leader != nil {
		row.Leader = strconv.Itoa(int(s.GetLeader()))
	}
	if p.GetReason() != "" {
		row.State = badge{"warn", p.GetReason()}
		if s.Leader == nil {
			row.State.Level = "bad"
		}
	}
	return row
}

type topicData struct {
	Name       string
	ID         string
	Pool       string
	Partitions int
	Map        topicMap
	Configs    []*controllerpb.ConfigValue
	Legend     []replicaState
	Rows       []partitionRow
	// Previous and Next are links to other parts of the list of partitions.
	Previous, Next string
}

func (c *Console) topic(q *query) (string, any, error) {
	f := q.facts
	name := q.PathValue("topic")
	t := f.find(name)
	if t == nil {
		return "", nil, errNotFound(fmt.Sprintf("There is no topic with the name %q.", name))
	}
	d := topicData{Name: name, Pool: t.GetPool(), Partitions: len(t.GetPartitions()), Map: f.maps.topics[name], Configs: t.GetConfigs(), Legend: replicaStates}
	from, _ := strconv.Atoi(q.URL.Query().Get("from")) // an invalid number means the beginning
	from = min(max(from, 0), len(t.GetPartitions()))
	end := min(from+partitionsMax, len(t.GetPartitions()))
	for _, p := range t.GetPartitions()[from:end] {
		d.Rows = append(d.Rows, rowOf(name, p))
	}
	if from > 0 {
		d.Previous = fmt.Sprintf("%s?from=%d", topicURL(name), max(from-partitionsMax, 0))
	}
	if end < len(t.GetPartitions()) {
		d.Next = fmt.Sprintf("%s?from=%d", topicURL(name), end)
	}
	return "Topic " + name, d, nil
}

// find returns a topic, or nil if it does not exist.
func (f *facts) find(name string) *controllerpb.TopicDescription {
	for _, t := range f.topics.Topics {
		if t.GetName() == name {
			return t
		}
	}
	return nil
}
