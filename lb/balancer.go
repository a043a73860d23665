package lb

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"
)

// The errors of a [Balancer]. Match them with errors.Is.
var (
	// ErrNoOrigin means that no origin can take the stream now. The text gives the reason for each
	// one. A retry may help.
	ErrNoOrigin = errors.New("no origin available")

	// ErrNoRoom is an ErrNoOrigin because of a limit that the operator has stated for an origin.
	ErrNoRoom = fmt.Errorf("%w: no room left", ErrNoOrigin)

	// ErrUndecided means that the backend has no majority or cannot reach its store. A retry may
	// help.
	ErrUndecided = errors.New("placement undecided")

	// ErrAlone comes with ErrUndecided while the peer places the streams of its own encoders without the backend.
	ErrAlone = errors.New("this peer works alone")

	// ErrNotFound means that the named origin or stream is not known.
	ErrNotFound = errors.New("not found")

	// ErrDuplicateOrigin means that a live origin already has this server id.
	ErrDuplicateOrigin = errors.New("duplicate server id")

	// ErrConflict means that the change was based on outdated state.
	ErrConflict = errors.New("conflict")

	// ErrLimit means that a configured cap is reached.
	ErrLimit = errors.New("limit reached")

	// ErrRefused, passed to FeedEnded, means that the origin works but has refused the publisher.
	ErrRefused = errors.New("origin refused the publisher")
	// ErrPassphrase is ErrRefused with its likely cause.
	ErrPassphrase = fmt.Errorf("%w: check that it has the same SRT passphrase", ErrRefused)

	// ErrNothingToProbe, from the health check of a backend, means that an origin has only UDP endpoints.
	ErrNothingToProbe = errors.New("no TCP endpoint to probe")

	// ErrClosed means that the balancer has been closed.
	ErrClosed = errors.New("balancer closed")
)

// Limits caps new origins and placements; zero means no cap. Only the leader's
// limits apply, and only before a command is proposed (ADR 0002).
type Limits struct {
	Origins            int
	Placements         int
	PlacementsPerVHost int
}

// Want is what a session asks of the balancer.
type Want struct {
	Stream   Stream
	Protocol Protocol
	Publish  bool
	// Avoid lists origins that this peer cannot reach. It affects only new placements and Spread.
	Avoid []OriginID
	// Movable means that the session follows its placement. A publisher feeds all of its origins, and
	// a player changes to a live one.
	Movable bool `json:",omitempty"`
	// Spread lets a player use any live origin, not only the primary.
	Spread bool `json:",omitempty"`
	// Indirect means that the player connects through another peer, which holds the placement. This
	// peer then becomes a holder only if there is none, so the log does not grow with the edges.
	Indirect bool `json:",omitempty"`
}

// Lease is one session's hold on a placement, from Acquire until Release. It stays valid when
// the placement gains or loses origins.
type Lease struct {
	Placement Placement
	Origin    Origin
	// Created means that this call made the placement.
	Created bool
	// Publish, Movable and Indirect repeat the Want, for Release.
	Publish, Movable bool
	Indirect         bool `json:",omitempty"`
}

// Registration is an origin's parsed heartbeat. Load may be nil.
type Registration struct {
	Origin Origin // State, UpSince and DrainUntil are ignored
	Load   *Load
	// Replace lets an authenticated caller replace a live incarnation. Without it the old one must
	// fail a probe first.
	Replace bool
}

// Load is what an origin reports in SRS's summaries. Zero means unknown.
type Load struct {
	CPUPercent  float64   // 100 is all that its process can use, which for SRS is one core
	Connections int64     // the number of connections, as the origin counts them
	SendBytes   int64     // bytes sent since the origin's start
	At          time.Time // when the figures arrived

	HostCPUPercent float64 `json:",omitempty"` // 100 is all cores of its machine
	// DefaultMaxConnections is the limit of its kind, unless its own configuration sets another.
	DefaultMaxConnections int64 `json:",omitempty"`
	Polled                bool  `json:",omitempty"` // the leader has asked for these figures; else a heartbeat had them
}

// OriginStatus is an origin as this peer sees it.
type OriginStatus struct {
	Origin
	Streams  int       // placed on it, including copies
	WhyDown  Verdict   // zero if it is not down, or the reason is not known
	LastSeen time.Time // last heartbeat that reached the cluster; zero: static
	Load     *Load
	// RoundTrip is measured from this peer. It is 0 if unknown.
	RoundTrip time.Duration `json:",omitempty"`
}

