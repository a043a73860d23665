package channel

import (
	"context"
	"time"

	"srsx/lb/jobs"
)

// backoff takes up to a quarter off each delay, so that channels that failed together do not retry together.
func backoff(first, slowest time.Duration) jobs.Backoff {
	return jobs.Backoff{Min: first, Max: slowest, Jitter: 0.25}
}

// awaitRetry waits after a failed attempt that began at some time, and reports whether ctx goes on.
func awaitRetry(ctx context.Context, retry *jobs.Backoff, began time.Time) bool {
	if time.Since(began) >= stableTime {
		retry.Reset()
	}
	return retry.Wait(ctx)
}
