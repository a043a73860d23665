package follow

import (
	"time"

	"srsx/proxy/session/failover"
)

// Upstream is where a connection reports what happens to it. Its methods never block and never call
// the protocol, so they are safe under any lock. Each sends the event of the same name; see package
// failover for their meaning.
type Upstream struct {
	follower *Follower
	id       failover.ID
}

// Ready reports that the connection may take over after a time.
func (u Upstream) Ready(after time.Duration) { u.follower.send(failover.Ready{ID: u.id, After: after}) }

// Flowing reports that a frame has passed. At rest it costs one atomic load.
func (u Upstream) Flowing() {
	if u.follower.watchesMedia.Load() {
		u.follower.send(failover.Flowing{ID: u.id})
	}
}

// KeyFrame reports that a publisher has sent a key frame. At rest it costs one atomic load.
func (u Upstream) KeyFrame() {
	if u.follower.watchesMedia.Load() {
		u.follower.send(failover.KeyFrame{ID: u.id})
	}
}

// WatchesMedia reports whether Flowing and KeyFrame matter now, for a protocol that must search for
// key frames.
func (u Upstream) WatchesMedia() bool { return u.follower.watchesMedia.Load() }

// Ended reports that the connection has closed.
func (u Upstream) Ended(err error) { u.follower.send(failover.Ended{ID: u.id, Err: err}) }

// Stalled reports a timeout on a connection that is still open.
func (u Upstream) Stalled(err error) { u.follower.send(failover.Stalled{ID: u.id, Err: err}) }

// Unpublished reports that the origin has announced the end of the stream, and keeps the connection.
func (u Upstream) Unpublished(err error) {
	u.follower.watchesMedia.Store(true) // the next frame may come before the event is handled
	u.follower.send(failover.Unpublished{ID: u.id, Err: err})
}