// PlacementStatus is a placement and how many sessions of this peer use it.
type PlacementStatus struct {
	Placement
	Sessions int
}

// Candidate is the evaluation of one origin in an explanation.
type Candidate struct {
	Origin OriginID `json:"origin"`           // the origin's id
	Score  float64  `json:"score"`            // load per weight; the lowest wins among equal drawbacks
	Reason string   `json:"reason,omitempty"` // why it was excluded; empty: eligible
	Chosen bool     `json:"chosen"`           // a new placement would choose this origin

	// The drawbacks of an eligible origin, the gravest first; see [fsm.Drawback].
	Full        bool    `json:"full,omitempty"`          // it is at least 90 % full, which is the gravest drawback
	Far         bool    `json:"far,omitempty"`           // another origin is clearly nearer
	Busy        bool    `json:"busy,omitempty"`          // it is at least half full, and clearly fuller than the others
	Fullness    float64 `json:"fullness,omitempty"`      // the used share of its tightest resource; 1 is full
	Tightest    string  `json:"tightest,omitempty"`      // its tightest resource: cpu, connections, bandwidth or streams; empty: no limit is known
	RoundTripMS int64   `json:"round_trip_ms,omitempty"` // in milliseconds, from the publisher's peer, or else from this one
}

// Explanation says where a stream is or would be placed, and why.
type Explanation struct {
	Stream     Stream
	Placed     *Placement // nil when not placed: Candidates say where it would go
	Pool       string     // label required by the matching rule; empty: all origins
	Rule       string     // pattern of that rule
	Candidates []Candidate
	Rebalanced bool `json:",omitempty"` // a recent rebalance has moved it to its origin
}

// EventKind says what happened to a stream or an origin.
type EventKind string

// The kinds of events that [Balancer.Events] reports.
const (
	StreamPlaced    EventKind = "placed"
	StreamMoved     EventKind = "moved"     // by an operator: sessions on From end
	StreamReplaced  EventKind = "replaced"  // placed again because its origin is down
	StreamForgotten EventKind = "forgotten" // by an operator
	StreamReleased  EventKind = "released"  // last holder gone
	StreamPublished EventKind = "published" // a publisher connected
	StreamUnpublish EventKind = "unpublished"
	StreamPromoted  EventKind = "promoted"     // Origin has taken over from From as the primary
	StreamSuspected EventKind = "suspected"    // see SuspectStream
	CopyJoining     EventKind = "copy-joining" // the publisher must feed Origin
	CopyLive        EventKind = "copy-live"
	CopyLeaving     EventKind = "copy-leaving" // players must leave Origin
	CopyDropped     EventKind = "copy-dropped"
	OriginUp        EventKind = "origin-up" // new, back, or ready again
	OriginDown      EventKind = "origin-down"
	OriginDraining  EventKind = "origin-draining"
	OriginDrained   EventKind = "origin-drained" // deadline over: its sessions end
	OriginRemoved   EventKind = "origin-removed" // its sessions end
)

// Event is one change of state, in the order of application.
type Event struct {
	At     time.Time
	Kind   EventKind
	Stream Stream   // zero for events of an origin
	Origin OriginID // where the stream is now, or the origin concerned
	From   OriginID // previous origin: moved, replaced, promoted, copy-joining
	// Generation is that of the placement. For a drained or removed origin, sessions up to this
	// generation end.
	Generation uint64
	Reason     string
}

