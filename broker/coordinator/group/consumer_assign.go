package group

import (
	"cmp"
	"encoding/binary"
	"hash/fnv"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/broker/coordinator/assignor"
	"github.com/quorate/quorate/broker/coordinator/machine"
	"github.com/quorate/quorate/fsm/image"
)

const (
	// regexInterval is the shortest time between two searches for the topics that match the regular expressions of a
	// group. A search compares all topic names.
	regexInterval = 10 * time.Second
	// smallGroup is the largest number of members for which the assignment is computed without a delay.
	smallGroup = 50
)

// refreshGroup increases the epoch of a group if changed is set, or if the topics to which the group is subscribed have
// changed. It searches for topics only if the metadata is newer than at the last search.
func (d *draft) refreshGroup(id string, changed bool) {
	g := *d.consumerGroup(id)
	offset, nowMs := d.metadata.Offset(), d.now.UnixMilli()
	regexes := changed || g.searched.regexOffset != offset && nowMs-g.searched.regexMs >= regexInterval.Milliseconds()
	if !regexes && g.searched.offset == offset {
		return
	}
	if regexes {
		d.resolveRegexes(id)
		g.searched.regexOffset, g.searched.regexMs = offset, nowMs
	}
	g.searched.offset = offset
	d.change(func(s *State) {
		if s.consumerGroup(id) != nil {
			s.updateConsumerGroup(id, func(c *consumerGroup) { c.searched = g.searched })
		}
	})
	if hash := d.metadataHash(id); changed || hash != g.metadataHash {
		d.apply(consumerKey{typeConsumerGroup, id, ""}.record(&groupValue{g.epoch + 1, hash}))
	}
}

// resolveRegexes finds the topics for all regular expressions of a group. Internal topics match like others. As in
// Kafka, a topic matches only if the member whose request causes the search may describe it.
func (d *draft) resolveRegexes(group string) {
	used := map[string]bool{}
	for m := range d.consumersOf(group) {
		if r := deref(m.regex); r != "" {
			used[r] = true
		}
	}
	for _, r := range slices.Collect(d.regexesOf(group)) {
		if !used[r.regex] {
			d.apply(consumerKey{typeResolvedRegex, group, r.regex}.tombstone())
		}
	}
	for _, regex := range slices.Sorted(maps.Keys(used)) {
		compiled, err := machine.CompileRegex(regex)
		if err != nil {
			continue // written by a version with other rules: it matches no topic
		}
		v := regexValue{offset: int64(d.metadata.Offset()), timeMs: d.now.UnixMilli()}
		for t := range d.metadata.DefaultPool().Topics() {
			if compiled.MatchString(t.Name()) && (d.mayDescribe == nil || d.mayDescribe(d.metadata, t.Name())) {
				v.topics = append(v.topics, t.Name())
			}
		}
		if old, ok := d.regexes.Get(&resolvedRegex{group: group, regex: regex}); !ok || !slices.Equal(old.topics, v.topics) {
			d.apply(consumerKey{typeResolvedRegex, group, regex}.record(&v))
		}
	}
}

// subscribedTopics returns the existing topics to which at least one member is subscribed, by name.
func (s *State) subscribedTopics(group string) []image.Topic {
	names := map[string]bool{}
	for m := range s.consumersOf(group) {
		for _, name := range s.subscription(m) {
			names[name] = true
		}
	}
	var out []image.Topic
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if t, ok := s.metadata.DefaultPool().TopicByName(name); ok {
			out = append(out, t)
		}
	}
	return out
}

// metadataHash returns a hash of everything in the metadata that the assignment depends on.
func (s *State) metadataHash(group string) int64 {
	h := fnv.New64a()
	for _, t := range s.subscribedTopics(group) {
		id := t.ID()
		h.Write(id[:])
		h.Write(binary.BigEndian.AppendUint32(nil, uint32(t.Len())))
	}
	return int64(h.Sum64())
}

// assign computes the target assignment if it is older than the group's epoch. In a large group with many changes it
// waits between two assignments: the heartbeats of the members call it often enough.
func (d *draft) assign(id string) {
	g := d.consumerGroup(id)
	wait := d.config.ConsumerAssignmentInterval.Milliseconds()
	if g.assignmentEpoch == g.epoch || g.members > smallGroup && d.now.UnixMilli()-g.computedMs < wait {
		return
	}
	var topics []assignor.Topic
	for _, t := range d.subscribedTopics(id) {
		topics = append(topics, assignor.Topic{ID: t.ID(), Partitions: int32(t.Len())})
	}
	subscriptions := map[string][]image.TopicID{}
	members := slices.Collect(d.consumersOf(id))
	input := make([]assignor.Member, len(members))
	for i, m := range members {
		names := d.subscription(m)
		key := strings.Join(names, ",") // a topic name contains no comma
		if _, ok := subscriptions[key]; !ok {
			subscriptions[key] = d.topicIDs(names)
		}
		input[i] = assignor.Member{ID: m.id, InstanceID: deref(m.instanceID), Topics: subscriptions[key], Owned: m.target}
	}
	assignor, _ := assignor.ByName(d.preferredAssignor(id))
	for i, partitions := range assignor(topics, input) {
		if m := members[i]; !partitions.Equal(m.target) {
			d.apply(consumerKey{typeTargetAssignment, id, m.id}.record(&targetValue{partitions}))
		}
	}
	d.apply(consumerKey{typeTargetEpoch, id, ""}.record(&targetEpochValue{g.epoch, d.now.UnixMilli()}))
}

// topicIDs returns the ids of the topics that exist, in order.
func (s *State) topicIDs(names []string) []image.TopicID {
	var ids []image.TopicID
	for _, name := range names {
		if t, ok := s.metadata.DefaultPool().TopicByName(name); ok {
			ids = append(ids, t.ID())
		}
	}
	slices.SortFunc(ids, func(a, b image.TopicID) int { return slices.Compare(a[:], b[:]) })
	return ids
}

// preferredAssignor returns the assignor that most members request. Members that request none do not count.
func (s *State) preferredAssignor(group string) string {
	votes := map[string]int{}
	for m := range s.consumersOf(group) {
		if m.assignor != nil {
			votes[*m.assignor]++
		}
	}
	// MaxFunc returns the first of several maximal elements: the default assignor wins a tie.
	return slices.MaxFunc(assignor.Names(), func(a, b string) int { return cmp.Compare(votes[a], votes[b]) })
}
