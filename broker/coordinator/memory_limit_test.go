package coordinator

import "testing"

func TestLoadsDoNotRaiseTheMemoryLimitForever(t *testing.T) {
	m := NewMemory(1000)
	m.count(0, 2000, true)
	m.count(2000, 2200, false)
	m.count(0, 0, true)
	if _, _, limit := m.allow(0, 0, false); limit != 2200 {
		t.Errorf("the limit is %d after the load of an empty partition, want 2200", limit)
	}
	m.count(2200, 0, false)
	if _, _, limit := m.allow(0, 0, false); limit != 1000 {
		t.Errorf("the limit is %d after the state was removed, want 1000", limit)
	}
}
