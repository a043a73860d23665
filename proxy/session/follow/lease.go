package follow

import (
	"context"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/failover"
)

// Lease follows a player that has no connection to keep, such as a viewer of HLS. Only the
// session's origin changes, so that it holds up no drain. ended is called if there is none left.
// The follower stops with the session.
//
//nolint:contextcheck // the session has its own context
func Lease(session proxy.Session, config failover.Config, ended func(error)) *Follower {
	f := Start(session, config, leaseProtocol{ended}, leaseConn{})
	context.AfterFunc(session.Context(), f.Stop)
	return f
}

type leaseProtocol struct{ ended func(error) }

func (leaseProtocol) Open(_ context.Context, _ lb.Origin, u Upstream) (Conn, error) {
	return leaseConn{u}, nil
}

func (p leaseProtocol) End(err error) { p.ended(err) }

func (leaseProtocol) KeepWaiting() bool { return true }

// leaseConn is always ready.
type leaseConn struct{ upstream Upstream }

func (c leaseConn) Prepare() { c.upstream.Ready(0) }

func (c leaseConn) Switch() { c.upstream.Flowing() }

func (leaseConn) Close() {}
