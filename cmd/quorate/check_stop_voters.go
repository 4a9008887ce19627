package main

import (
	"context"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/env"
)

// catchUpMax limits how long `check stop` waits for voters to apply the newest entries. A voter that follows the leader
// needs some milliseconds. catchUpPause is the time between two checks.
const (
	catchUpMax   = 500 * time.Millisecond
	catchUpPause = 50 * time.Millisecond
)

// caughtUpStatuses returns the status of the controllers, and the highest Raft index that a leader had applied at the
// first request. It repeats the request for a short time while a voter other than stopped has not applied this index.
func caughtUpStatuses(ctx context.Context, c *client.Client, stopped int32) (answers []client.Answer, committed int64) {
	answers = c.Statuses(ctx)
	for _, a := range answers {
		if a.Status.GetState() == "leader" {
			committed = max(committed, int64(a.Status.GetAppliedIndex()))
		}
	}
	voters := map[string]bool{}
	for _, a := range answers {
		for _, m := range a.Status.GetMembers() {
			if m.GetVoter() && m.GetNodeId() != stopped {
				voters[string(m.GetDirectoryId())] = true
			}
		}
	}
	isBehind := func(a client.Answer) bool {
		return a.Status.GetState() == "follower" && voters[string(a.Status.GetDirectoryId())] && int64(a.Status.GetAppliedIndex()) < committed
	}
	for begun := time.Now(); time.Since(begun) < catchUpMax && slices.ContainsFunc(answers, isBehind) && env.Sleep(ctx, catchUpPause); {
		answers = c.Statuses(ctx)
	}
	return answers, committed
}
