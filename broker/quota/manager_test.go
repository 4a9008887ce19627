package quota

import (
	"math"
	"net/netip"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

// with returns an image with one more quota.
func with(t *testing.T, im *image.Image, e image.QuotaEntity, kind Kind, value float64) *image.Image {
	d := im.Fork()
	if err := d.Replay(im.Offset()+1, image.QuotaID{Entity: e, Key: kind.String()}.Record(&value)); err != nil {
		t.Fatal(err)
	}
	return d.Seal(im.Offset()+1, 0)
}

// Each entity takes precedence over the previous ones. Clients share a bucket if they differ only in a part that the
// entity does not have.
func TestPrecedenceAndSharing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		eve, app, each := image.QuotaNamed("eve"), image.QuotaNamed("app"), image.QuotaDefault()
		m, im := NewManager(env.OS("").Clock), image.Empty()
		var c *Client
		for i, e := range []image.QuotaEntity{
			{ClientID: each}, {ClientID: app}, {User: each}, {User: each, ClientID: each}, {User: each, ClientID: app},
			{User: eve}, {User: eve, ClientID: each}, {User: eve, ClientID: app},
		} {
			time.Sleep(time.Minute)
			im = with(t, im, e, Produce, float64(i+1))
			c = m.Client(im, "eve", "app", c)
			if delay := c.Use(Produce, 12*int64(i+1)); delay != 2*time.Second || c.Has(Fetch) {
				t.Errorf("%v: delay %v for the use of 12 s", e, delay)
			}
			otherUser, otherID := m.Client(im, "alice", "app", c).Use(Produce, 0), m.Client(im, "eve", "other", c).Use(Produce, 0)
			if (otherUser > 0) != e.User.IsZero() || (otherID > 0) != e.ClientID.IsZero() {
				t.Errorf("%v: delay %v for another user, %v for another client id", e, otherUser, otherID)
			}
		}
	})
}

func TestBucketsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, im := NewManager(env.OS("").Clock), with(t, image.Empty(), image.QuotaEntity{ClientID: image.QuotaDefault()}, Fetch, 1)
		idle := m.Client(im, "eve", "idle", nil)
		m.Client(im, "eve", "in debt", nil).Use(Fetch, 3000)
		var delay time.Duration
		for i := range bucketsMax {
			delay = m.Client(im, "eve", strconv.Itoa(i), nil).Use(Fetch, 10)
		}
		if len(m.buckets) != bucketsMax+1 || delay == 0 {
			t.Errorf("%d buckets, delay %v; want one shared bucket beyond the limit", len(m.buckets), delay)
		}
		time.Sleep(idleMax + time.Minute)
		m.Client(im, "eve", "idle", nil).Use(Fetch, 20)
		if len(m.buckets) != 2 || m.Client(im, "eve", "idle", idle).Use(Fetch, 0) == 0 {
			t.Errorf("%d buckets; want the one in debt, and a new one that the idle connection uses too", len(m.buckets))
		}
	})
}

func TestExtremeQuotas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for value, want := range map[float64]time.Duration{math.SmallestNonzeroFloat64: time.Second, math.MaxFloat64: 0} {
			im := with(t, image.Empty(), image.QuotaEntity{User: image.QuotaDefault()}, RequestTime, value)
			im = with(t, im, image.QuotaEntity{IP: image.QuotaDefault()}, connections, value)
			m, address := NewManager(env.OS("").Clock), netip.IPv6Loopback()
			if delay := m.Client(im, "eve", "", nil).Use(RequestTime, math.MaxInt64); delay != want {
				t.Errorf("quota %v: delay %v, want %v", value, delay, want)
			}
			if first, second := m.Connect(im, address), m.Connect(im, address); first != 0 || second != want {
				t.Errorf("quota %v: delays of connections %v and %v, want 0 and %v", value, first, second, want)
			}
		}
	})
}

func TestRequestsDoNotAllocate(t *testing.T) {
	m := NewManager(env.OS("").Clock)
	for _, im := range []*image.Image{image.Empty(), with(t, image.Empty(), image.QuotaEntity{User: image.QuotaDefault()}, Produce, 1)} {
		var c *Client
		if n := testing.AllocsPerRun(100, func() { c = m.Client(im, "eve", "app", c); c.Use(Produce, 1) }); n > 0 {
			t.Errorf("%d quotas: %v allocations for each request", im.ClientQuotaCount(), n)
		}
	}
}
