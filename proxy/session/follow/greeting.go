package follow

import (
	"context"
	"io"
	"time"

	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/panics"
)

const (
	// slowGreeting is when CloseIfGone begins to look. A healthy origin has answered by then, so its clients cost one timer.
	slowGreeting = time.Second
	greetingPoll = 100 * time.Millisecond
)

// CloseIfGone closes a session's first connection if the stream leaves the origin before that has answered. The kernel
// also accepts for an origin that hangs. stop ends the watch, and reports whether the connection is still open.
func CloseIfGone(ctx context.Context, session proxy.Session, conn io.Closer) (stop func() (isOpen bool)) {
	origin := session.Origin().ID
	watching, end := context.WithCancel(ctx)
	wasClosed := make(chan bool, 1)

	timer := time.AfterFunc(slowGreeting, func() {
		defer close(wasClosed)
		defer panics.Recover(nil) // the connection has a timeout too

		for session.Targets().Role(origin) != proxy.Gone {
			if !jobs.Sleep(watching, greetingPoll) {
				return
			}
		}

		wasClosed <- true
		_ = conn.Close()
	})

	return func() bool {
		end()

		return timer.Stop() || !<-wasClosed
	}
}
