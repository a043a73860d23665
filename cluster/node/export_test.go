package node

import "time"

// AppendRaw appends arbitrary bytes to the leader's log.
func (n *Node) AppendRaw(entry []byte) error {
	return n.raft.Apply(entry, time.Second).Error()
}

// DisableCommitTimeout stops raft from sending the commit index on a timer.
func DisableCommitTimeout(c *Config) { c.commitTimeout = time.Hour }

// The kinds of requests that tests intercept.
const (
	KindEndorse = kindEndorse
	KindSuspend = kindSuspend
	KindFetch   = kindFetch
)

// SetClock is as if the peer had started with another wall clock.
func (n *Node) SetClock(now time.Time) {
	n.clock.mu.Lock()
	defer n.clock.mu.Unlock()

	n.clock.pace.Set(now, time.Since(n.clock.started))
}
