package waittest

import (
	"context"
	"errors"
	"testing"
	"time"
)

// Pauses are the pauses between two checks. The first one is Min, and each further one is twice as long, up to Max.
type Pauses struct{ Min, Max time.Duration }

// Short are the pauses of [For]. A condition that is true soon costs little time, and a late one costs few checks.
var Short = Pauses{time.Millisecond, 50 * time.Millisecond}

// Until calls check until it returns nil or ctx ends. It returns the last error that the end of ctx has not caused.
func (p Pauses) Until(ctx context.Context, check func() error) error {
	err := check()
	for pause := p.Min; err != nil; pause = min(2*pause, p.Max) {
		select {
		case <-ctx.Done():
			return err
		case <-time.After(pause):
		}
		if next := check(); next == nil || ctx.Err() == nil {
			err = next
		}
	}
	return nil
}

// For calls check until it returns nil. If this takes longer than limit, the test fails with the last error.
func (p Pauses) For(t testing.TB, limit time.Duration, what string, check func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), limit) // the context of t has ended during a cleanup
	defer cancel()
	if err := p.Until(ctx, check); err != nil {
		t.Fatalf("%s: not within %v: %v", what, limit, err)
	}
}

// For is [Pauses.For] with the pauses [Short].
func For(t testing.TB, limit time.Duration, what string, check func() error) {
	t.Helper()
	Short.For(t, limit, what, check)
}

// True returns a check that succeeds when condition returns true.
func True(condition func() bool) func() error {
	return func() error {
		if !condition() {
			return errors.New("the condition is false")
		}
		return nil
	}
}
