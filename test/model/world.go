package model

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
)

// model contains the data that all worlds of a search share.
type model struct {
	cfg *Config
	bug Bug
	// messages and brokers contain one copy of each different value. The worlds refer to these copies.
	messages map[string]*message
	brokers  map[uint64]*broker
	// checked caches the results of [model.once].
	checked map[step]error
	// changes caches the changes that a broker must make when its metadata changes.
	changes map[transition]*image.BrokerChanges
	// scratch is memory for the worlds that the current step creates, and forks is the number of worlds in use. spare
	// contains brokers that are no longer used and whose memory is used again.
	scratch [scratchMax]World
	forks   int
	spare   []*broker
	ids     []image.PartitionID
	// decisions is the number of computed metadata log entries.
	decisions int
	// lines receives the transcript of each step. It is nil during a search.
	lines func(string)
	buf   []byte
}

func (m *model) tracing() bool { return m.lines != nil }

func (m *model) trace(format string, args ...any) {
	if m.lines != nil {
		m.lines(fmt.Sprintf(format, args...))
	}
}

// World is one state of the simulated cluster. It does not change after the step that created it.
type World struct {
	m *model
	// tip is the newest committed entry of the metadata log. newest is the newest entry, committed or not.
	tip, newest *node
	// stale is an uncommitted entry of the previous controller that may still reach the log, or nil.
	stale   *node
	brokers [3]*broker
	// at contains the last metadata log entry that each broker has applied.
	at       [3]*node
	messages []*message
	// late is the delayed fetch request or response, or nil.
	late     *lateFetch
	promises []promise
	left     Budget
	// values is the number of produced records. moves and configured count the reassignments and the changes of
	// min.insync.replicas that the operator has requested.
	values, moves, configured int8
	// bad is the violation that the last step caused, or nil.
	bad error
}

// promise contains the records of a partition that must not be lost.
type promise struct {
	// committed contains the committed records: those below the high watermark of a leader.
	committed []entry
	// since is the leader epoch in which the last allowed loss of records occurred. Leaders of earlier epochs are not
	// checked.
	since image.LeaderEpoch
	// lastLeader is the broker that has led last. It is kept current only in worlds with an unclean recovery.
	lastLeader image.BrokerID
}

// scratchMax is the maximum number of copies of a world that one step makes.
const scratchMax = 4

// fork returns a copy of the world, which the current step can change. The copy is valid until the next step is tried.
// [World.keep] returns a copy that stays valid.
func (w *World) fork() *World {
	m := w.m
	next := &m.scratch[m.forks]
	m.forks++
	*next = *w
	next.bad = nil
	return next
}

// keep returns a copy of the world that stays valid.
func (w *World) keep() *World {
	kept := *w
	return &kept
}

func (w *World) broker(id image.BrokerID) *broker { return w.brokers[id-1] }

// edit replaces a broker in the world by a copy and returns the copy, which the caller can change.
func (w *World) edit(id image.BrokerID) *broker {
	m, old := w.m, w.brokers[id-1]
	b := &broker{}
	if n := len(m.spare); n > 0 {
		b, m.spare = m.spare[n-1], m.spare[:n-1]
	}
	parts := append(b.parts[:0], old.parts...)
	*b = *old
	b.parts, b.hash = parts, 0
	w.brokers[id-1] = b
	return b
}

// settle must be called after the last change of a world. It replaces each changed broker by the shared copy with the
// same value.
func (w *World) settle() *World {
	for i, b := range w.brokers {
		if b.hash != 0 {
			continue
		}
		w.m.buf = b.appendTo(w.m.buf[:0])
		h := fingerprint(w.m.buf)
		known := w.m.brokers[h]
		if known == nil {
			b.hash = h
			w.m.brokers[h] = b
			continue
		}
		w.brokers[i] = known
		w.m.spare = append(w.m.spare, b)
	}
	return w
}

func (w *World) fail(predicate, format string, args ...any) {
	if w.bad == nil {
		w.bad = fmt.Errorf("%s: %s", predicate, fmt.Sprintf(format, args...))
	}
}

func (w *World) spend(h Harm) bool { return w.left.spend(h) }

func (w *World) budget() *Budget  { return &w.left }
func (w *World) violation() error { return w.bad }

