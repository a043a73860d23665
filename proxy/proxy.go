// Package proxy defines what all protocols share: a client's [Request], the [Session] that serves
// it, and the [Refusal] that it gets otherwise.
//
// A protocol accepts clients with package listen, names their stream with package identify, and
// calls an [Opener], which package routing implements.
package proxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"srsx/lb"
	"srsx/proxy/meter"
)

// Reasons for this peer to end a session. They become the cause of the session's context.
var (
	ErrMoved        = errors.New("stream moved to another origin")
	ErrForgotten    = errors.New("placement forgotten by operator")
	ErrDrained      = errors.New("origin drained")
	ErrRemoved      = errors.New("origin removed")
	ErrKicked       = errors.New("session ended by operator")
	ErrShutdown     = errors.New("peer is shutting down")
	ErrSlow         = errors.New("client reads too slowly")
	ErrRevoked      = fmt.Errorf("%w: its stream key was revoked", ErrKicked)
	ErrLocked       = fmt.Errorf("%w: it has no key, and its stream is locked now", ErrKicked)
	ErrNextShow     = fmt.Errorf("not admitted to the next show%.0w", ErrKicked) // without its text: no operator has acted
	ErrShowEnded    = fmt.Errorf("%w: its show was ended", ErrKicked)
	ErrEdgeRemoved  = fmt.Errorf("%w: the token of its edge was removed", ErrKicked)
	ErrTokenRemoved = fmt.Errorf("%w: the token of its preview was removed", ErrKicked)
)

// ErrCodecChanged ends the stream for a viewer, so that it connects again with other decoders. It is a normal end.
var ErrCodecChanged = fmt.Errorf("the stream has changed its codec, so the player must start again: %w", io.EOF)

// Opener opens sessions for a protocol server.
type Opener interface {
	// Open admits the client, picks the stream's origin and registers the session. The caller must
	// End the session. Use [RefusalOf] to report an error to the client.
	Open(ctx context.Context, r Request) (Session, error)
}

// Gate admits requests that have no session of their own.
type Gate interface {
	// GuardsPlaying reports whether any viewer needs permission.
	GuardsPlaying() bool
	// AuthorizePlayer applies the rules, keys and hooks.
	AuthorizePlayer(ctx context.Context, r Request) (*Permit, error)
}

// OpenError is the error of [Opener.Open]. ID is the session id that the hooks were given.
type OpenError struct {
	ID     uint64
	Stream lb.Stream
	Err    error
	// Permit is set if the gate had admitted the client when a later step failed.
	Permit *Permit
}

func (e *OpenError) Error() string { return fmt.Sprintf("open %s: %v", e.Stream, e.Err) }

func (e *OpenError) Unwrap() error { return e.Err }

// Session is one client's use of one stream, from Open until End.
type Session interface {
	Follower

	// Context is canceled when the session must end. It derives from the context of Open.
	Context() context.Context

	// Permit returns what the client is admitted to. The next show replaces it, or ends the session.
	Permit() *Permit

	// Origin returns the session's origin. Dial and Unreachable may change it until media flows,
	// and again after Recover.
	Origin() lb.Origin

	// Dial connects to the origin. On failure it ejects the origin and reports it to the balancer.
	// If this session created the placement, Dial tries another origin at once. Otherwise it waits
	// up to the place timeout for the balancer to declare the origin down.
	Dial(ctx context.Context) (net.Conn, error)

	// Unreachable is Dial's failover, for protocols that connect by themselves. It returns nil if
	// the session now has another origin to try. dialed is the origin that has failed: another request
	// may have taken the session elsewhere meanwhile.
	Unreachable(ctx context.Context, dialed lb.Origin, cause error) error

	// AddLogin takes a [Request.Login] that the client has sent only after the origin's challenge. Call it before
	// that goes to the origin. It may wait for seconds, and after an error the caller must end the session.
	AddLogin(ctx context.Context, login string) error

	// Count adds media bytes, in from a publisher and out to a player. It takes no lock.
	Count(in, out int64)

	// Meter returns where the protocol reports how the media flows, for the stream's health.
	Meter() *meter.Session

	// NoteFailure notes that a request has failed while the session goes on, as by HLS.
	NoteFailure(err error)

	// End releases the stream and logs the session. nil and io.EOF mean a normal end. Only the
	// first call counts.
	End(err error)
}

// IdleError is the normal end of a session that has outlived its client's last request by this time,
// as those of HLS do. That time is no part of the session's duration.
type IdleError time.Duration

func (e IdleError) Error() string { return "no request for " + time.Duration(e).String() }

// Unwrap returns [io.EOF].
func (IdleError) Unwrap() error { return io.EOF }
