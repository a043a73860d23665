package follow

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/panics"
)

// At returns a view of a session that connects to one origin, and looks for no other.
func At(session proxy.Session, origin lb.Origin) proxy.Session { return &pinned{session, origin} }

type pinned struct {
	proxy.Session
	origin lb.Origin
}

func (p *pinned) Origin() lb.Origin { return p.origin }

func (p *pinned) Dial(ctx context.Context) (net.Conn, error) { return p.DialOrigin(ctx, p.origin) }

func (*pinned) Unreachable(_ context.Context, _ lb.Origin, cause error) error { return cause }

// DoubtOrigin has the port of a session probed, and does not block. It is for a publisher by UDP, whose bytes
// also flow to an origin that is silent.
func DoubtOrigin(session proxy.Session) {
	if doubter, ok := session.(interface{ DoubtOrigin() }); ok {
		doubter.DoubtOrigin()
	}
}

// ErrClosedEarly is a [proxy.ErrRefused], with the same text, for a player's connection that was closed before any media.
// SRS refuses in that way, but an origin that dies looks the same. [proxy.Follower.Recover] tells them apart.
var ErrClosedEarly = fmt.Errorf("%w", proxy.ErrRefused)

// OpenFirst makes a player's first request, before there is a [Follower]. The origin may keep that
// request waiting for a publisher. If the origin is lost meanwhile, OpenFirst cancels the request
// and repeats it at the next origin. After a success, stop cancels the request's context.
func OpenFirst(
	ctx context.Context, session proxy.Session, open func(context.Context, context.CancelCauseFunc) error,
) (stop context.CancelCauseFunc, err error) {
	const (
		maxFailures = 3  // of connections
		maxTries    = 10 // including those that the stream has left, which may be an operator's moves
	)
	failures := 0
	for try := 1; ; try++ {
		request, cancel := context.WithCancelCause(ctx)
		session.Watch(func() { go cancelIfGone(session, cancel) })
		err = open(request, cancel)
		if err == nil {
			return cancel, nil
		}
		if errors.Is(context.Cause(request), proxy.ErrOriginLost) {
			err = proxy.ErrOriginLost
		} else {
			failures++
		}
		cancel(nil)

		mayBeRefused := errors.Is(err, ErrClosedEarly)
		isCut := errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)
		lost := mayBeRefused || isCut || errors.Is(err, proxy.ErrOriginLost)
		if !lost || failures == maxFailures || try == maxTries {
			return nil, err
		}

		verdict := session.Recover(ctx, session.Origin(), err)
		if verdict != nil && mayBeRefused {
			return nil, verdict
		}
		if verdict != nil {
			return nil, err
		}
	}
}

func cancelIfGone(session proxy.Session, cancel context.CancelCauseFunc) {
	defer panics.Recover(cancel)
	origin := session.Origin().ID
	isGone := session.Targets().Role(origin) == proxy.Gone
	if isGone && session.Origin().ID == origin { // else a dial has failed over meanwhile
		cancel(proxy.ErrOriginLost)
	}
}
