package quota

import (
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/fsm/image"
)

// Kind is a resource that a quota limits.
type Kind int

// The kinds, with the unit in which their use is measured.
const (
	Produce     Kind = iota // bytes of Produce requests
	Fetch                   // bytes of Fetch responses
	RequestTime             // nanoseconds of processing
	Mutations               // created and deleted partitions
	connections             // new connections; it applies to addresses, not to a Client
)

// kinds describes each Kind. The times match Kafka's default of 11 windows of one second.
var kinds = [...]struct {
	key string
	// unit is the use in each second that the quota 1 permits.
	unit float64
	// burst is the capacity of the bucket, as the time that the quota needs to fill it.
	burst time.Duration
	// delayMax limits one delay, so that requests of clients do not time out. A Produce request is never refused, so
	// its delay must cover the whole debt. Otherwise each further connection would raise the rate.
	delayMax time.Duration
	// debtMax limits the excess that is remembered. It is large if requests are refused until the excess is paid for.
	debtMax time.Duration
}{
	Produce:     {image.QuotaProducerByteRate, 1, 10 * time.Second, time.Hour, time.Hour},
	Fetch:       {image.QuotaConsumerByteRate, 1, 10 * time.Second, 11 * time.Second, time.Hour},
	RequestTime: {image.QuotaRequestPercentage, float64(time.Second / 100), 10 * time.Second, time.Second, 11 * time.Second},
	Mutations:   {image.QuotaMutationRate, 1, 10 * time.Second, 11 * time.Second, time.Hour},
	connections: {image.QuotaConnectionRate, 1, time.Second, time.Second, time.Hour},
}

// String returns the key of the quota, for example producer_byte_rate.
func (k Kind) String() string { return kinds[k].key }

// bucket is a token bucket that can go into debt. Its whole state is the time at which it is full again, so it needs no
// lock (the generic cell rate algorithm). Times are measured from the start of the Manager.
type bucket struct {
	kind   Kind
	rate   float64 // units in each second
	fullAt atomic.Int64
}

// cost returns the time in which the quota pays for an amount.
func (b *bucket) cost(amount int64) time.Duration {
	k := &kinds[b.kind]
	return time.Duration(min(float64(amount)*float64(time.Second)/b.rate, float64(k.burst+k.debtMax)))
}

// use removes an amount from the bucket, and returns the delay for its debt.
func (b *bucket) use(now time.Duration, amount int64) time.Duration {
	k := &kinds[b.kind]
	for {
		old := b.fullAt.Load()
		fullAt := min(max(time.Duration(old), now)+b.cost(amount), now+k.burst+k.debtMax)
		if amount == 0 || b.fullAt.CompareAndSwap(old, int64(fullAt)) {
			return min(max(fullAt-now-k.burst, 0), k.delayMax)
		}
	}
}

// take removes one token if the bucket has one or is full. Otherwise it returns the delay until it has one.
func (b *bucket) take(now time.Duration) time.Duration {
	k := &kinds[b.kind]
	for {
		old := b.fullAt.Load()
		fullAt := max(time.Duration(old), now) + b.cost(1)
		if debt := fullAt - now - k.burst; debt > 0 && time.Duration(old) > now {
			return min(debt, k.delayMax)
		}
		if b.fullAt.CompareAndSwap(old, int64(fullAt)) {
			return 0
		}
	}
}
