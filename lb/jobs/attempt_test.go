package jobs_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb/jobs"
)

// A fake clock cannot pause a process. Its timers all fire, so the other side gets the blame at once.
func TestAttemptOfARunningProcessIsNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		err := jobs.Attempt(t.Context(), time.Second, func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		})

		if err == nil || time.Since(began) != time.Second {
			t.Errorf("Attempt = %v after %s; want a timeout after 1s", err, time.Since(began))
		}
	})
}
