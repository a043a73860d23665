package channel

import (
	"context"
	"math/rand/v2"
	"time"
)

// stableTime is how long an attempt must last for the next backoff to be short again.
const stableTime = 30 * time.Second

// backoff is the time between attempts, which doubles from min to max.
type backoff struct{ min, max, last time.Duration }

// wait waits after an attempt that has lasted for some time, or until ctx ends. It takes up to a
// quarter off, so that channels that failed together do not retry together.
func (b *backoff) wait(ctx context.Context, lasted time.Duration) {
	if lasted >= stableTime {
		b.last = 0
	}
	b.last = min(max(2*b.last, b.min), b.max)
	select {
	case <-ctx.Done():
	case <-time.After(b.last - rand.N(b.last/4)):
	}
}
