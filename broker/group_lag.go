package broker

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/broker/coordinator/group"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/forward"
	"github.com/quorate/quorate/internal/security/certs"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
)

const (
	// lagSeriesMax limits how many series with the lag of a group a broker exports.
	lagSeriesMax = 1000
	// lagAskMax limits how long a scrape waits for the leaders of partitions that this broker does not host.
	lagAskMax = time.Second
	// describeMax is the maximum number of partitions in a DescribeReplicas request.
	describeMax = 1000
)

// groupLag exports the lag of the groups that this broker coordinates, by group and topic. It computes the lag when the
// metrics are read.
type groupLag struct {
	b            *Broker
	lag, omitted *prometheus.Desc
}

func newGroupLag(b *Broker) *groupLag {
	return &groupLag{
		b: b,
		lag: prometheus.NewDesc("quorate_broker_group_lag",
			"Records between the committed offsets of a group and the ends of the topic's partitions, for the groups that this broker coordinates.",
			[]string{"group", "topic"}, nil),
		omitted: prometheus.NewDesc("quorate_broker_group_lag_omitted",
			"Pairs of group and topic without a series, because the broker exports only those with the largest lag.", nil, nil),
	}
}

// Describe implements [prometheus.Collector].
func (l *groupLag) Describe(ch chan<- *prometheus.Desc) { ch <- l.lag; ch <- l.omitted }

// Collect implements [prometheus.Collector].
func (l *groupLag) Collect(ch chan<- prometheus.Metric) {
	all := l.lags()
	kept := largestLags(all, lagSeriesMax)
	for _, t := range kept {
		ch <- prometheus.MustNewConstMetric(l.lag, prometheus.GaugeValue, float64(t.lag), labelOf(t.group), labelOf(t.topic))
	}
	ch <- prometheus.MustNewConstMetric(l.omitted, prometheus.GaugeValue, float64(len(all)-len(kept)))
}

// labelOf returns a name as the value of a label, which must be UTF-8. Each other byte becomes \xNN. So does a backslash
// before an x, because two names with the same label would be an error too.
func labelOf(name string) string {
	if utf8.ValidString(name) && !strings.Contains(name, `\x`) {
		return name
	}
	var label []byte
	for len(name) > 0 {
		r, n := utf8.DecodeRuneInString(name)
		if r == utf8.RuneError && n == 1 || strings.HasPrefix(name, `\x`) {
			label = fmt.Appendf(label, `\x%02x`, name[0])
		} else {
			label = append(label, name[:n]...)
		}
		name = name[n:]
	}
	return string(label)
}

var escapedByte = regexp.MustCompile(`\\x[0-9a-f]{2}`)

// NameOfLabel returns the name of the group or topic that the value of a label in the broker's metrics represents.
func NameOfLabel(label string) string {
	return escapedByte.ReplaceAllStringFunc(label, func(escaped string) string {
		b, _ := hex.DecodeString(escaped[2:])
		return string(b)
	})
}

// topicLag is the lag of a group in one topic.
type topicLag struct {
	group, topic string
	lag          int64
}

// largestLags returns the items with the largest lags, at most limit. It changes the order of all.
func largestLags(all []topicLag, limit int) []topicLag {
	if len(all) > limit {
		slices.SortFunc(all, func(a, b topicLag) int { return cmp.Compare(b.lag, a.lag) })
		all = all[:limit]
	}
	return all
}

// lags returns the lag of each group in each topic. Partitions whose end is unknown do not count.
func (l *groupLag) lags() (out []topicLag) {
	im := l.b.replicas.Image()
	ends := l.ends(im)
	for id, o := range l.committed(im) {
		if n := len(out); n == 0 || out[n-1].group != o.Group || out[n-1].topic != o.Topic {
			out = append(out, topicLag{group: o.Group, topic: o.Topic})
		}
		if end, ok := ends[id]; ok {
			out[len(out)-1].lag += max(end-o.Offset, 0)
		}
	}
	return out
}

// committed returns the committed offsets of the groups that this broker coordinates. Offsets of deleted topics are
// omitted.
func (l *groupLag) committed(im *image.Image) iter.Seq2[image.PartitionID, group.CommittedOffset] {
	return func(yield func(image.PartitionID, group.CommittedOffset) bool) {
		for _, index := range l.b.groups.Led() {
			state, err := l.b.groups.View(index)
			if err != nil {
				continue // loading, or no longer led
			}
			var name string
			var topic image.Topic
			exists := false
			for o := range state.Committed() {
				if o.Topic != name {
					name = o.Topic
					topic, exists = im.TopicByName(name)
				}
				if !exists || !o.TopicID.IsZero() && o.TopicID != topic.ID() {
					continue
				}
				if !yield(image.PartitionID{Topic: topic.ID(), Partition: o.Partition}, o) {
					return
				}
			}
		}
	}
}

// ends returns the high watermarks of the partitions for which groups have committed offsets. It asks the leaders of
// partitions that this broker does not host.
func (l *groupLag) ends(im *image.Image) map[image.PartitionID]int64 {
	ends, seen := map[image.PartitionID]int64{}, map[image.PartitionID]bool{}
	elsewhere := map[image.BrokerID][]*brokerpb.ReplicaPartition{}
	for id := range l.committed(im) {
		if seen[id] {
			continue
		}
		seen[id] = true
		if r, err := l.b.replicas.Get(id); err == nil {
			ends[id] = r.Log().HighWatermark()
		} else if p, ok := im.Partition(id); ok && p.Leader != image.NoBroker {
			elsewhere[p.Leader] = append(elsewhere[p.Leader], &brokerpb.ReplicaPartition{TopicId: id.Topic.Bytes(), Partition: id.Partition})
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), lagAskMax)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for leader, partitions := range elsewhere {
		wg.Go(func() {
			for some := range slices.Chunk(partitions, describeMax) {
				for _, h := range l.ask(ctx, im, leader, some) {
					if topic, err := image.UUIDFrom(h.GetTopicId()); err == nil && h.GetError() == nil {
						mu.Lock()
						ends[image.PartitionID{Topic: topic, Partition: h.GetPartition()}] = h.GetHighWatermark()
						mu.Unlock()
					}
				}
			}
		})
	}
	wg.Wait()
	return ends
}

// ask returns the state of a broker's replicas, or nil if the broker does not answer.
func (l *groupLag) ask(ctx context.Context, im *image.Image, id image.BrokerID, partitions []*brokerpb.ReplicaPartition) []*brokerpb.HeldReplica {
	address, ok := forward.ActiveAddress(im, id)
	if !ok {
		return nil
	}
	conn, err := l.b.client.ConnTo(certs.Broker(int32(id)), address)
	if err != nil {
		return nil
	}
	resp, err := brokerpb.NewReplicaStatusApiClient(conn).DescribeReplicas(ctx, &brokerpb.DescribeReplicasRequest{Partitions: partitions})
	if err != nil {
		return nil
	}
	return resp.GetReplicas()
}
