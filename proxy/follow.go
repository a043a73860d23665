package proxy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"srsx/lb"
)

var (
	// ErrOriginLost means that an origin died, hangs or no longer has the stream.
	ErrOriginLost = errors.New("origin lost")
	// ErrLineDown means that no upstream answers at all, so the fault is probably this peer's own line.
	ErrLineDown = fmt.Errorf("%w: no upstream answers", ErrUnreachable)
	// ErrPublisherLost in the error of [Session.End] means that an encoder's connection
	// ended without an unpublish. The stream then counts as published for the publisher grace.
	ErrPublisherLost = errors.New("publisher lost")
	// ErrReplaced ends a publisher that was silent when another one came.
	ErrReplaced = fmt.Errorf("%w: silent, and replaced by a new connection", ErrPublisherLost)
)

// Role says what a session must do about an origin.
type Role uint8

// The roles of a [Target].
const (
	// Gone is the role of an origin that is no target. Close its upstream and call Recover.
	Gone Role = iota
	// Joining asks for a further upstream: call DialOrigin, then Joined.
	Joining
	// Live is an origin in use. A publisher that does not feed it yet treats it as Joining.
	Live
	// Leaving still works. A player changes over to its Joining target. A publisher feeds it for
	// the overlap, then closes it and calls Left.
	Leaving
)

// PlayersFirst is how long the repair of a lost copy waits while another copy works. Declaring the
// origin down and making new copies take processor time that its players need more urgently.
const PlayersFirst = 100 * time.Millisecond

// Target is an origin that a session should be connected to.
type Target struct {
	Origin lb.Origin
	Role   Role
	// IsFailing tells a publisher that this peer's last check of the origin has failed. The balancer may take longer.
	IsFailing bool
}

// Targets are a publisher's copies, or a player's origin followed by the next one during a move.
type Targets []Target

// Role returns the role of an origin.
func (t Targets) Role(id lb.OriginID) Role {
	for i := range t {
		if t[i].Origin.ID == id {
			return t[i].Role
		}
	}
	return Gone
}

// Changeover is how far a player that polls has followed its session to another origin.
type Changeover int

// The states of a changeover.
const (
	ChangedOver  Changeover = iota // or it is expected to
	ChangingOver                   // its next requests will tell
	Stranded                       // the origin has nothing that continues its media, so it must start again
)

// Follower is the part of a [Session] that outlives an origin. It needs [Request.Movable]. The
// session keeps its id and admission throughout. All methods are safe for concurrent use.
type Follower interface {
	// Watch sets the function that is called when Targets may have changed, also at once if there
	// is work already. It must not block. It is not called at rest.
	Watch(changed func())

	// Targets reads local state and does not block.
	Targets() Targets

	// Recover handles an upstream that ended, failed to start, or is Gone. It returns nil if the
	// session goes on at Origin: a live copy, a new placement, or the same origin after a restart.
	// Call Dial then, unless that origin is connected already. A player also goes on if the origin
	// closed it because its publisher was lost.
	//
	// It returns cause itself if a healthy origin closed the connection on purpose. A timeout or
	// [ErrOriginLost] never counts as that. Any other error means that there was no origin within
	// the place timeout, which calls share until Count reports media again. An origin that keeps the
	// session waiting renews that time once, and a publisher then leaves it.
	Recover(ctx context.Context, from lb.Origin, cause error) error

	// ConfirmShow must precede each further connection to an origin. It ends a session that has no ground to send or
	// get what that origin has now. While a member is missing, that may take seconds. After an error, do not connect.
	ConfirmShow(ctx context.Context) error

	// DialOrigin connects to one target, without failover.
	DialOrigin(ctx context.Context, origin lb.Origin) (net.Conn, error)

	// Joined reports on a Joining target and does not block. nil means that a publisher has sent
	// it a key frame, or that a player has changed over, which makes it the session's Origin. A
	// publisher reports an error if it cannot feed the origin, with [ErrRefused] if that said no.
	Joined(origin lb.Origin, err error)

	// NoteChangeover reports on a player that polls, after Joined or Recover. [Stranded] is final for that
	// change of origins, and a drain reports the player as cut.
	NoteChangeover(state Changeover)

	// Left reports that a publisher has closed a Leaving target. It does not block.
	Left(origin lb.Origin)

	// AwaitPublisher bounds a player's wait for media, after Recover or after the origin announced
	// the end of the stream. The player reconnects meanwhile, and calls stop when media arrives.
	// Otherwise ended is called once, on another goroutine: promptly after a clean unpublish, or
	// when the publisher has not come back in time.
	AwaitPublisher(ended func()) (stop func())
}
