//go:build full && unix

package jobs_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"srsx/lb/jobs"
)

func TestPauseOfThisProcessIsNotTheOtherSidesTimeout(t *testing.T) {
	calls := 0
	err := jobs.Attempt(t.Context(), 200*time.Millisecond, func(ctx context.Context) error {
		calls++
		if calls > 1 {
			return nil
		}

		pause := fmt.Sprintf("kill -STOP %d; sleep 0.3; kill -CONT %[1]d", os.Getpid())
		_ = exec.CommandContext(context.WithoutCancel(ctx), "sh", "-c", pause).Run()
		<-ctx.Done()

		return ctx.Err()
	})
	if err != nil {
		t.Errorf("Attempt = %v; want a second call", err)
	}
}
