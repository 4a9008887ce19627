package model

import (
	"strconv"
	"strings"

	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/fsm/record"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/test/lines"
)

// broker is the state of one broker. The metadata that it has applied is in [World] instead. Several worlds share a
// broker, so it must be copied before a change.
type broker struct {
	id image.BrokerID
	// life is the number of the current process. It increases when the process ends.
	life int8
	// epoch is the broker epoch, or NoBrokerEpoch while the broker is not registered.
	epoch image.BrokerEpoch
	// registered is the metadata offset of the registration. The broker starts its replicas when it has applied the
	// metadata up to this offset.
	registered image.MetadataOffset
	// begun is set when the broker has started its replicas.
	begun bool
	// stop describes how the previous process ended. previous is the broker epoch of that process if it stopped
	// cleanly.
	stop     metadatapb.StopKind
	previous image.BrokerEpoch
	// stopping is set while the broker shuts down and hands over its leaderships.
	stopping bool
	// directory is the number of the broker's data directory. A crash that destroys the directory increases it.
	directory int8
	// short is set if a crash has removed records from a log. wiped is set if a crash has removed all logs. The next
	// registration reports the loss to the controller and clears both.
	short, wiped bool
	// replaced is set from a change of the data directory until the replica is in the ISR again. foreign is set if the
	// controller has noticed this, and the directory contains logs.
	replaced, foreign bool
	parts             []replica
	hash              uint64
}

// replica is the state of one partition's replica on one broker.
type replica struct {
	partition.State
	log plog
	// source is the leader from which the replica fetches, or NoBroker if it does not fetch. sourceEpoch is the leader
	// epoch for the fetch requests.
	source      image.BrokerID
	sourceEpoch image.LeaderEpoch
	// sent is the proposal that package alterpartition has sent and that has no response yet, or nil.
	sent *partition.Proposal
	// attempt is the number of the last request that was sent for the proposal in sent. The broker ignores the
	// responses to requests with another number. The first request has the number 0. A request that is sent while an
	// earlier one is in flight gets the next number. If none is in flight, the numbers start at 0 again.
	attempt int8
	// ledSince is the leader epoch in which this broker became the leader.
	ledSince image.LeaderEpoch
	// waiting contains the producers that wait until all in-sync replicas have their record.
	waiting []wait
	// refusing is set while the leader has marked a follower as refused. The leader does this when the controller has
	// not accepted the follower into the ISR.
	refusing bool
	// refused contains an element for each broker. It is used only for followers that are marked as refused.
	refused [3]refusal
}

// refusal is the state of a follower's registration when the leader marked the follower as refused. The leader proposes
// the follower again if this state has changed.
type refusal struct {
	epoch            image.BrokerEpoch
	fenced, stopping bool
	sinceMs          int64
}

// wait is a producer that has not received a response yet.
type wait struct {
	entry
	// required is the high watermark at which the producer gets its response.
	required int64
}

func newReplica() replica {
	return replica{State: partition.New(), source: image.NoBroker, sourceEpoch: partition.NoLeaderEpoch, ledSince: partition.NoLeaderEpoch}
}

func (r *replica) leads() bool { return r.Role == partition.RoleLeader }

// settleTimes sets the times of all followers to the same value, except zero times. States that differ only in these
// times are then equal.
func (r *replica) settleTimes() {
	for i := range r.Followers {
		f := &r.Followers[i]
		if !f.LastCaughtUp.IsZero() {
			f.LastCaughtUp = begin
		}
		if !f.LastFetch.At.IsZero() {
			f.LastFetch.At = begin
		}
	}
}

func (b *broker) appendTo(out []byte) []byte {
	out = append(out, "broker "...)
	out = strconv.AppendInt(out, int64(b.id), 10)
	out = append(out, " life="...)
	out = strconv.AppendInt(out, int64(b.life), 10)
	out = appendInt(out, " directory=", int64(b.directory))
	out = append(out, " epoch="...)
	out = strconv.AppendInt(out, int64(b.epoch), 10)
	if !b.begun {
		out = append(out, " starting after "...)
		out = append(out, lines.Stop(b.stop)...)
		out = appendInt(out, " of ", int64(b.previous))
	}
	if b.stopping {
		out = append(out, " stopping"...)
	}
	if b.short {
		out = append(out, " short"...)
	}
	if b.wiped {
		out = append(out, " wiped"...)
	}
	if b.replaced || b.foreign {
		out = strconv.AppendBool(append(out, " replaced foreign="...), b.foreign)
	}
	out = append(out, '\n')
	for i := range b.parts {
		out = b.parts[i].appendTo(out)
	}
	return out
}

