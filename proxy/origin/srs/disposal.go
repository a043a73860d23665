package srs

import (
	"context"
	"net/url"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/origin/kind"
)

// When a stream ends, SRS 6 and 7 close its HTTP players and wait 100 ms, for one stream after the
// other. A publisher that comes before that is over is refused, and SRS calls the stream busy from then
// on, until it restarts. A channel publishes again at once when it changes peers, so it must wait.

// disposalTime is SRS's wait for one stream, with a margin.
const disposalTime = 110 * time.Millisecond

// AwaitDisposal returns when a publisher of a stream cannot arrive during the disposal of the one
// before it. While that one is still there, SRS refuses without harm, so there is no wait.
func AwaitDisposal(ctx context.Context, c kind.Client, stream lb.Stream) {
	if !isPublished(ctx, c, stream) {
		jobs.Sleep(ctx, disposalTime)
	}
}

// isPublished asks the API of SRS's origin cluster, which is always on. It is false if that fails.
func isPublished(ctx context.Context, c kind.Client, stream lb.Stream) bool {
	if len(c.Origin.Endpoints.API) == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	var answer struct {
		Data struct{ Origin *struct{} }
	}
	// Without a coworker, SRS would look for its own address.
	query := url.Values{"vhost": {stream.VHost}, "app": {stream.App}, "stream": {stream.Name}, "coworker": {"127.0.0.1"}}
	err := c.JSON(ctx, c.Origin.Endpoints.API[0], "/api/v1/clusters?"+query.Encode(), &answer)
	return err == nil && answer.Data.Origin != nil
}

// Disposals estimates how far each origin is behind with the streams that this peer has ended. The
// zero value is ready, and safe for concurrent use.
type Disposals struct {
	mu     sync.Mutex
	doneAt map[lb.OriginID]time.Time // guarded by mu
}

// Add notes that a stream has ended. The result waits until the origin starts on that stream.
func (d *Disposals) Add(origin lb.OriginID) (awaitTurn func(context.Context)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	pending := make(map[lb.OriginID]time.Time)
	for id, doneAt := range d.doneAt {
		if doneAt.After(now) {
			pending[id] = doneAt
		}
	}
	wait := max(pending[origin].Sub(now), 0)
	pending[origin] = now.Add(wait + disposalTime)
	d.doneAt = pending
	return func(ctx context.Context) { jobs.Sleep(ctx, wait) }
}
