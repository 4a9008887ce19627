package certs

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestHostsAreServedRoundRobin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		flooding, other := netip.MustParsePrefix("192.0.2.1/32"), netip.MustParsePrefix("192.0.2.2/32")
		s := newFairSemaphore(1)
		for s.queueOf(flooding) == s.queueOf(other) {
			s = newFairSemaphore(1)
		}
		for range 100 {
			go func() {
				if s.acquire(t.Context(), flooding) {
					time.AfterFunc(time.Second, s.release)
				}
			}()
		}
		synctest.Wait()
		if began := time.Now(); !s.acquire(t.Context(), other) || time.Since(began) != 2*time.Second {
			t.Errorf("the other host has waited for %v, want 2s", time.Since(began))
		}
	})
}
