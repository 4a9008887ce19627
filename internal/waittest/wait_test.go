package waittest

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestPausesGrowUpToTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun, checks := time.Now(), 0
		Pauses{time.Second, 4 * time.Second}.For(t, time.Minute, "five checks", True(func() bool { checks++; return checks == 5 }))
		if took, want := time.Since(begun), (1+2+4+4)*time.Second; took != want {
			t.Errorf("took %v, want %v", took, want)
		}
	})
}

func TestEndOfTheWaitDoesNotHideTheReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		reason, checks := errors.New("not ready"), 0
		err := Short.Until(ctx, func() error {
			if checks++; checks < 3 {
				return reason
			}
			<-ctx.Done()
			return ctx.Err()
		})
		if err != reason {
			t.Errorf("got %v, want %v", err, reason)
		}
	})
}
