package gate_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate/internal/security/certs"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

func TestItemsOfARequestAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startEcho(t)
		send := s.open(t.Context(), s.as(certs.Request{Name: "eve"}), controllerpb.OperatorApi_CreateTopics_FullMethodName)
		for i, want := range []string{"ok", "unavailable"} {
			topic := &controllerpb.CreatableTopic{Configs: slices.Repeat([]*controllerpb.ConfigEntry{{}}, 299_999+i)}
			if got := send(&controllerpb.CreateTopicsRequest{Topics: []*controllerpb.CreatableTopic{topic}}); got != want {
				t.Errorf("%d configs: got %s, want %s", len(topic.Configs), got, want)
			}
		}
	})
}

func TestCallsOfAUserAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startEcho(t)
		open := func(ctx context.Context, user string, want int) {
			t.Helper()
			cc, got := s.as(certs.Request{Name: user}), 0
			for range 20 {
				if s.open(ctx, cc, controllerpb.ReaderApi_DescribeTopics_FullMethodName)(new(controllerpb.DescribeTopicsRequest)) == "ok" {
					got++
				}
			}
			if got != want {
				t.Errorf("%s has opened %d calls, want %d", user, got, want)
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		open(ctx, "eve", 16)
		open(ctx, "eve", 0)
		open(ctx, "bob", 16)
		open(ctx, "admin", 20)
		cancel()
		synctest.Wait()
		open(t.Context(), "eve", 16)
	})
}
