package model

import (
	"fmt"
	"strconv"
	"time"

	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum/controller"
	"github.com/quorate/quorate/test/lines"
)

// begin is the start time of the model's clock. The model uses a later time only where a broker session or
// replica.lag.time.max.ms must have ended.
var begin = time.UnixMilli(1_000_000)

const (
	lagTimeMax = 30 * time.Second
	clusterID  = "model"
)

var limits = controller.DefaultLimits()

// node is the metadata log up to one entry. It includes the liveness state of the brokers, which the active controller
// has only in memory. A node is immutable. The result of a decision depends only on the node and the request. It is
// therefore computed once and shared by all worlds.
type node struct {
	m      *model
	parent *node
	im     *image.Image
	// parts contains the partitions in im, in the order of model.ids.
	parts []image.Partition
	live  controller.Liveness
	// reports contains the log ends in live.
	reports [3]report
	// records are the records of the last entry.
	records []*metadatapb.Record
	// base, claim and sequence are the header of the last entry. fsm.Judge uses the header to decide whether the entry
	// is applied. base is the metadata offset of the entry's first record. claim is the number of the active
	// controller, which increases with each failover. sequence is the number of the entry among the entries of this
	// controller.
	base     image.MetadataOffset
	claim    uint64
	sequence uint64
	// stray is set if the entry was applied although it has the claim of an earlier controller. Normally all nodes
	// ignore such an entry, so this happens only if the model adds a [Bug]. The active controller has not applied the
	// entry. So its next decision is based on the parent of this node.
	stray bool
	// answer is the response that is sent when the entry commits, or nil.
	answer *answer
	// last is set for the last entry of a decision. If a second decision follows directly (see decided.then), the two
	// count as one decision.
	last bool
	// bad is an error that describes which invariant the entry violates, or nil.
	bad error
	// held, soft and answerSum are the fingerprints of the image, the liveness state and the response.
	held, soft, answerSum uint64
	// next caches the decisions that were made after this entry.
	next map[request]outcome
}

// answer is the response that is sent when a decision commits.
type answer struct {
	// message is the response to an AlterPartition request. For other requests it is nil.
	message *message
	// broker is the id of the broker that receives the response to its registration or heartbeat. life is the number of
	// the broker's process. epoch and offset are set only for a registration: they are the new broker epoch and the
	// metadata offset of the registration.
	broker int
	life   int8
	epoch  image.BrokerEpoch
	offset image.MetadataOffset
	// exits is set if the response allows a stopping broker to exit.
	exits bool
}

// request identifies a decision in the cache of a node. It contains everything on which the decision depends.
type request struct {
	kind    kind
	a, b    int8
	message *message
	// at is the metadata offset that the broker reports. stop, previous and wiped are set in a registration: they
	// describe the end of the previous process.
	at       image.MetadataOffset
	stop     metadatapb.StopKind
	previous image.BrokerEpoch
	wiped    bool
	// directory is the number of the broker's data directory.
	directory int8
	// offsets contains the metadata offset that each active broker has reported with its last heartbeat.
	offsets [3]image.MetadataOffset
	// sum is a fingerprint of what the request says about the log.
	sum uint64
}

// outcome is the result of a decision: the entries that are appended to the metadata log, or the error in refused. A
// decision without records appends an empty entry if it has a response. If it has no response either, it appends
// nothing.
type outcome struct {
	entries []*node
	// refused is the error with which the controller refused the request, or nil.
	refused error
}

// decided is the result of a controller function, in the same form for all functions.
type decided struct {
	records []*metadatapb.Record
	atomic  bool
	live    *controller.Liveness
	reasons []controller.Reason
	answer  *answer
	// reports replaces node.reports if it is not nil.
	reports *[3]report
	// then is called to make a second decision directly after this one. It may be nil.
	then func(*node) decided
	err  error
}

func plain[R any](d controller.Decision[R], err error) decided {
	return decided{records: d.Records, atomic: d.Atomic, live: d.Liveness, reasons: d.Reasons, err: err}
}

// view returns the input for the functions of package controller.
func (n *node) view(live controller.Liveness, now time.Time) controller.View {
	defaults := controller.DefaultDefaults()
	defaults.MinInsyncReplicas = n.m.cfg.MinISR
	defaults.EligibleLeaderReplicas = 0
	if n.m.cfg.ELR {
		defaults.EligibleLeaderReplicas = 1
	}
	return controller.View{
		Image: n.im, NextOffset: n.im.Offset() + 1, Liveness: live, Limits: limits, Defaults: defaults,
		ClusterID: clusterID, Now: now, NewID: func() image.UUID { return uuid("topic") },
	}
}

