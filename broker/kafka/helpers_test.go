package kafka_test

import (
	"testing"
	"time"

	"github.com/quorate/quorate/internal/waittest"
)

// waitFor waits for a condition that another goroutine brings about.
func waitFor(t *testing.T, cond func() bool) {
	t.Helper()
	waittest.For(t, 10*time.Second, "the condition", waittest.True(cond))
}