// appendTo writes the replica in its canonical form: equal replicas have equal text.
func (r *replica) appendTo(b []byte) []byte {
	b = append(b, "  "...)
	b = append(b, r.Role.String()...)
	b = appendInt(b, " leader=", int64(r.Leader))
	b = appendInt(b, " le=", int64(r.LeaderEpoch))
	b = appendInt(b, " pe=", int64(r.PartitionEpoch))
	b = append(b, " replicas="...)
	b = record.AppendIDs(b, r.Replicas)
	b = record.AppendIDs(b, r.AddingReplicas)
	b = record.AppendIDs(b, r.RemovingReplicas)
	b = append(b, ' ')
	b = r.log.appendTo(b)
	if r.source != image.NoBroker {
		b = appendInt(b, " fetching=", int64(r.source))
		b = appendInt(b, "@", int64(r.sourceEpoch))
	}
	if r.sent != nil {
		b = append(b, " sent="...)
		b = appendProposal(b, r.sent)
		b = appendInt(b, " attempt=", int64(r.attempt))
	}
	for _, w := range r.waiting {
		b = append(b, " wait="...)
		b = appendEntries(b, []entry{w.entry})
		b = appendInt(b, "<", w.required)
	}
	if r.leads() {
		b = r.appendLeader(b)
	}
	return append(b, '\n')
}

func (r *replica) appendLeader(b []byte) []byte {
	b = appendInt(b, " start=", r.EpochStartOffset)
	b = appendInt(b, " hw=", r.HighWatermark)
	b = appendInt(b, " since=", int64(r.ledSince))
	b = append(b, " isr="...)
	b = record.AppendIDs(b, r.ISR.Committed)
	b = append(b, " maximalISR="...)
	b = record.AppendIDs(b, r.ISR.Maximal)
	b = appendInt(b, " minISR=", int64(r.MinISR))
	if a := r.Answered; a.MinISR > 0 {
		b = appendInt(b, ",", int64(a.MinISR))
		b = appendInt(b, "@", int64(a.MetadataOffset))
	}
	if r.ISR.Pending != nil {
		b = append(b, " pending="...)
		b = appendProposal(b, r.ISR.Pending)
	}
	for i := range r.Followers {
		f := &r.Followers[i]
		b = appendInt(b, " ", int64(f.ID))
		b = appendInt(b, "{leo=", f.LogEndOffset)
		b = appendInt(b, " fetch=", f.LastFetch.LeaderLogEndOffset)
		b = appendInt(b, " epoch=", int64(f.LastFetch.BrokerEpoch))
		if !f.LastCaughtUp.IsZero() {
			b = append(b, " caught-up"...)
		}
		if r.refusing && isRefused(f) {
			x := r.refused[f.ID-1]
			b = appendInt(b, " refused=", int64(x.epoch))
			b = strconv.AppendBool(append(b, ','), x.fenced)
			b = strconv.AppendBool(append(b, ','), x.stopping)
			b = appendInt(b, ",", x.sinceMs)
		}
		b = append(b, '}')
	}
	return b
}

// isRefused reports whether the leader has marked the follower as refused. Only the text of [partition.Follower] shows
// the mark.
func isRefused(f *partition.Follower) bool { return strings.HasSuffix(f.String(), "refused}") }

// appendProposal writes the same text as the String method of [partition.Proposal]. It does not use fmt, because it is
// called very often.
func appendProposal(b []byte, p *partition.Proposal) []byte {
	b = append(b, p.Kind.String()...)
	b = strconv.AppendUint(append(b, '#'), p.Number, 10)
	b = appendInt(b, " le=", int64(p.LeaderEpoch))
	b = appendInt(b, " pe=", int64(p.PartitionEpoch))
	b = append(b, " isr="...)
	for i, m := range p.ISR {
		b = append(b, "[,"[min(i, 1)])
		b = strconv.AppendInt(b, int64(m.ID), 10)
		if m.Epoch != image.NoBrokerEpoch {
			b = appendInt(b, "@", int64(m.Epoch))
		}
	}
	b = append(b, "] changed="...)
	return record.AppendIDs(b, p.Changed)
}

