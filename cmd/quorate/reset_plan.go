package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/cmd/quorate/inspect"
)

// resetPartition is the new offset of one partition, or the reason why it cannot be set.
type resetPartition struct {
	partitionName
	before, offset int64 // before is inspect.UnknownOffset if the group has not committed an offset
	start, end     int64 // offsets of the partition's log
	adjusted       bool  // the requested offset is outside of the log
	failed         *failure
}

// resetPlan contains the partitions of a reset, by topic and partition.
type resetPlan []*resetPartition

// plan computes the new offsets. It changes nothing.
func (t *offsetReset) plan(ctx context.Context, client *kadm.Client, g *inspect.Group) (resetPlan, error) {
	before := map[partitionName]int64{}
	for _, p := range g.Partitions {
		before[partitionName{p.Topic, p.Partition}] = p.Committed
		if t.allTopics {
			t.partitions[p.Topic] = append(t.partitions[p.Topic], p.Partition)
		}
	}
	topics := slices.Sorted(maps.Keys(t.partitions))
	if len(topics) == 0 {
		return nil, nil // without topics, the requests would be for all topics
	}
	starts, err := client.ListStartOffsets(ctx, topics...)
	ends, endErr := client.ListEndOffsets(ctx, topics...)
	wanted, wantedErr := starts, error(nil)
	if t.kind == "to-datetime" {
		wanted, wantedErr = client.ListOffsetsAfterMilli(ctx, t.since.UnixMilli(), topics...)
	}
	if err := errors.Join(err, endErr, wantedErr); err != nil {
		return nil, err
	}
	var out resetPlan
	for _, topic := range topics {
		ids := t.partitions[topic]
		if len(ids) == 0 {
			ids = slices.Collect(maps.Keys(ends[topic]))
		}
		slices.Sort(ids)
		for _, id := range ids {
			p := &resetPartition{partitionName: partitionName{topic, id}, before: inspect.UnknownOffset}
			if at, ok := before[p.partitionName]; ok {
				p.before = at
			}
			out = append(out, p)
			start, end, found := starts[topic][id], ends[topic][id], wanted[topic][id]
			if _, exists := ends[topic][id]; !exists || id < 0 {
				p.partition = max(id, 0)
				p.failed = refusedBy(kerr.UnknownTopicOrPartition, "topic %s has no partition %d; quorate topic describe %s shows all", topic, id, topic)
				if ends[topic][-1].Err != nil { // the client reports an error of the whole topic for partition -1
					p.failed.message = fmt.Sprintf("topic %s does not exist; quorate topic list shows all", topic)
				}
				p.failed.exit, p.failed.retriable = exitRefused, false
				continue
			}
			if err := errors.Join(start.Err, end.Err, found.Err); err != nil {
				p.failed = explainKafka(err)
				continue
			}
			p.start, p.end = start.Offset, end.Offset
			p.set(t, found.Offset)
		}
	}
	return out, nil
}

// set computes the new offset of the partition. since is the offset for --to-datetime.
func (p *resetPartition) set(t *offsetReset, since int64) {
	wanted := since
	switch t.kind {
	case "to-earliest":
		wanted = p.start
	case "to-latest":
		wanted = p.end
	case "to-offset":
		wanted = t.offset
	case "shift-by":
		if p.before < 0 {
			p.failed = refusedBy(kerr.InvalidRequest, "the group has no committed offset that could be shifted; use one of the --to flags")
			return
		}
		wanted = p.before + min(t.shift, math.MaxInt64-p.before)
	}
	p.offset = min(max(wanted, p.start), p.end)
	p.adjusted = p.offset != wanted
}

const (
	// commitBytesMax limits the records of one request. The coordinator writes them as one batch, which must fit into
	// max.message.bytes of __consumer_offsets.
	commitBytesMax = 128 << 10
	// offsetRecordBytes is an upper bound for the size of the record of an offset, without the names of group and topic.
	offsetRecordBytes = 80
)

// requests returns the partitions that have a new offset, in parts that each fit into one request.
func (plan resetPlan) requests(group string) (parts []resetPlan) {
	bytes := 0
	for _, p := range plan {
		if p.failed != nil {
			continue
		}
		size := offsetRecordBytes + len(group) + len(p.topic)
		if bytes += size; len(parts) == 0 || bytes > commitBytesMax {
			parts, bytes = append(parts, nil), size
		}
		parts[len(parts)-1] = append(parts[len(parts)-1], p)
	}
	return parts
}

// commit writes the new offsets. It sets the field failed of the partitions that the coordinator refuses. If the first
// request fails as a whole, it returns the error. If a later one fails, the remaining partitions have that error.
func (plan resetPlan) commit(ctx context.Context, client *kadm.Client, group string) error {
	var err error
	for i, part := range plan.requests(group) {
		offsets := kadm.Offsets{}
		for _, p := range part {
			offsets.AddOffset(p.topic, p.partition, p.offset, -1)
		}
		var committed kadm.OffsetResponses
		if err == nil {
			committed, err = client.CommitOffsets(ctx, group, offsets)
		}
		if err != nil && i == 0 {
			return err
		}
		for _, p := range part {
			r, _ := committed.Lookup(p.topic, p.partition)
			if failed := cmp.Or(err, r.Err); failed != nil {
				p.failed = explainGroup(group, failed)
			}
		}
	}
	return nil
}
