package controller

import (
	"math"
	"slices"
	"time"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// BrokerHeartbeatState contains what the active controller has received in the heartbeats of one broker.
type BrokerHeartbeatState struct {
	Broker image.BrokerID
	// LastContact is the time from which the broker's session timeout counts. It is the time of the last heartbeat or
	// of the start of the session, plus the time for which the controller was not running since then.
	LastContact time.Time
	// MetadataOffset is the offset up to which the broker has applied the metadata, according to its last heartbeat. It
	// is [image.NoOffset] if there was no heartbeat since the broker registered or this controller became active.
	MetadataOffset image.MetadataOffset
	// Chain is the checksum of the broker's metadata log at MetadataOffset.
	Chain image.Chain
	// SettledOffset is set for a fenced broker. No record after this metadata offset has added the broker to an ISR.
	// When the broker starts again, it uses a metadata image to check whether its logs have lost records. This image
	// must contain all records up to SettledOffset.
	SettledOffset image.MetadataOffset
	// UnfencedSince is the time at which this controller unfenced the broker. If the broker was already unfenced, it is
	// the time at which this controller became active.
	UnfencedSince time.Time

	// logEnds is nil if the broker has reported no log ends since its registration.
	logEnds *logEnds
}

// Liveness contains the session of each broker: its last heartbeat, and what this heartbeat contained. The metadata log
// does not contain sessions, so they start again when another controller becomes active. A Liveness never changes. Its
// methods return a new one.
//
// Whether a broker is fenced is part of the image, not of Liveness.
type Liveness struct {
	states []BrokerHeartbeatState // ascending broker id
	// lastTick is the time of the last [Liveness.Tick].
	lastTick time.Time
}

// NewLiveness returns a Liveness with a new session for every registered broker. A controller uses it when it becomes
// active. If a broker died together with the previous active controller, it is fenced one session timeout later.
func NewLiveness(im *image.Image, now time.Time) Liveness {
	lv := Liveness{lastTick: now}
	for b := range im.Brokers() {
		lv.states = append(lv.states, BrokerHeartbeatState{
			Broker: b.ID, LastContact: now, MetadataOffset: image.NoOffset, SettledOffset: im.Offset(), UnfencedSince: now,
		})
	}
	return lv
}

// TickInterval is the longest time between two calls of [Liveness.Tick] while the controller runs.
const TickInterval = 100 * time.Millisecond

// Tick records that the controller is running. The event loop calls it in each iteration, before any decision.
//
// If the time since the last call is longer than one heartbeat interval, the controller was stalled and received no
// heartbeats. Tick then extends all sessions by the length of the stall and returns this length. Otherwise it returns
// 0. The first TickInterval does not count as part of the stall, so every stall shortens the remaining session time a
// little. Thus a dead broker is fenced even if the controller stalls again and again.
func (lv Liveness) Tick(now time.Time, heartbeatInterval time.Duration) (next Liveness, stall time.Duration) {
	gap := now.Sub(lv.lastTick)
	if gap <= heartbeatInterval {
		lv.lastTick = now
		return lv, 0
	}
	stall = max(0, gap-TickInterval)
	return lv.Extended(now, stall), stall
}

// Extended returns a copy in which all sessions are longer by the given duration. No session ends later than a session
// that starts now.
func (lv Liveness) Extended(now time.Time, by time.Duration) Liveness {
	next := Liveness{states: slices.Clone(lv.states), lastTick: now}
	for i := range next.states {
		state := &next.states[i]
		if state.LastContact = state.LastContact.Add(by); state.LastContact.After(now) {
			state.LastContact = now
		}
	}
	return next
}

// HeartbeatState returns the state of a broker.
func (lv Liveness) HeartbeatState(id image.BrokerID) (BrokerHeartbeatState, bool) {
	if i, ok := lv.find(id); ok {
		return lv.states[i], true
	}
	return BrokerHeartbeatState{}, false
}

func (lv Liveness) find(id image.BrokerID) (int, bool) {
	return slices.BinarySearchFunc(lv.states, id, func(b BrokerHeartbeatState, id image.BrokerID) int { return int(b.Broker) - int(id) })
}

// with returns a copy of lv in which the state of one broker is different. The function change modifies this state. If
// lv does not contain the broker, the copy contains a new state for it.
func (lv Liveness) with(id image.BrokerID, change func(*BrokerHeartbeatState)) Liveness {
	i, ok := lv.find(id)
	next := Liveness{lastTick: lv.lastTick}
	if ok {
		next.states = slices.Clone(lv.states)
	} else {
		fresh := BrokerHeartbeatState{Broker: id, MetadataOffset: image.NoOffset, SettledOffset: image.NoOffset}
		next.states = slices.Insert(slices.Clone(lv.states), i, fresh)
	}
	change(&next.states[i])
	return next
}

// HeartbeatReceived records a heartbeat.
func (lv Liveness) HeartbeatReceived(id image.BrokerID, now time.Time, offset image.MetadataOffset, chain image.Chain) Liveness {
	return lv.with(id, func(b *BrokerHeartbeatState) { b.LastContact, b.MetadataOffset, b.Chain = now, offset, chain })
}

// Contact is a heartbeat that has arrived and may still wait for a decision.
type Contact struct {
	Heartbeat *controllerpb.BrokerHeartbeatRequest
	// At is the time of its arrival.
	At time.Time
}

// Contacts extends the sessions of the brokers in newest. It is used for heartbeats that may still wait for a decision.
// [BrokerHeartbeat] later processes their offsets and requested states. A heartbeat that BrokerHeartbeat would refuse
// does not extend a session.
func Contacts(v View, newest map[image.BrokerID]Contact) Liveness {
	next := Liveness{states: slices.Clone(v.Liveness.states), lastTick: v.Liveness.lastTick}
	for id, c := range newest {
		i, ok := next.find(id)
		if !ok || !c.At.After(next.states[i].LastContact) {
			continue
		}
		if _, err := checkHeartbeat(v, c.Heartbeat); err == nil {
			next.states[i].LastContact = c.At
		}
	}
	return next
}

// Registered starts a new session for a broker that has registered. settled is the new SettledOffset. The broker's
// metadata offset is unknown until its next heartbeat.
func (lv Liveness) Registered(id image.BrokerID, now time.Time, settled image.MetadataOffset) Liveness {
	return lv.with(id, func(b *BrokerHeartbeatState) {
		*b = BrokerHeartbeatState{Broker: id, LastContact: now, MetadataOffset: image.NoOffset, SettledOffset: settled}
	})
}

// Unfenced records that the broker was unfenced.
func (lv Liveness) Unfenced(id image.BrokerID, now time.Time) Liveness {
	return lv.with(id, func(b *BrokerHeartbeatState) { b.UnfencedSince = now })
}

// Settled sets the SettledOffset of a broker to the offset of the record that fenced it.
func (lv Liveness) Settled(id image.BrokerID, offset image.MetadataOffset) Liveness {
	return lv.with(id, func(b *BrokerHeartbeatState) { b.SettledOffset = offset })
}

// Joined returns the broker sessions after a background decision. lv contains the sessions that the decision has
// computed. During the decision, the event loop may have received further heartbeats. These are in the argument, and
// Joined adds them to the result.
func (lv Liveness) Joined(meanwhile Liveness) Liveness {
	next := Liveness{states: slices.Clone(lv.states), lastTick: meanwhile.lastTick}
	for _, state := range meanwhile.states {
		if i, ok := next.find(state.Broker); ok && state.LastContact.After(next.states[i].LastContact) {
			next.states[i].LastContact = state.LastContact
			if next.states[i].MetadataOffset != image.NoOffset { // otherwise it may belong to an incarnation that the decision has ended
				next.states[i].MetadataOffset, next.states[i].Chain = state.MetadataOffset, state.Chain
			}
		}
	}
	return next
}

// Forgotten removes a broker that is no longer registered.
func (lv Liveness) Forgotten(id image.BrokerID) Liveness {
	i, ok := lv.find(id)
	if !ok {
		return lv
	}
	return Liveness{states: slices.Delete(slices.Clone(lv.states), i, i+1), lastTick: lv.lastTick}
}

// HasSession reports whether the broker is unfenced and its last heartbeat is not older than the timeout. A fenced
// broker never has a session.
func (lv Liveness) HasSession(b image.Broker, now time.Time, timeout time.Duration) bool {
	state, ok := lv.HeartbeatState(b.ID)
	return ok && !b.Fenced && now.Sub(state.LastContact) <= timeout
}

// Stale returns the unfenced brokers whose session has ended, ordered by their last heartbeat and then by id.
func (lv Liveness) Stale(im *image.Image, now time.Time, timeout time.Duration) []image.BrokerID {
	var stale []BrokerHeartbeatState
	for _, state := range lv.states {
		if b, ok := im.Broker(state.Broker); ok && !b.Fenced && now.Sub(state.LastContact) > timeout {
			stale = append(stale, state)
		}
	}
	slices.SortStableFunc(stale, func(a, b BrokerHeartbeatState) int { return a.LastContact.Compare(b.LastContact) })
	ids := make([]image.BrokerID, len(stale))
	for i, state := range stale {
		ids[i] = state.Broker
	}
	return ids
}

// LowestActiveOffset returns the lowest offset up to which the active brokers have applied the metadata. It includes
// only the other brokers in the pool of the broker except. It returns [image.NoOffset] if one of these brokers has not reported an offset,
// and the largest possible offset if there are no such brokers.
func (lv Liveness) LowestActiveOffset(im *image.Image, except image.BrokerID) image.MetadataOffset {
	lowest := image.MetadataOffset(math.MaxInt64)
	self, _ := im.Broker(except)
	for b := range im.Pool(self.Pool).Brokers() {
		if b.ID == except || !b.IsActive() {
			continue
		}
		state, ok := lv.HeartbeatState(b.ID)
		if !ok {
			return image.NoOffset
		}
		lowest = min(lowest, state.MetadataOffset)
	}
	return lowest
}
