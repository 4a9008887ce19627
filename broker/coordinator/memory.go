package coordinator

import (
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/broker/coordinator/machine"
)

// Memory limits the memory that clients can occupy in the coordinators of a broker. The limit applies to the state of
// all groups and transactional ids together, including requests that wait for other clients.
//
// State that is loaded from the log is never refused, so after a failover the state can be larger than the limit.
type Memory struct {
	limit int64

	mu   sync.Mutex
	used int64
	// loaded is the part of used that loads have added, together with the part below the limit. Growth above the limit
	// does not count. Otherwise each load would raise the limit again.
	loaded int64
}

// NewMemory returns a Memory with a limit in bytes.
func NewMemory(limit int64) *Memory { return &Memory{limit: limit} }

// Used returns the estimated memory of the state in bytes.
func (m *Memory) Used() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.used
}

// reservedPart is the part of the memory that only existing groups and transactional ids can use. So they continue while
// clients that use new ids are refused. After a failover they can also use this part more than what was loaded.
const reservedPart = 10

// allow reports whether the state of a partition may change its size. creates reports whether this creates a group or a
// transactional id. allow also returns the used memory and the limit.
func (m *Memory) allow(before, after int64, creates bool) (ok bool, used, limit int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	limit = max(m.limit, m.loaded+m.loaded/reservedPart)
	if creates {
		limit = m.limit - m.limit/reservedPart
	}
	return m.used-before+after <= limit, m.used, limit
}

// count records that a partition has changed the size of its state.
func (m *Memory) count(before, after int64, isLoaded bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if isLoaded {
		m.loaded = max(m.loaded, min(m.limit, m.used)) + after - before
	}
	m.used += after - before
	m.loaded = min(m.loaded, m.used)
}

// errMemory is the reason why a request was refused. Clients repeat the request later.
var errMemory = fmt.Errorf("%w: the memory of the coordinators is used up", kerr.CoordinatorNotAvailable)

// checkMemory returns errMemory if a call needs memory that is not available. size is the size of the state before the
// call. Timers are never refused, because they end sessions and transactions.
func (p *partition[M]) checkMemory(e *event, out machine.Output, size int64) error {
	now := p.newest.Size()
	if e.reply == nil || now <= size {
		return nil
	}
	ok, used, limit := p.c.cfg.Memory.allow(p.counted, now, out.Creates)
	if ok {
		return nil
	}
	p.c.warnings.Warn("memory", "the memory of the coordinators is used up; requests that need more are refused: increase coordinator.memory.max.bytes, or delete groups that are not needed",
		"topic", p.c.cfg.Topic, "partition", p.id.Partition, "request", fmt.Sprintf("%T", e.call.Request), "requestBytes", now-size, "usedBytes", used, "limit", limit)
	p.report(cause{kind: noMemory}, "requests are refused, because the coordinators use %d bytes: increase coordinator.memory.max.bytes, or delete groups that are not needed", used)
	return errMemory
}

// countMemory updates the used memory after a change of the state to a size.
func (p *partition[M]) countMemory(size int64, isLoaded bool) {
	p.c.cfg.Memory.count(p.counted, size, isLoaded)
	if size < p.counted {
		p.solved(noMemory)
	}
	p.counted = size
}
