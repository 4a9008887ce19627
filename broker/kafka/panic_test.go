package kafka_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/kafka"
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/internal/panics"
)

// unencodable is a response that panics on the writer's goroutine.
type unencodable struct{ kmsg.Response }

// A panic closes only the connection of its request, on each goroutine that works for a request.
func TestPanicEndsOneConnection(t *testing.T) {
	logged := make(lines, 10)
	catcher := panics.NewCatcher(slog.New(slog.NewTextHandler(logged, nil)), time.Now)
	r := start(t, func(c *kafka.Config) { c.Panics = catcher })
	r.b.Refuse = func() error { panic("in a forwarded request") }
	r.b.Coordinate = func(_ int32, request any, reply func(any, error)) {
		if _, ok := request.(*kmsg.HeartbeatRequest); ok {
			panic("in a handler")
		}
		reply(unencodable{}, nil)
	}
	other := r.dial()
	for range 2 {
		for _, req := range []kmsg.Request{&kmsg.HeartbeatRequest{}, &kmsg.UnregisterBrokerRequest{}, &kmsg.LeaveGroupRequest{}} {
			w := r.dial()
			if w.send(req); !w.isClosed() {
				t.Errorf("%T: the connection is open", req)
			}
			do[*kmsg.MetadataResponse](other, allTopics())
		}
	}
	if catcher.Count() != 6 || r.closes("panic") != 6 || len(logged) != 3 || !strings.Contains(string(<-logged), "panic_test.go") {
		t.Errorf("%d panics closed %v connections, want 6, and 3 lines with stacks", catcher.Count(), r.closes("panic"))
	}
}

// After a panic in a log, its state may be inconsistent, so the process must end.
func TestPanicInALogIsNotRecovered(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("the panic was recovered")
		}
	}()
	defer panics.NewCatcher(slog.New(slog.DiscardHandler), time.Now).Recover("Produce", func() {})
	_ = (*log.Log)(nil).Flush()
}
