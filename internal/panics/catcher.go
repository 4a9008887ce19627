package panics

import (
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/loglimit"
)

// ErrPanicked is the error for the sender of a request whose handler has panicked.
var ErrPanicked = errors.New("the request has failed because of a bug in the node: report it with the stack from the node's log")

// stateful matches the functions in a stack trace that belong to packages with shared mutable state.
var stateful = regexp.MustCompile(`(?m)^github\.com/quorate/quorate/(broker/(log|replicas?|coordinator|transactions)|quorum/(raftnode|membership|history)|fsm)\.`)

// Catcher recovers from the panics of one node. The nil Catcher recovers from none, so tests do not hide them.
type Catcher struct {
	logger *slog.Logger
	limit  *loglimit.Logger
	count  atomic.Int64
}

// NewCatcher returns a Catcher that writes to logger.
func NewCatcher(logger *slog.Logger, now func() time.Time) *Catcher {
	return &Catcher{logger: logger, limit: loglimit.New(logger, now, time.Minute)}
}

// Count returns the number of recovered panics.
func (c *Catcher) Count() int64 {
	if c == nil {
		return 0
	}
	return c.count.Load()
}

// Recover stops a panic and calls fail, which must end the request. It works only if it is deferred directly.
func (c *Catcher) Recover(request string, fail func()) {
	if c == nil {
		return
	}
	value := recover()
	if value == nil {
		return
	}
	stack := debug.Stack()
	if stateful.Match(stack) {
		panic(value)
	}
	c.count.Add(1)
	if repeated, ok := c.limit.Allow(request); ok {
		c.logger.Error("panic: the request has failed, the node continues", "request", request, "value", fmt.Sprintf("%.256v", value),
			"repeated", repeated, "stack", string(stack))
	}
	fail()
}
