package kafka

import (
	"strings"
	"testing"
)

func TestConfigValidateNamesTheField(t *testing.T) {
	ok := DefaultConfig()
	if err := ok.Validate(); err != nil {
		t.Fatalf("the defaults are refused: %v", err)
	}
	for field, change := range map[string]func(*Config){
		"ConnectionsMax":           func(c *Config) { c.ConnectionsMax = 0 },
		"ConnectionsPerAddressMax": func(c *Config) { c.ConnectionsPerAddressMax = c.ConnectionsMax + 1 },
		"IdleMax":                  func(c *Config) { c.IdleMax = 0 },
		"StallMax":                 func(c *Config) { c.StallMax = -1 },
		"ShutdownMax":              func(c *Config) { c.ShutdownMax = 0 },
		"RequestBytesMax":          func(c *Config) { c.RequestBytesMax = 100 },
		"ControlBytesMax":          func(c *Config) { c.ControlBytesMax = c.RequestBytesMax + 1 },
		"PendingMax":               func(c *Config) { c.PendingMax = 0 },
		"BufferedBytesMax":         func(c *Config) { c.BufferedBytesMax = smallFrame },
		"DecodedBytesMax":          func(c *Config) { c.DecodedBytesMax = decodedBytesMax - 1 },
		"LargeBufferedBytesMax":    func(c *Config) { c.LargeBufferedBytesMax = int64(c.RequestBytesMax) - 1 },
		"FetchBytesMax":            func(c *Config) { c.FetchBytesMax = 0 },
		"FetchingBytesMax":         func(c *Config) { c.FetchingBytesMax = int64(c.FetchBytesMax) - 1 },
		"WaitMax":                  func(c *Config) { c.WaitMax = 0 },
		"ForwardedMax":             func(c *Config) { c.ForwardedMax = 0 },
		"ForwardMax":               func(c *Config) { c.ForwardMax = 0 },
		"EveryBrokerMax":           func(c *Config) { c.EveryBrokerMax = 0 },
	} {
		c := DefaultConfig()
		change(&c)
		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), "kafka: "+field+" ") {
			t.Errorf("%s: %v", field, err)
		}
	}
}

func TestFetchBudget(t *testing.T) {
	var b fetchBudget
	b.left.Store(100)
	for _, c := range []struct {
		n      int
		always bool
		want   bool
	}{{60, false, true}, {60, false, false}, {40, false, true}, {1, false, false}, {30, true, true}} {
		if got := b.take(c.n, c.always); got != c.want {
			t.Errorf("take %+v: %v", c, got)
		}
	}
	b.give(130)
	if !b.take(100, false) || b.take(1, false) {
		t.Error("not all was left after all was given back")
	}
}

func TestBufferPoolClasses(t *testing.T) {
	var p bufferPool
	for _, size := range []int{1, 4 << 10, 4<<10 + 1, 1 << 20, 1<<20 + 1, 100 << 20} {
		b := p.get(size)
		if len(b) != 0 || cap(b) < size || size <= smallFrame && cap(b) > smallFrame {
			t.Errorf("buffer for %d bytes has length %d and capacity %d", size, len(b), cap(b))
		}
		p.put(b)
	}
}

// A response keeps a limited number of files open. Further records are copied while the budget lasts.
func TestFetchMemory(t *testing.T) {
	for budget, want := range map[int64][3]int{0: {0, 1024, 976}, 1 << 20: {262, 1024, 714}, 256 << 20: {976, 1024, 0}} {
		var b fetchBudget
		b.left.Store(budget)
		m, got := fetchMemory{budget: &b}, [3]int{} // copied, sent from files, left out
		for range 2000 {
			records := &fakeRecords{b: make([]byte, 1000)}
			p := fetchedPartition{ReadResult: ReadResult{Records: records}}
			switch m.place(&p); {
			case p.Records == nil:
				got[2] += records.released
			case p.fromFile:
				got[1]++
			default:
				got[0]++
			}
		}
		if b.give(m.held); got != want || b.left.Load() != budget {
			t.Errorf("budget %d: %v, want %v; %d bytes are left afterwards", budget, got, want, b.left.Load())
		}
	}
}
