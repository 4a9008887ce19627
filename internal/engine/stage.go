package engine

import (
	"context"
	"sync"
)

// Stage is a set of goroutines that are stopped together.
type Stage struct {
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// NewStage returns a stage whose context has the values of ctx. The stage continues after the end of ctx, until Stop is
// called, because the broker must stop its stages in a certain order.
func NewStage(ctx context.Context) *Stage {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	return &Stage{ctx: ctx, cancel: cancel}
}

// Run starts a goroutine. The context of f ends when the stage is stopped.
func (s *Stage) Run(f func(context.Context)) { s.wg.Go(func() { f(s.ctx) }) }

// Stop stops the goroutines of the stage and waits for them. It may be called more than once.
func (s *Stage) Stop() {
	s.cancel()
	s.wg.Wait()
}
