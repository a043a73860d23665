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
	"net"
	"net/netip"
	"time"

	"srsx/lb"
	"srsx/proxy/session/meter"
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
	ErrTokenRemoved = fmt.Errorf("%w: the token of its preview was removed", ErrKicked)
)

// Request asks to publish or play a stream.
type Request struct {
	Spelling

	Stream   lb.Stream
	Protocol lb.Protocol // the origin must serve it
	Kind     string      // for logs and metrics: rtmp, flv, ts, mp3, aac, hls, whip, whep, srt, pull
	Publish  bool
	Client   netip.AddrPort // the real client, behind PROXY protocol or a trusted header
	// Shared means that another session of this peer fetches the stream and holds its placement.
	// This session has no origin.
	Shared bool
	// Movable means that the protocol uses the session's [Follower]. Other sessions are canceled
	// when their stream leaves their origin.
	Movable bool
	// Primary keeps a player off the stream's further copies, as HLS needs.
	Primary bool
	// Indirect means that the player will connect through another peer; see [lb.Want].
	Indirect bool
	// Origin, if not empty, is the copy that the client is connected to already.
	Origin lb.OriginID
	// MaxWait, if not 0, shortens the place timeout for clients that give up sooner.
	MaxWait time.Duration
	// Connected is when the client connected, for traces; zero: just now.
	Connected time.Time
	// Slot, if not nil, makes the limits count this session and the others with that slot as one.
	Slot *Slot

	// What the client says of itself, for the log and the hooks.
	UserAgent UserAgent
	Viewer    string // its id; default: the one in Query

	// Details for [Admission].
	Host  string // without port
	Query string // raw, without the question mark; may hold secrets, so never log it
	Page  string // URL of the page that embeds the player
	// TcURL is the tcUrl that SRS would give its hooks: for RTMP the client's own, with port and
	// query. Empty: the hooks get one made of Host and the app. Never log it.
	TcURL string
	// Bearer is the token of the header "Authorization: Bearer". Never log it.
	Bearer string
	// KeyID names the stream key whose secret the protocol has verified and removed from the request. For
	// [Admission] it is the key that has admitted the client.
	KeyID string
	// Login is what a publisher shows the origin besides Query, such as a password. Never log it.
	Login string
	// Admitted skips [Admission] for Stream: the client has proved that a peer admitted it, or the
	// session is a pull whose viewers are checked separately.
	Admitted bool
	// Resumes is the grant of an admitted client whose session began at another peer or before a restart.
	Resumes *Grant
	// NeverPublished tells [Admission.Left] that the origin refused this publisher, so no stream ends.
	NeverPublished bool
	// Continues tells [Admission.Admit] that the client was admitted in an earlier session, so only
	// its end is reported.
	Continues bool
	// FromPeer means that the client says it is another peer, which counts its viewers itself. It is no proof.
	FromPeer bool
}

// Direction returns "publish" or "play", as metrics and traces name it.
func (r Request) Direction() string {
	if r.Publish {
		return "publish"
	}
	return "play"
}

// Admission decides which clients may publish and play. It runs before a stream is placed.
type Admission interface {
	// Decides reports whether Admit may refuse publishers, or else players.
	Decides(publish bool) bool
	// Admit returns nil, or an error that wraps [ErrForbidden] or [ErrNoDecision]. confirmed is
	// false if the client passes unchecked.
	Admit(ctx context.Context, id uint64, r Request) (confirmed bool, err error)
	// Left is called once when an admitted session ends. It must not block.
	Left(id uint64, r Request, used Usage)
}

// Opener opens sessions for a protocol server.
type Opener interface {
	// Open admits the client, picks the stream's origin and registers the session. The caller must
	// End the session. Use [RefusalOf] to report an error to the client.
	Open(ctx context.Context, r Request) (Session, error)
}

// Session is one client's use of one stream, from Open until End.
type Session interface {
	Follower

	// Context is canceled when the session must end. It derives from the context of Open.
	Context() context.Context

	// Granted returns why the client was admitted.
	Granted() Grant

	// Origin returns the session's origin. Dial and Unreachable may change it until media flows,
	// and again after Recover.
	Origin() lb.Origin

	// Dial connects to the origin. On failure it ejects the origin and reports it to the balancer.
	// If this session created the placement, Dial tries another origin at once. Otherwise it waits
	// up to the place timeout for the balancer to declare the origin down.
	Dial(ctx context.Context) (net.Conn, error)

	// Unreachable is Dial's failover, for protocols that connect by themselves. It returns nil if
	// the session now has another origin to try.
	Unreachable(ctx context.Context, cause error) error

	// Count adds media bytes, in from a publisher and out to a player. It takes no lock.
	Count(in, out int64)

	// Meter returns where the protocol reports how the media flows, for the stream's health.
	Meter() *meter.Session

	// End releases the stream and logs the session. nil and io.EOF mean a normal end. Only the
	// first call counts.
	End(err error)
}