// key returns a fingerprint of the world. Worlds that differ only in the number of failures that may still occur (see
// [Budget]) have the same fingerprint.
func (w *World) key() uint64 {
	h := uint64(0)
	add := func(v uint64) { h = mix(h*0x9e3779b97f4a7c15 + v) }
	w.addMetadata(add)
	if w.stale != nil {
		add(w.stale.held)
		add(w.stale.answerSum)
	}
	for _, b := range w.brokers {
		add(b.hash)
	}
	sum := uint64(0)
	for _, m := range w.messages {
		sum += m.hash // worlds that differ only in the order of the messages are equal
	}
	add(sum)
	b := w.m.buf[:0]
	if w.late != nil {
		b = w.late.appendTo(b)
	}
	b = w.appendRest(b)
	w.m.buf = b
	add(fingerprint(b))
	return h
}

// addMetadata adds the metadata log to the fingerprint, with the position of each broker. Entries before the position
// of the slowest broker are not included, because they have no effect any more. Committed entries that changed nothing
// are not included either. Otherwise a request that is refused and repeated would create new worlds without end.
func (w *World) addMetadata(add func(uint64)) {
	add(w.newest.soft)
	n := w.newest
	for ; n != w.tip; n = n.parent {
		add(n.held)
		add(n.answerSum)
	}
	add(1)
	var shown *image.Image
	for behind := 0; ; n = n.parent {
		if n.im != shown {
			add(n.held)
			shown = n.im
		}
		for i, at := range w.at {
			if at == n {
				behind++
				add(uint64(2 + i))
				if len(w.m.cfg.MinISRs) > 0 {
					add(uint64(n.im.Offset())) // decides whether a response is newer than the metadata
				}
			}
		}
		if behind == len(w.at) {
			return
		}
	}
}

func (w *World) appendRest(b []byte) []byte {
	for _, p := range w.promises {
		b = append(b, "committed="...)
		b = appendEntries(b, p.committed)
		b = appendInt(b, " since=", int64(p.since))
		if w.m.cfg.recovers() {
			b = appendInt(b, " last-leader=", int64(p.lastLeader))
		}
		b = append(b, '\n')
	}
	b = appendInt(b, "values=", int64(w.values))
	b = appendInt(b, " moves=", int64(w.moves))
	if w.configured > 0 {
		b = appendInt(b, " configured=", int64(w.configured))
	}
	return b
}

// String returns the world in canonical form: equal worlds have equal text.
func (w *World) String() string {
	var b []byte
	b = append(b, "committed metadata:\n"...)
	b = w.tip.appendTo(b)
	for n := w.newest; n != w.tip; n = n.parent {
		b = append(b, "not committed:\n"...)
		b = n.appendTo(b)
	}
	for i, br := range w.brokers {
		b = appendInt(b, "at offset ", int64(w.at[i].im.Offset()))
		b = append(b, ": "...)
		b = br.appendTo(b)
	}
	for _, m := range w.messages {
		b = append(b, m.text...)
		b = append(b, '\n')
	}
	if w.late != nil {
		b = append(w.late.appendTo(b), '\n')
	}
	return string(append(w.appendRest(b), '\n'))
}

// send adds a message to the messages in flight.
func (w *World) send(m message) {
	m.text = m.describe()
	w.m.trace("%s", m.text)
	known := w.m.messages[m.text]
	if known == nil {
		m.hash = fingerprint([]byte(m.text))
		known = &m
		w.m.messages[m.text] = known
	}
	w.messages = append(slices.Clip(w.messages), known)
}

// take removes the message at index i from the messages in flight and returns it.
func (w *World) take(i int) *message {
	m := w.messages[i]
	w.messages = slices.Delete(slices.Clone(w.messages), i, i+1)
	return m
}

// inFlight returns the number of copies of a proposal that are in flight. It counts the requests and responses in the
// network, and the responses that the controller will send when an uncommitted decision commits.
func (w *World) inFlight(part int, p *partition.Proposal, from image.BrokerID, life int8) (n int) {
	sought := &message{from: from, life: life, part: part, proposal: p}
	for _, m := range w.messages {
		if m.isCopyOf(sought) {
			n++
		}
	}
	for d := w.newest; d != w.tip; d = d.parent {
		if d.answer != nil && d.answer.message != nil && d.answer.message.isCopyOf(sought) {
			n++
		}
	}
	return n
}

// facts returns the additional input of a partition step. Its metadata is the image that the broker has applied, which
// may be older than the newest image.
func (w *World) facts(b *broker) partition.Facts {
	return partition.Facts{Self: b.id, SelfEpoch: b.epoch, LagTimeMax: lagTimeMax, Brokers: w.at[b.id-1].im}
}
