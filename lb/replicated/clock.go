package replicated

import (
	"context"
	"sync/atomic"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// logClock gives the log's time where [Node.Now] cannot be called, such as inside [Node.View]. It is safe for
// concurrent use, and shows the wall clock until it is set.
type logClock struct{ last atomic.Pointer[clockReading] }

type clockReading struct{ log, local time.Time }

func (c *logClock) set(logTime time.Time) { c.last.Store(&clockReading{logTime, time.Now()}) }

func (c *logClock) now() time.Time {
	last := c.last.Load()
	if last == nil {
		return time.Now()
	}

	return last.log.Add(time.Since(last.local))
}

// logAhead returns by how much the log's time is ahead of this peer's wall clock, in whole seconds.
func logAhead(node Node) time.Duration { return time.Until(node.Now()).Truncate(time.Second) }

// drainUntil converts the deadline of a drain from this peer's clock to the log's time. Zero stays zero.
func (s *sharedLog) drainUntil(ctx context.Context, id lb.OriginID, deadline time.Time) (time.Time, error) {
	node, err := s.running()
	if err != nil || deadline.IsZero() {
		return deadline, err
	}

	// A follower learns the log's time from a new entry. This one does only what is overdue anyway.
	_, err = node.Propose(ctx, fsm.DrainOver{ID: id})
	if err != nil {
		return deadline, undecided(err)
	}

	return deadline.Add(logAhead(node)), nil
}