func appendInt(b []byte, name string, v int64) []byte {
	return strconv.AppendInt(append(b, name...), v, 10)
}

// fingerprint returns a hash of text. The FNV-1a hash is mixed at the end, so that similar texts have very different
// hashes.
func fingerprint(text []byte) uint64 {
	h := uint64(14695981039346656037)
	for _, c := range text {
		h = (h ^ uint64(c)) * 1099511628211
	}
	return mix(h)
}

func mix(h uint64) uint64 {
	h ^= h >> 30
	h *= 0xbf58476d1ce4e5b9
	h ^= h >> 27
	h *= 0x94d049bb133111eb
	return h ^ h>>31
}

// message is an AlterPartition request in flight, or the response to one.
type message struct {
	from        image.BrokerID
	life        int8
	senderEpoch image.BrokerEpoch
	part        int
	proposal    *partition.Proposal
	attempt     int8
	// rivalled is set if another copy of the same request was still in flight to the controller when this one was sent.
	rivalled bool
	// answered is set only in a response. It is the controller's result for the partition.
	answered *partition.AlterPartitionAnswered
	// whole is the error code of a response that refuses the whole request.
	whole controllerpb.ErrorCode
	text  string
	hash  uint64
}

func (m *message) String() string { return m.text }

// isCopyOf reports whether m and other belong to the same proposal of the same process. Requests and responses are not
// distinguished.
func (m *message) isCopyOf(other *message) bool {
	return m.from == other.from && m.life == other.life && m.part == other.part && m.proposal.Equal(other.proposal)
}

func (m *message) describe() string {
	b := appendInt(nil, "", int64(m.from))
	b = appendInt(b, "/", int64(m.life))
	if m.answered == nil && m.whole == 0 {
		b = append(b, "->controller AlterPartition"...)
	} else {
		b = append(b, "<-controller AlterPartition"...)
	}
	b = appendInt(b, " t-", int64(m.part))
	b = appendInt(b, " epoch=", int64(m.senderEpoch))
	b = append(b, ' ')
	b = appendProposal(b, m.proposal)
	if m.attempt > 0 {
		b = appendInt(b, " attempt=", int64(m.attempt))
	}
	if m.rivalled {
		b = append(b, " rivalled"...)
	}
	switch {
	case m.whole != 0:
		b = append(b, ": "+m.whole.KafkaName()...)
	case m.answered != nil:
		b = append(b, ": "+m.answered.Code.KafkaName()...)
		b = appendInt(b, " le=", int64(m.answered.LeaderEpoch))
		b = appendInt(b, " pe=", int64(m.answered.PartitionEpoch))
		b = append(b, " isr="...)
		b = record.AppendIDs(b, m.answered.ISR)
		if m.answered.MinISR > 0 {
			b = appendInt(b, " minISR=", int64(m.answered.MinISR))
			b = appendInt(b, "@", int64(m.answered.MetadataOffset))
		}
	}
	return string(b)
}

// lateFetch is a delayed fetch. Either the request has not reached the leader yet, or the response has not reached the
// follower.
type lateFetch struct {
	from, to  image.BrokerID
	life      int8
	part      int
	epoch     image.LeaderEpoch
	broker    image.BrokerEpoch
	offset    int64
	lastEpoch image.LeaderEpoch
	// answer is the delayed response. It is nil if the request itself is delayed, because then no response exists yet.
	answer *fetched
}

func (f *lateFetch) appendTo(b []byte) []byte {
	b = appendInt(b, "late fetch from=", int64(f.from))
	b = appendInt(b, " to=", int64(f.to))
	b = appendInt(b, " t-", int64(f.part))
	b = appendInt(b, " le=", int64(f.epoch))
	b = appendInt(b, " epoch=", int64(f.broker))
	b = appendInt(b, " offset=", f.offset)
	b = appendInt(b, " last=", int64(f.lastEpoch))
	if a := f.answer; a != nil {
		b = append(b, ": "+a.code.KafkaName()...)
		if a.diverging != nil {
			b = appendInt(b, " diverging=", int64(a.diverging.Epoch))
			b = appendInt(b, "@", a.diverging.EndOffset)
		}
		b = append(b, " records="...)
		b = appendEntries(b, a.records)
		b = appendInt(b, " hw=", a.high)
		b = appendInt(b, " leo=", a.end)
	}
	return appendInt(b, " life=", int64(f.life))
}
