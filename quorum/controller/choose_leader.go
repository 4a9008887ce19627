package controller

import (
	"math"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// electionMode determines which replicas an election may choose, and in which order. In every mode, the election first
// tries to choose a member of the ISR or, if the ISR is empty, of the ELR. This part is called a clean election.
type electionMode int

const (
	// electOnline prefers the current leader, then the other replicas in their order.
	electOnline electionMode = iota
	// electPreferred prefers the first replica, then the current leader, then the other replicas in their order.
	electPreferred
	// electUnclean is like electOnline. But if no replica can be chosen in this way, it chooses the first replica that
	// can lead, even if this replica is in neither the ISR nor the ELR.
	electUnclean
)

// eligibility describes how suitable a broker is as a leader. Each decision determines the eligibility of the
// brokers again, because brokers can be fenced or unfenced between two decisions.
type eligibility int8

const (
	ineligible eligibility = iota
	// leaving is the eligibility of brokers that are not fenced yet, but will be fenced later in the same decision or
	// in a following one. They become leaders only if no other replica can lead. The partition then has a leader until
	// the broker is fenced.
	leaving
	eligible
)

// elector chooses leaders during one decision. It caches which brokers can lead, and the configuration of the last
// topic.
type elector struct {
	im       *image.Image
	defaults Defaults
	liveness Liveness
	nowMs    int64
	// losses contains all losses of the partitions to which this decision has added one.
	losses map[image.PartitionID][]image.Loss
	// elr is set if eligible leader replicas are enabled (KIP-966).
	elr bool
	// known caches the eligibility of brokers. It includes the changes that this decision makes.
	known map[image.BrokerID]eligibility
	// grades contains one element for each attempt of a clean election: the minimum eligibility of the leader. The
	// first attempt accepts only eligible brokers. If some brokers are leaving, a second attempt also accepts these
	// brokers.
	grades []eligibility

	// rules is the configuration that rulesOf has returned last.
	rules topicRules
}

// topicRules is the part of a topic's configuration that decisions use.
type topicRules struct {
	id                image.TopicID
	idBytes           []byte
	name              string
	minInsyncReplicas int
	unclean           bool
}

func newElector(v View) *elector {
	return &elector{
		im: v.Image, defaults: v.Defaults, liveness: v.Liveness, nowMs: v.nowMs(), elr: v.Image.Feature(image.FeatureEligibleLeaderReplicas) > 0,
		known: make(map[image.BrokerID]eligibility), grades: []eligibility{eligible},
	}
}

// eligibility returns the eligibility of a broker, according to its registration and the changes of this decision. It
// does not use heartbeats.
func (e *elector) eligibility(id image.BrokerID) eligibility {
	if f, ok := e.known[id]; ok {
		return f
	}
	f := ineligible
	if b, ok := e.im.Broker(id); ok && b.IsActive() {
		f = eligible
	}
	e.known[id] = f
	return f
}

// markFenced records that the decision fences a broker.
func (e *elector) markFenced(id image.BrokerID) { e.known[id] = ineligible }

// markUnfenced records that the decision unfences a broker.
func (e *elector) markUnfenced(id image.BrokerID) { e.known[id] = eligible }

// markLeaving records brokers that will soon be fenced, by this decision or a following one.
func (e *elector) markLeaving(ids []image.BrokerID) {
	for _, id := range ids {
		if e.eligibility(id) == eligible {
			e.known[id] = leaving
			e.grades = []eligibility{eligible, leaving}
		}
	}
}

// rulesOf returns the settings of a topic that affect elections and the ELR. The elector caches the settings of the
// last topic.
func (e *elector) rulesOf(id image.TopicID) topicRules {
	if e.rules.idBytes != nil && e.rules.id == id {
		return e.rules
	}
	r := topicRules{id: id, idBytes: id.Bytes(), minInsyncReplicas: 1, unclean: e.defaults.UncleanLeaderElection}
	if t, ok := e.im.TopicByID(id); ok {
		r.name = t.Name()
		r.minInsyncReplicas = e.im.MinInsyncReplicas(r.name, math.MaxInt32)
		if value, ok := e.im.EffectiveConfig(r.name, configUncleanLeaderElection); ok {
			r.unclean = strings.EqualFold(value, "true")
		}
		r.unclean = r.unclean && !image.IsInternalTopic(r.name)
	}
	e.rules = r
	return r
}

// mode returns the electionMode of an election that no operator has requested. It depends on the topic's
// unclean.leader.election.enable.
func (e *elector) mode(id image.TopicID) electionMode {
	if e.rulesOf(id).unclean {
		return electUnclean
	}
	return electOnline
}

// elect chooses a leader. It uses the replicas, ISR and ELR that the partition will have after the change. It makes
// these attempts in order:
//
//  1. A clean election: a member of the ISR or, if the ISR is empty, of the ELR. Depending on the mode, the preferred
//     replica or the current leader comes first, then the other replicas in their order. A damaged replica is chosen
//     only if no whole one can lead.
//  2. The last known leader, if ISR and ELR are empty and this replica can lead (KIP-966, KAFKA-19522). This counts as
//     an unclean election, because the replica may have lost unsynced records when its machine crashed. But no other
//     replica is known to have more records. A replica that has lost its whole log is not a last known leader. If the
//     brokers report their logs, [elector.recover] replaces this attempt, unless any replica may be elected anyway.
//  3. With electUnclean: the first replica that can lead.
//
// A broker that will soon be fenced is chosen only in a clean election, and only if no other replica can lead.
func (c *partitionChange) elect() (leader image.BrokerID, unclean bool) {
	for _, grade := range c.elector.grades {
		for _, whole := range []bool{true, false} {
			if x := c.electClean(grade, whole); x != image.NoBroker {
				return x, false
			}
		}
	}
	if x := c.lastKnownLeader(); x != image.NoBroker && c.elector.eligibility(x) == eligible {
		return x, true
	}
	if c.mode == electUnclean {
		for _, x := range c.replicas {
			if c.elector.eligibility(x) == eligible && x != c.lost && (c.candidate == image.NoBroker || c.candidate == x) {
				return x, true
			}
		}
	}
	return image.NoBroker, false
}

// electClean holds a clean election. With whole, it chooses no replica with known damage.
func (c *partitionChange) electClean(grade eligibility, whole bool) image.BrokerID {
	valid := func(x image.BrokerID) bool {
		in := image.Contains(c.isr, x) || len(c.isr) == 0 && image.Contains(c.elr, x)
		return in && c.elector.eligibility(x) >= grade && (!whole || c.isWhole(x))
	}
	if c.mode == electPreferred && valid(c.replicas[0]) {
		return c.replicas[0]
	}
	if c.old.Leader != image.NoBroker && valid(c.old.Leader) && image.Contains(c.replicas, c.old.Leader) {
		return c.old.Leader
	}
	for _, x := range c.replicas {
		if valid(x) {
			return x
		}
	}
	return image.NoBroker
}

func (c *partitionChange) lastKnownLeader() image.BrokerID {
	known := c.old.LastKnownELR
	if !c.elector.elr || len(c.isr) != 0 || len(c.elr) != 0 || len(known) == 0 ||
		known[0] == c.lost || !image.Contains(c.replicas, known[0]) {
		return image.NoBroker
	}
	if (c.mode != electUnclean || c.candidate != image.NoBroker) && c.elector.im.ComparesLogs(c.old) {
		return image.NoBroker
	}
	return known[0]
}

// leaderOf converts a broker id to the leader field of a PartitionChange record. For [image.NoBroker], the record sets
// that the partition has no leader.
func leaderOf(id image.BrokerID) *metadatapb.LeaderChange {
	if id == image.NoBroker {
		return &metadatapb.LeaderChange{}
	}
	leader := int32(id)
	return &metadatapb.LeaderChange{Leader: &leader}
}
