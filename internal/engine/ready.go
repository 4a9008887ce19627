package engine

import (
	"fmt"
	"time"

	"github.com/quorate/quorate/broker/lifecycle"
	"github.com/quorate/quorate/fsm/image"
)

// Ready reports whether the broker serves requests. If it does not, reason is the cause. Any goroutine may call it at
// any time.
func (m *Member) Ready() (ok bool, reason string) {
	v := m.Lifecycle.View()
	if alarm := m.Follower.Alarm(); alarm != "" {
		return false, alarm
	}
	switch v.State {
	case lifecycle.Running:
		if why := m.whyNotServing(v); why != "" {
			return false, why
		}
		return true, "ready"
	case lifecycle.NotRunning:
		return false, "not started"
	case lifecycle.Starting:
		return false, m.whyStarting(v)
	case lifecycle.Recovery:
		if !m.serving.Load() {
			return false, "logs are being recovered"
		}
		if why := m.Delay.Load(); why != nil {
			return false, *why
		}
		return false, withError("waiting to be unfenced", v.LastError)
	default:
		return false, "shutting down: " + v.State.String()
	}
}

// whyNotServing returns the reason why a broker in state RUNNING is not ready, or "" if it is ready. Possible reasons
// are:
//
//   - The broker is not registered any more.
//   - Another process has registered with the same broker id.
//   - The broker is fenced.
//   - No controller has answered a heartbeat within SessionTimeout, so the broker must assume that it is fenced.
func (m *Member) whyNotServing(v lifecycle.View) string {
	known, ok := m.Newest.Image().Broker(m.cfg.ID)
	silence := m.cfg.Env.Now().Sub(v.LastHeartbeat)
	switch {
	case !ok:
		return fmt.Sprintf("broker %d was unregistered while it was running: restart it to register it again, or stop it", m.cfg.ID)
	case known.Epoch != v.Epoch:
		return fmt.Sprintf("another process has registered broker %d, with broker epoch %d; this one has %d: stop one of the two", m.cfg.ID, known.Epoch, v.Epoch)
	case v.Fenced || known.Fenced:
		return withError("the broker is fenced", v.LastError)
	case silence > m.cfg.SessionTimeout:
		return withError(fmt.Sprintf("no controller has answered a heartbeat for %v, so the broker acts as if it were fenced", silence.Round(time.Millisecond)), v.LastError)
	}
	return ""
}

// whyStarting returns a description of what a broker in state STARTING waits for.
func (m *Member) whyStarting(v lifecycle.View) string {
	at, kept := m.Newest.Image().Position(), image.NoPosition
	if p := m.keptAt.Load(); p != nil {
		kept = *p
	}
	switch {
	case m.Lifecycle.IsRegistering():
		return withError("registering with the active controller", v.LastError)
	case at.Compare(kept) < 0:
		return fmt.Sprintf("the metadata is at offset %d%s, but this broker has already applied offset %d%s: "+
			"until the metadata is there again, the broker leads no partition and deletes nothing; check that the controllers belong to this cluster",
			at.Offset, ofLineage(at), kept.Offset, ofLineage(kept))
	default:
		return fmt.Sprintf("following the metadata, at offset %d", at.Offset)
	}
}

// ofLineage returns the lineage of a metadata position (the number of offline recoveries of the quorum before it) as
// text for a message, or "" for 0.
func ofLineage(p image.Position) string {
	if p.Lineage == 0 {
		return ""
	}
	return fmt.Sprintf(" of lineage %d", p.Lineage)
}

func withError(text, err string) string {
	if err == "" {
		return text
	}
	return text + ": " + err
}