// Balancer finds the origins of each stream. It is safe for concurrent use. Methods with a
// context may wait for a majority; the others are local.
type Balancer interface {
	Loads

	// Acquire holds the placement of w.Stream for one session. It creates one if there is none or
	// its origin is down; the first placement wins on every peer. It waits until ctx ends and then
	// returns ErrNoOrigin or ErrUndecided. It returns ErrLimit immediately, and ErrNoRoom after a second.
	Acquire(ctx context.Context, w Want) (Lease, error)

	// Release ends the hold of one Acquire, even if the placement has moved or ended. A placement
	// expires some seconds after its last hold.
	Release(l Lease)

	// Inherit adds a hold for a session that runs in this peer's previous process.
	Inherit(l Lease)

	// Abandon releases l after its origin could not be reached. If l was the only hold, it removes
	// the placement, so that the stream can go elsewhere.
	Abandon(ctx context.Context, l Lease) error

	// Displace moves the stream of l from l.Origin, which this peer cannot use, to the origin that a new
	// placement for w would get. The caller must know that no other publisher uses it. It returns
	// ErrNoOrigin immediately, and ErrConflict if the stream has moved or came without srsx.
	Displace(ctx context.Context, l Lease, w Want) error

	// Suspect reports a failed dial, or a [SilentPortError]. The backend probes the origin in the background.
	Suspect(id OriginID, reason error)

	// FeedStarted reports that the publisher of l has sent a key frame to a joining origin. FeedEnded
	// reports that it has closed a leaving origin (cause is nil), or has lost any origin. If that is
	// the primary, a copy takes over. Both return immediately, and do nothing without copies.
	FeedStarted(l Lease, id OriginID)
	FeedEnded(l Lease, id OriginID, cause error)

	// Adopt places streams that reached an origin without srsx, and holds them until Disown. It skips
	// streams that are published already. Disown affects only streams that were adopted there.
	Adopt(ctx context.Context, id OriginID, streams ...Stream) error
	Disown(ctx context.Context, id OriginID, streams ...Stream) error

	// Lookup returns where s is placed, from local state, without allocation.
	Lookup(s Stream) (Placement, Origin, bool)

	// Origin returns one origin, Origins all of them ordered by id.
	Origin(id OriginID) (OriginStatus, bool)
	Origins() []OriginStatus

	// SyncHeartbeats makes LastSeen and Load of all origins at most two seconds older than the leader's.
	// Without it they may be of any age. It returns ErrUndecided if no leader answers before ctx ends.
	SyncHeartbeats(ctx context.Context) error

	// Placements yields a consistent snapshot of all placements, ordered by stream.
	Placements() iter.Seq[PlacementStatus]

	// List returns one page of placements, ordered by stream, and the number of
	// matches on all pages.
	List(q ListQuery) (page []Placement, total int)

	// Register handles a heartbeat. A new incarnation drops the old one's placements. It returns
	// ErrDuplicateOrigin if the old one is alive, and ErrLimit if there are too many origins.
	Register(ctx context.Context, r Registration) error

	// Drain stops new streams on an origin and ends its sessions at the deadline (zero: never).
	// Ready cancels that. Remove deletes the origin and its placements. All return ErrNotFound for
	// an unknown id.
	Drain(ctx context.Context, id OriginID, deadline time.Time) error
	Ready(ctx context.Context, id OriginID) error
	Remove(ctx context.Context, id OriginID) error
	SetWeight(ctx context.Context, id OriginID, weight uint32) error

	// Evacuate is a Drain that also moves the streams away, if another origin can take them. Sessions
	// that are not Movable end when their stream moves. With a deadline, their stream stays until then.
	Evacuate(ctx context.Context, id OriginID, deadline time.Time) error

	// Explain is a dry run of Acquire.
	Explain(ctx context.Context, w Want) (Explanation, error)

	// PlanDrain says where up to limit streams of an origin would go if it drained. The leader keeps to
	// that plan, unless the origins or their loads change.
	PlanDrain(ctx context.Context, id OriginID, limit int) ([]Shift, error)

	// Move makes another origin the primary of a stream. With a Movable publisher the origin joins
	// first, and Move waits for that. It returns ErrConflict if the origin fails to join, and nil if ctx
	// ends first: the move continues. Any other stream gets a new placement and StreamMoved.
	Move(ctx context.Context, s Stream, to OriginID) error

	// Forget removes a placement, with an event that ends its sessions. It also releases a suspect.
	Forget(ctx context.Context, s Stream) error

	// SuspectStreams returns the streams that seem to crash origins, ordered by name.
	SuspectStreams() []SuspectStream

	// History returns a stream's recent events on this peer, oldest first.
	History(s Stream) []Event

	// Endings returns the recent events that end sessions, unordered and without times: moved,
	// forgotten, drained and removed. It includes those that this peer missed during a partition.
	Endings() []Event

	// Events subscribes to changes. The channel is closed by cancel, by Close, or when events were
	// lost. After a loss, subscribe again and read Endings.
	Events() (events <-chan Event, cancel func())

	// Decisive returns nil if the backend can commit new placements, or the reason why not. It does
	// not check for origins.
	Decisive() error

	// Leads reports whether this peer is the leader. Two peers may briefly both say so.
	Leads() bool

	// Close ends the subscriptions and stops the backend's goroutines.
	Close() error
}

// RefusalFrom returns the refusal that has travelled as a text, in the log or between processes, or nil.
func RefusalFrom(text string) error {
	for _, refusal := range []error{ErrRefused, ErrPassphrase} {
		if text == refusal.Error() {
			return refusal
		}
	}

	return nil
}