// uuid returns an id whose first bytes are name.
func uuid(name string) image.UUID {
	var id image.UUID
	copy(id[:], name)
	return id
}

// expired returns the input for a decision after some broker sessions have ended: a liveness state and the current
// time. The sessions of the brokers for which over returns true have ended at this time. All other brokers have just
// sent a heartbeat.
func (n *node) expired(over func(image.BrokerID) bool) (controller.Liveness, time.Time) {
	now := begin.Add(limits.SessionTimeout + time.Millisecond)
	live := n.live
	for b := range n.im.Brokers() {
		if state, _ := live.HeartbeatState(b.ID); !over(b.ID) {
			live = live.HeartbeatReceived(b.ID, now, state.MetadataOffset, state.Chain)
		}
	}
	return live, now
}

// decide returns the entries of the decision for r. It calls make only if the decision is not in the cache.
func (n *node) decide(r request, make func() decided) outcome {
	if o, ok := n.next[r]; ok && !n.m.tracing() {
		return o
	}
	o := n.entries(make())
	if n.next == nil {
		n.next = map[request]outcome{}
	}
	n.next[r] = o
	return o
}

func (n *node) entries(d decided) outcome {
	if d.err != nil {
		n.m.trace("refused %v", d.err)
		return outcome{refused: d.err}
	}
	d = n.m.bug.decided(n, d)
	if len(d.records) == 0 && d.answer == nil && d.reports == nil {
		return outcome{}
	}
	live := n.live
	if d.live != nil {
		live = *d.live
	}
	live = live.Extended(begin, limits.SessionTimeout)
	per := max(1, len(d.records))
	if n.m.cfg.Cut && !d.atomic {
		per = 1
	}
	var o outcome
	last := n
	for rest := d.records; ; {
		part := rest[:min(per, len(rest))]
		rest = rest[len(part):]
		last = last.entry(part, live)
		if d.reports != nil {
			last.reports = last.keptReports(*d.reports)
			last.soft = fingerprint(last.appendSoft(nil))
		}
		o.entries = append(o.entries, last)
		if len(rest) == 0 {
			break
		}
	}
	last.last, last.answer = true, d.answer
	last.answerSum = fingerprint(last.appendAnswer(nil))
	for _, r := range d.reasons {
		n.m.trace("because %v", r)
	}
	if d.then != nil {
		if follows := last.entries(d.then(last)); len(follows.entries) > 0 {
			last.last = false
			last.answerSum = fingerprint(last.appendAnswer(nil))
			o.entries = append(o.entries, follows.entries...)
			return o // the entries of the second decision are already checked
		}
	}
	if last.bad == nil {
		last.bad = n.m.once(step{n.im.Fingerprint(), last.im.Fingerprint(), wholeDecision}, func() error {
			return decisionBreaks(n, last)
		})
	}
	return o
}

// entry appends one entry with these records to the log. It applies the records one after another and checks the
// conditions after each of them.
func (n *node) entry(records []*metadatapb.Record, live controller.Liveness) *node {
	next := &node{
		m: n.m, parent: n, im: n.im, live: live, records: records,
		base: n.im.Offset() + 1, claim: n.claim, sequence: n.sequence + 1,
	}
	n.m.decisions++
	for _, r := range records {
		im, err := n.m.replay(next.im, r)
		if err == nil {
			before := next.im
			err = n.m.once(step{before.Fingerprint(), im.Fingerprint(), r.GetPartitionChange().GetReason()}, func() error {
				return recordBreaks(before, im, r)
			})
		} else {
			err = fmt.Errorf("CommittedRecordReplays: %w", err)
		}
		if n.m.tracing() && im != nil {
			n.m.trace("%d %s", im.Offset(), lines.Record(im, r))
		}
		if err != nil {
			next.bad = err
			break
		}
		next.im = im
	}
	err := n.m.once(step{n.im.Fingerprint(), next.im.Fingerprint(), wholeEntry}, func() error {
		return pendingEqualsCommitted(n.im, next.im, records)
	})
	if err != nil && next.bad == nil {
		next.bad = fmt.Errorf("PendingEqualsCommittedAtCommit: %w", err)
	}
	next.reports = next.keptReports(n.reports)
	return next.seal()
}

