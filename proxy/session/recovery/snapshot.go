package recovery

import (
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// Snapshot is all that a decision knows. It describes one session at one moment.
type Snapshot struct {
	Now      time.Time
	Canceled bool // the caller no longer waits for a result

	// The settings.
	PlaceTimeout     time.Duration // how long a client waits for an origin
	Grace            time.Duration // how long the stream stays published after its publisher was lost
	WaitsForUpstream bool
	IsChannel        bool

	// The session.
	ID       uint64
	Request  *proxy.Request // Movable: its protocol can change origins without ending the client
	Started  time.Time
	Bytes    int64 // of media, so far
	IsSilent bool  // a publisher has sent nothing for seconds
	Lease    lb.Lease
	Held     bool // the session still holds the lease
	Memory   *Memory

	// The stream.
	Placement lb.Placement
	Placed    bool
	Copies    []Origin // all origins of the placement, the primary first
	Own       Origin   // the origin of the lease
	From      Origin   // the origin that a [Machine] has lost, which may be any copy of a publisher

	RivalSilence time.Duration // the result of the last [Evict]; 0: there is no earlier publisher
}

// Origin is what the balancer and this peer know of an origin.
type Origin struct {
	lb.Origin            // as it was when the session got it
	Role      proxy.Role // in the placement; only set in [Snapshot.Copies]

	// From the balancer.
	IsKnown     bool
	IsDown      bool           // declared down, or not known
	IsUp        bool           // neither down nor draining
	Current     lb.Incarnation // the run that the balancer knows now
	HasMoved    bool           // that run has another address
	IsReplaced  bool           // it is down, and its address has another id now
	HasMutePort bool           // it is down because one port never answers
	IsMute      bool           // that is the session's port
	RoundTrip   time.Duration

	// From this peer's health checks.
	IsFailing bool      // the last check failed
	FailedAt  time.Time // the last sign of a failure or a restart; zero after 10 s
}

func (o *Origin) hasRestarted() bool { return o.Current != o.Incarnation }

// IsCovered reports whether the lease belongs to the placement. A session adopts a new placement on its origin.
func (s *Snapshot) IsCovered() bool { return s.Placed && Covers(&s.Placement, &s.Lease) }

// Covers is [Snapshot.IsCovered] for a lease without a session.
func Covers(p *lb.Placement, l *lb.Lease) bool {
	return p.Generation == l.Placement.Generation || p.StateOn(l.Origin.ID) != lb.Absent
}

// Spreads reports whether a session may use any copy. HLS stays on the primary, because each origin cuts
// its own segments.
func Spreads(r *proxy.Request) bool { return !r.Publish && !r.Kind.IsPolled() && !r.Primary }

// hasLeft reports whether the session has another origin than the one that it has lost.
func (s *Snapshot) hasLeft() bool { return !s.Own.IsSameProcess(&s.From.Origin) }

// hasFailed reports whether an origin has failed a check since the session last connected.
func (s *Snapshot) hasFailed(o *Origin) bool { return o.FailedAt.After(s.connected()) }

// isLeaseStale reports whether a new lease may name another origin.
func (s *Snapshot) isLeaseStale() bool {
	return s.Own.IsDown || s.Own.hasRestarted() || !s.Placed || s.Placement.StateOn(s.Own.ID) != lb.Live
}

func (s *Snapshot) since(t time.Time) time.Duration { return s.Now.Sub(t) }

// connected returns the earliest time at which the session's current connection can have opened.
func (s *Snapshot) connected() time.Time {
	if s.Memory.resumedAt.IsZero() {
		return s.Started
	}

	return s.Memory.resumedAt
}
