package quota

import (
	"hash/maphash"
	"maps"
	"math"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

const (
	// bucketsMax limits the buckets. Beyond it, new clients to which the same quota applies share one bucket.
	bucketsMax = 100_000
	// sweepInterval is the shortest time between two searches for unused buckets.
	sweepInterval = time.Minute
	// idleMax is the time after which a full bucket is removed. It is longer than a request can wait.
	idleMax = 10 * time.Minute
)

// Manager holds the buckets of one broker.
type Manager struct {
	clock env.Clock
	start time.Time
	seed  maphash.Seed
	// sweptAt is the time of the last removal of buckets. A Client from before that time must find its buckets again.
	sweptAt atomic.Int64

	mu      sync.Mutex
	buckets map[uint64]*bucket // by the hash of a bucketKey, because a client id can have 32 KiB
}

// bucketKey identifies the clients that share a bucket.
type bucketKey struct {
	kind   Kind
	value  float64
	entity image.QuotaEntity
}

// NewManager returns a manager whose buckets are all full.
func NewManager(clock env.Clock) *Manager {
	return &Manager{clock: clock, start: clock.Now(), seed: maphash.MakeSeed(), buckets: map[uint64]*bucket{}}
}

func (m *Manager) now() time.Duration { return m.clock.Now().Sub(m.start) }

// Client contains the buckets of one user with one client id. A nil *Client has no quotas.
type Client struct {
	m              *Manager
	user, clientID string
	offset         image.MetadataOffset
	sweptAt        int64
	buckets        [connections]*bucket // nil for a kind without a quota
}

// Client returns the buckets of a user, whose name has no prefix "User:". It returns previous if that is still valid.
func (m *Manager) Client(im *image.Image, user, clientID string, previous *Client) *Client {
	if im.ClientQuotaCount() == 0 {
		return nil
	}
	sweptAt := m.sweptAt.Load()
	if p := previous; p != nil && p.offset == im.Offset() && p.sweptAt == sweptAt && p.user == user && p.clientID == clientID {
		return p
	}
	c := &Client{m: m, user: user, clientID: clientID, offset: im.Offset(), sweptAt: sweptAt}
	for kind := range connections {
		c.buckets[kind] = m.find(im, kind, user, clientID)
	}
	return c
}

// In returns the buckets of the same user and client id in another image.
func (c *Client) In(im *image.Image) *Client {
	if c == nil {
		return nil
	}
	return c.m.Client(im, c.user, c.clientID, c)
}

// choices returns the parts of an entity that match a name, in order of precedence. quota is the part in the entity of
// the quota, and owner is the part in the key of the bucket. So a default quota gives each name a bucket of its own.
func choices(name string) [3]struct{ quota, owner image.QuotaName } {
	named := image.QuotaNamed(name)
	return [3]struct{ quota, owner image.QuotaName }{{named, named}, {image.QuotaDefault(), named}, {}}
}

// find returns the bucket of the most specific quota (KIP-55), or nil.
func (m *Manager) find(im *image.Image, kind Kind, user, clientID string) *bucket {
	for _, u := range choices(user) {
		for _, c := range choices(clientID) {
			if b := m.bucket(im, kind, image.QuotaEntity{User: u.quota, ClientID: c.quota}, image.QuotaEntity{User: u.owner, ClientID: c.owner}); b != nil {
				return b
			}
		}
	}
	return nil
}

// Connect counts a new connection. If the address exceeds its quota, the connection is not counted, and Connect returns
// the time after which it must be closed. Otherwise it returns 0.
func (m *Manager) Connect(im *image.Image, address netip.Addr) time.Duration {
	if im.ClientQuotaCount() == 0 {
		return 0
	}
	for _, ip := range choices(address.String()) {
		if b := m.bucket(im, connections, image.QuotaEntity{IP: ip.quota}, image.QuotaEntity{IP: ip.owner}); b != nil {
			return b.take(m.now())
		}
	}
	return 0
}

// bucket returns the bucket of an owner for the quota of an entity, or nil if the entity has no such quota.
func (m *Manager) bucket(im *image.Image, kind Kind, entity, owner image.QuotaEntity) *bucket {
	value, ok := im.ClientQuota(entity, kind.String())
	if !ok {
		return nil
	}
	key, now := maphash.Comparable(m.seed, bucketKey{kind, value, owner}), m.now()
	m.mu.Lock()
	defer m.mu.Unlock()
	if now-time.Duration(m.sweptAt.Load()) >= sweepInterval {
		maps.DeleteFunc(m.buckets, func(_ uint64, b *bucket) bool { return now-time.Duration(b.fullAt.Load()) >= idleMax })
		m.sweptAt.Store(int64(now))
	}
	if m.buckets[key] == nil && len(m.buckets) >= bucketsMax {
		key = maphash.Comparable(m.seed, bucketKey{kind, value, entity})
	}
	b := m.buckets[key]
	if b == nil {
		b = &bucket{kind: kind, rate: value * kinds[kind].unit}
		b.fullAt.Store(int64(now))
		m.buckets[key] = b
	}
	return b
}

// Has reports whether the client has a quota of this kind.
func (c *Client) Has(kind Kind) bool { return c != nil && c.buckets[kind] != nil }

// Use counts an amount, which may be 0. It returns how long the client must wait, or 0 if it is within its quota.
func (c *Client) Use(kind Kind, amount int64) time.Duration {
	if !c.Has(kind) {
		return 0
	}
	return c.buckets[kind].use(c.m.now(), amount)
}

// Burst returns the amount that the client can use at once after it was idle, at most [math.MaxInt32].
func (c *Client) Burst(kind Kind) int {
	if !c.Has(kind) {
		return math.MaxInt32
	}
	return int(min(c.buckets[kind].rate*kinds[kind].burst.Seconds(), math.MaxInt32))
}
