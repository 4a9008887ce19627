package quorum

import "testing"

func TestEvidenceThatAProcessHasEnded(t *testing.T) {
	for name, c := range map[string]struct {
		at            occupant
		link          linkState
		overdue, want bool
	}{
		"killed and restarted":                   {occupantSuccessor, linkEnded, false, true},
		"restarted with the controller":          {occupantSuccessor, linkNone, false, true},
		"restarted after a power loss":           {occupantSuccessor, linkOpen, true, true},
		"alive, and its name leads to a copy":    {occupantSuccessor, linkOpen, false, false},
		"restarted at another port":              {occupantNone, linkEnded, false, true},
		"the same, with the controller":          {occupantNone, linkNone, true, true},
		"alive behind a closed proxy":            {occupantNone, linkOpen, false, false},
		"the same, after a change of the quorum": {occupantNone, linkNone, false, false},
		"paused or cut off":                      {occupantUnknown, linkEnded, true, false},
	} {
		if got := hasEnded(c.at, c.link, c.overdue); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