// step identifies a change of the metadata whose conditions are checked. The fields before and after are the
// fingerprints of the images. If a single record causes the change, the field by is the reason in this record.
// Otherwise it is wholeEntry or wholeDecision.
type step struct {
	before, after uint64
	by            metadatapb.ChangeReason
}

// Values of the field step.by for the change by a whole log entry or a whole decision. Such a change can have several
// records with different reasons.
const (
	wholeEntry    metadatapb.ChangeReason = -1
	wholeDecision metadatapb.ChangeReason = -2
)

// once returns the result of check for a step. It calls check only when the step occurs for the first time.
func (m *model) once(s step, check func() error) error {
	err, ok := m.checked[s]
	if !ok {
		err = check()
		m.checked[s] = err
	}
	return err
}

// seal computes the fields that are derived from others. It completes the node.
func (n *node) seal() *node {
	for _, id := range n.m.ids {
		p, _ := n.im.Partition(id)
		n.parts = append(n.parts, p)
	}
	n.held = fingerprint(n.appendImage(nil))
	n.soft = fingerprint(n.appendSoft(nil))
	n.answerSum = fingerprint(n.appendAnswer(nil))
	return n
}

// claimed returns the log after another controller has become active. This controller has received no heartbeats yet,
// and starts a new session for every broker.
func (n *node) claimed() *node {
	r := request{kind: doFailover}
	if o, ok := n.next[r]; ok && !n.m.tracing() {
		return o.entries[0]
	}
	next := &node{m: n.m, parent: n, im: n.im, live: controller.NewLiveness(n.im, begin), claim: n.claim + 1, last: true, base: n.im.Offset() + 1}
	next.seal()
	if n.next == nil {
		n.next = map[request]outcome{}
	}
	n.next[r] = outcome{entries: []*node{next}}
	return next
}

// appendTo writes the canonical form of the node. It contains everything on which decisions and brokers depend, so
// nodes with equal text behave equally.
func (n *node) appendTo(b []byte) []byte {
	return n.appendAnswer(n.appendSoft(n.appendImage(b)))
}

func (n *node) appendImage(b []byte) []byte {
	if len(n.m.cfg.MinISRs) > 0 {
		b = appendInt(b, "min.insync.replicas=", int64(n.im.MinInsyncReplicas("t", len(brokerIDs))))
		b = append(b, '\n')
	}
	for t := range n.im.Topics() {
		for i, p := range t.Partitions() {
			b = append(b, t.Name()...)
			b = append(b, '-')
			b = strconv.AppendInt(b, int64(i), 10)
			b = append(b, ' ')
			b = append(b, p.String()...)
			b = append(b, '\n')
		}
	}
	for br := range n.im.Brokers() {
		b = append(b, "broker "...)
		b = strconv.AppendInt(b, int64(br.ID), 10)
		b = append(b, " epoch="...)
		b = strconv.AppendInt(b, int64(br.Epoch), 10)
		if br.Fenced {
			b = append(b, " fenced"...)
		}
		if br.InControlledShutdown {
			b = appendInt(b, " shutting-down@", int64(br.ControlledShutdownOffset))
		}
		b = append(b, '\n')
	}
	return b
}

// appendSoft writes the part of the liveness state that determines when a fenced broker is unfenced. The rest is equal
// in all worlds.
func (n *node) appendSoft(b []byte) []byte {
	for i, r := range n.reports {
		if r.log != nil {
			b = fmt.Appendf(b, "broker %d reported=%x\n", i+1, r.sum)
		}
	}
	for br := range n.im.Brokers() {
		if state, ok := n.live.HeartbeatState(br.ID); ok && br.Fenced {
			b = appendInt(b, "broker ", int64(br.ID))
			b = appendInt(b, " settled=", int64(state.SettledOffset))
			b = append(b, '\n')
		}
	}
	return b
}

// appendAnswer writes the response of the entry, and whether more entries of the same decision follow.
func (n *node) appendAnswer(b []byte) []byte {
	switch a := n.answer; {
	case a != nil && a.message != nil:
		b = append(append(b, a.message.text...), '\n')
	case a != nil:
		b = appendInt(b, "to broker ", int64(a.broker))
		b = appendInt(b, "/", int64(a.life))
		b = appendInt(b, " epoch=", int64(a.epoch))
		if a.exits {
			b = append(b, " exits"...)
		}
		b = append(b, '\n')
	}
	if !n.last {
		b = append(b, "more follows\n"...)
	}
	return b
}
