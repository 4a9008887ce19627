package console

import (
	"testing"

	"github.com/quorate/quorate/internal/chaos"
)

func TestNodeThatIsCutOff(t *testing.T) {
	s := &faultState{Faults: []chaos.Fault{cutOff("2")}}
	if state, b := s.badge(chaos.Node{ID: 2, State: chaos.Running}), s.cutButton("2"); state.Level != "bad" || b.Fault != `{"kind":"heal","node":"2","peer":"*"}` {
		t.Errorf("node 2: %v, %v", state, b)
	}
	if state, b := s.badge(chaos.Node{ID: 1, State: chaos.Running}), s.cutButton("1"); state.Level != "ok" || b.Text != "Cut off" {
		t.Errorf("node 1: %v, %v", state, b)
	}
}
