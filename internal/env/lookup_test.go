package env

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestSlowLookupOutlivesItsAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lookups atomic.Int32
		c := &nameCache{lookup: func(context.Context, string) ([]netip.Addr, error) {
			time.Sleep(5 * time.Second)
			switch n := lookups.Add(1); n {
			case 3:
				return nil, &net.DNSError{IsTimeout: true}
			case 4:
				return nil, &net.DNSError{IsNotFound: true}
			default:
				return []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, byte(n)})}, nil
			}
		}}
		// The first lookup is too slow, the address changes, the name server is silent, and the name is removed.
		for i, want := range []string{"", "127.0.0.1", "127.0.0.2", "127.0.0.2", ""} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			begun, got := time.Now(), ""
			if addresses, err := c.resolve(ctx, "node"); err == nil {
				got = addresses[0].String()
			}
			cancel()
			if deserves := c.awaitFirst(t.Context(), "node", begun); got != want || deserves != (i == 0) {
				t.Errorf("attempt %d: got %q, want %q; deserves more time: %v", i, got, want, deserves)
			}
			time.Sleep(6 * time.Second)
		}
	})
}

func TestEachAddressOfANameIsTried(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c := &nameCache{lookup: func(context.Context, string) ([]netip.Addr, error) {
		return []netip.Addr{netip.MustParseAddr("127.0.0.2"), netip.MustParseAddr("::ffff:127.0.0.1")}, nil
	}}
	_, port, _ := net.SplitHostPort(l.Addr().String())
	conn, err := c.dial(t.Context(), new(net.Dialer), "node:"+port)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if conn.RemoteAddr().String() != l.Addr().String() {
		t.Errorf("connected to %v", conn.RemoteAddr())
	}
}

func TestLimitOfAttemptsGrowsAfterATimeout(t *testing.T) {
	for name, c := range map[string]struct {
		// needs returns how long an attempt takes that starts at a time.
		needs func(at time.Duration) time.Duration
		err   error
		want  time.Duration
	}{
		"each attempt is slow": {func(time.Duration) time.Duration { return 5 * time.Second }, nil, 6 * time.Second},
		"the host returns":     {func(at time.Duration) time.Duration { return max(0, 10*time.Second-at) * 100 }, nil, 10 * time.Second},
		"the host refuses":     {func(at time.Duration) time.Duration { return max(0, 10*time.Second-at) * 100 }, syscall.ECONNREFUSED, 10 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			var r Redialer
			begun := time.Now()
			dial := func(ctx context.Context) (net.Conn, error) {
				if !Sleep(ctx, c.needs(time.Since(begun))) {
					return nil, ctx.Err()
				}
				conn, _ := net.Pipe()
				return conn, c.err
			}
			if _, err := r.Dial(t.Context(), "node:1", time.Second, dial); err == nil || time.Since(begun) != time.Second {
				t.Errorf("%s: the first attempt returned %v after %v", name, err, time.Since(begun))
			}
			if _, err := r.Dial(t.Context(), "node:1", time.Second, dial); !errors.Is(err, c.err) || time.Since(begun) != c.want {
				t.Errorf("%s: the second attempt returned %v after %v", name, err, time.Since(begun))
			}
		})
	}
}
