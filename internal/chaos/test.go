package chaos

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// finishWait limits the time to check all records at the end of a test.
const finishWait = 5 * time.Minute

// Test injects the faults of a schedule into a cluster.
type Test struct {
	Cluster  Cluster
	Schedule Schedule
	// Rounds is the number of rounds. 0 means until For has passed, or until the context ends.
	Rounds int
	// For is the time after which no further round begins. 0 means no limit.
	For time.Duration
	// Stop ends the current round early when it is closed, and no further round begins. All checks still run. It may be nil.
	Stop <-chan struct{}
	// Load is set to run clients that check the guarantees of the cluster. They use the topics and groups whose names
	// begin with "chaos-" and "churn-".
	Load bool
	// RecoveryMax is the longest permitted time from the end of all faults until the cluster has recovered.
	RecoveryMax time.Duration
	// Usage returns the resources of a node. With Load, they must return to their level after each round.
	Usage func(ctx context.Context, node int) (Usage, error)
	// Progress receives the report of each round. It may be nil.
	Progress func(RoundReport)
}

// Run runs the test. The error contains all broken rules. If ctx ends, Run ends all faults, and omits the checks at the end
// of the test.
func (t Test) Run(ctx context.Context) (r Report, err error) {
	access := t.Cluster.Access()
	observer := Observe(access)
	defer observer.Stop()
	var l *load
	if t.Load {
		start, cancel := context.WithTimeout(ctx, t.RecoveryMax)
		defer cancel()
		if l, err = startLoad(start, t.Cluster, t.Schedule.Seed); err != nil {
			return r, fmt.Errorf("start the clients: %w", err)
		}
		defer l.stop()
		if _, _, err = l.groupPauses(start, time.Now()); err == nil {
			r.Level, err = t.awaitLevel(start, Level{})
		}
	}
	begun := time.Now()
	for n := 0; ctx.Err() == nil && !closed(t.Stop) && err == nil && (t.Rounds == 0 || n < t.Rounds) && (t.For == 0 || time.Since(begun) < t.For); n++ {
		var round RoundReport
		round, err = t.round(ctx, n, l, observer, r.Level)
		r.Rounds = append(r.Rounds, round)
		if t.Progress != nil {
			t.Progress(round)
		}
	}
	if l == nil {
		return r, err
	}
	if err == nil && ctx.Err() == nil {
		finish, cancel := context.WithTimeout(ctx, finishWait)
		defer cancel()
		err = errors.Join(l.finish(finish), observer.Err())
	}
	r.Acknowledged = len(l.producers.Acks())
	return r, err
}

// round runs one round and checks the records that were written meanwhile.
func (t Test) round(ctx context.Context, n int, l *load, observer *Observer, level Level) (r RoundReport, err error) {
	r.Round, r.Begun = n, time.Now()
	r.Ended = r.Begun // if the preparation fails
	var from map[int32]int64
	if l != nil {
		if from, err = t.Cluster.Access().EndOffsets(ctx, recordsTopic); err != nil {
			return r, err
		}
	}
	faults := t.Schedule.Round(n)
	if len(faults) > 0 && t.Schedule.destroys(faults[0].Fault) {
		wait, cancel := context.WithTimeout(ctx, t.RecoveryMax)
		defer cancel()
		if err := AwaitRecovery(wait, t.Cluster); err != nil && ctx.Err() == nil { // an ISR may have shrunk since the last round
			return r, err
		}
	}
	r.Begun = time.Now()
	r.Faults, err = faults.runUntil(ctx, t.Stop, t.Cluster, t.RecoveryMax)
	r.Ended, r.Recovered = time.Now(), err == nil && ctx.Err() == nil
	check, cancel := context.WithTimeout(ctx, readWait)
	defer cancel()
	if err == nil {
		if err = observer.CatchUp(check); ctx.Err() != nil {
			err = nil // the test was interrupted
		}
	}
	r.Changes = observer.Changes(r.Begun, r.Ended)
	if l != nil && err == nil && ctx.Err() == nil {
		r.LongestPause = l.producers.LongestGap(r.Begun, r.Ended)
		r.GroupPause, r.PipelinePause, err = l.groupPauses(check, r.lastFault())
		if err == nil {
			err = l.check(check, from)
		}
		if err == nil {
			r.Level, err = t.awaitLevel(check, level)
		}
	}
	return r, errors.Join(err, observer.Err())
}
