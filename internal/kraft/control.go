package kraft

import (
	"fmt"

	"github.com/quorate/quorate/fsm/image"
)

// Control is a control record.
type Control struct {
	Type ControlType
	// Voters are the voters in a record of the type [ControlVoters]. A change of the leader also lists them, but without
	// endpoints, and with directories only from its version 1 on.
	Voters []Voter
	// TimeMs is the time of the last record that a snapshot contains. Only the header has it.
	TimeMs int64
}

// DecodeControl decodes a record of a control batch.
func DecodeControl(key, value []byte) (Control, error) {
	k, r := &reader{rest: key}, &reader{rest: value}
	keyVersion, c, version := k.int16(), Control{Type: ControlType(k.int16())}, r.int16()
	switch {
	case k.end() != nil || keyVersion != 0:
		return Control{}, fmt.Errorf("a control record has the invalid key %.8x", key)
	case c.Type == ControlLeaderChange && (version == 0 || version == 1):
		voter := func() Voter {
			v := Voter{ID: r.int32()}
			if version == 1 {
				v.Directory = r.uuid()
			}
			r.tagged()
			return v
		}
		r.int32() // the leader
		c.Voters = array(r, 5, voter)
		array(r, 5, voter) // those that have voted for the leader
	case version != 0 || c.Type < ControlSnapshotHeader || c.Type > ControlVoters:
		return Control{}, fmt.Errorf("a control record has the unknown type %d, version %d", c.Type, version)
	case c.Type == ControlSnapshotHeader:
		c.TimeMs = r.int64()
	case c.Type == ControlVersion:
		if v := r.int16(); v != 0 && v != 1 {
			return Control{}, fmt.Errorf("a control record has the unknown kraft.version %d", v)
		}
	case c.Type == ControlVoters:
		c.Voters = array(r, 27, r.voter)
	}
	if r.tagged(); r.end() != nil {
		return Control{}, fmt.Errorf("a control record of type %d is invalid: %w", c.Type, r.err)
	}
	return c, nil
}

func (r *reader) voter() Voter {
	v := Voter{ID: r.int32(), Directory: r.uuid()}
	v.Endpoints = array(r, 5, func() image.Listener {
		l := image.Listener{Name: r.string(), Host: r.string(), Port: r.port()}
		r.tagged()
		return l
	})
	r.take(4) // the range of kraft.version
	r.tagged()
	r.tagged()
	return v
}
