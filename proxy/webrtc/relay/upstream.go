package relay

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/pion/stun/v4"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/inet/fence"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/panics"
	"srsx/proxy/transport/datagram"
	"srsx/proxy/transport/freeze"
)

// dialTimeout applies to origins that have a host name or accept only TCP.
const dialTimeout = 3 * time.Second

// upstream is the far side of a flow: a udpUpstream, or an [Endpoint], which needs a goroutine.
type upstream interface {
	// Receive handles a client datagram. It must not block or retain b.
	Receive(b []byte, out *datagram.Sender)
	Close()
}

// Endpoint exchanges datagrams with one client. The relay chooses the client's path.
type Endpoint interface {
	upstream
	// Run starts at the first valid check and returns why the session ended. Close stops it, and may
	// be called first. send queues b in out, or sends it at once if out is nil.
	Run(send func(b []byte, out *datagram.Sender)) error
}

// localUpstream terminates the session at this peer, so the relay answers its checks.
type localUpstream struct{ Endpoint }

// udpUpstream ignores a closed origin port, which may reopen soon.
type udpUpstream struct{ socket *datagram.Socket }

func (u udpUpstream) Receive(b []byte, out *datagram.Sender) { out.Queue(u.socket, b, datagram.Path{}) }

func (u udpUpstream) Close() { _ = u.socket.Close() }

type tcpUpstream struct{ conn *framedConn }

func (t tcpUpstream) Receive(b []byte, _ *datagram.Sender) { t.conn.queue(b) }

func (t tcpUpstream) Close() { _ = t.conn.Close() }

func (t tcpUpstream) Run(send func(b []byte, out *datagram.Sender)) error {
	defer t.conn.startWriter()()
	b := make([]byte, maxDatagram)
	for {
		n, err := t.conn.read(b)
		if err != nil {
			return fmt.Errorf("%w: %v", errOrigin, err) //nolint:errorlint // hide io.EOF, which means the client left
		}

		freeze.Await()
		send(b[:n], nil)
	}
}

// startUpstream begins relaying to the client.
func (f *flow) startUpstream() error {
	switch up := f.upstream.(type) {
	case udpUpstream:
		return up.socket.Start(f.fromOrigin)
	case Endpoint:
		f.relay.work.Go(func() {
			defer panics.Recover(f.abort)
			f.end(up.Run(func(b []byte, out *datagram.Sender) { f.fromOrigin(b, datagram.Path{}, out) }))
		})
	}
	return nil
}

// openFlow returns nil on failure, or if the origin is dialled in the background. The client then
// repeats its check.
func (r *Relay) openFlow(t Ticket) *flow {
	o, known := r.config.Finder.Origin(t.Origin)
	network, addr, served := mediaEndpoint(o.Origin)
	if !known || !served || fingerprint.Of(o.ID, o.Incarnation) != t.Incarnation {
		r.drops.count(dropOrigin)
		return nil
	}
	if to, err := netip.ParseAddrPort(addr); err == nil && network == "udp" {
		socket, err := datagram.Dial(to, nil)
		if err != nil {
			r.drops.count(dropOrigin)
			return nil
		}
		return r.addFlow(t, udpUpstream{socket})
	}
	r.dialAsync(t, network, addr)
	return nil
}

// mediaEndpoint returns the origin's WebRTC address, preferring UDP.
func mediaEndpoint(o lb.Origin) (network, addr string, ok bool) {
	for _, network := range []string{"udp", "tcp"} {
		for _, endpoint := range o.Endpoints.RTC {
			if addr, found := strings.CutPrefix(endpoint, network+"://"); found {
				return network, addr, true
			}
		}
	}
	return "", "", false
}

// dialAsync opens a flow in the background, with at most one dial per session.
func (r *Relay) dialAsync(t Ticket, network, addr string) {
	const maxDials = 256
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.dialling[t.ID] || len(r.dialling) >= maxDials || r.ctx.Err() != nil {
		return
	}
	r.dialling[t.ID] = true
	r.work.Go(func() {
		conn, err := dialOrigin(r.ctx, t.permit(), network, addr, nil)
		if err != nil {
			r.config.Log.Info("origin not reached", "kind", t.Kind, "origin", t.Origin, "err", err)
		} else {
			r.addFlow(t, conn)
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.dialling, t.ID)
	})
}

// dialOrigin returns a udpUpstream or a tcpUpstream. See [datagram.Dial] for refused.
func dialOrigin(ctx context.Context, permit *proxy.Permit, network, addr string, refused func(error)) (upstream, error) {
	permit.Require()

	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := (&net.Dialer{Control: fence.Check}).DialContext(ctx, network, addr)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", proxy.ErrUnreachable, err)
	}
	if udp, ok := conn.(*net.UDPConn); ok {
		socket, err := datagram.New(udp, refused)
		return udpUpstream{socket}, err
	}
	return tcpUpstream{newFramedConn(conn)}, nil
}

func (f *flow) fromOrigin(b []byte, _ datagram.Path, out *datagram.Sender) {
	defer panics.Recover(f.abort)
	if len(b) > maxDatagram {
		f.relay.drops.count(dropLong)
		return
	}

	kind := kindOf(b)
	if f.publish && isRTP(kind, b) {
		f.relay.drops.count(dropDirection)
		return
	}
	if kind == kindMedia && f.withholdsMedia() {
		return
	}

	switch kind {
	case kindSTUN:
		f.stunFromOrigin(b, out)
	case kindMedia, kindDTLS:
		f.observeOrigin(b)
		if p := f.selected.Load(); p != nil {
			p.send(b, out)
			f.bytesOut.Add(int64(len(b)))
		}
	default:
		f.relay.drops.count(dropOrigin)
	}
}

func (f *flow) stunFromOrigin(b []byte, out *datagram.Sender) {
	m := acquireSTUN()
	defer m.release()
	if !m.parse(b) {
		f.relay.drops.count(dropOrigin)
		return
	}
	if m.Type.Class == stun.ClassSuccessResponse || m.Type.Class == stun.ClassErrorResponse {
		f.publisher.Load().noteAnswer(m.TransactionID)
		if p := f.takeTransaction(m.TransactionID); p != nil {
			p.send(f.responseForClient(m, p, b), out)
		} else {
			f.answerTranslated(m)
		}
		return
	}
	// The origin's own check. Before nomination it may be meant for any path.
	f.mu.Lock()
	paths := f.paths
	if f.nominated {
		paths = []*path{f.selected.Load()}
	}
	f.mu.Unlock()
	for _, p := range paths {
		p.send(b, out)
	}
}

// responseForClient returns the origin's response b with the client's address as XOR-MAPPED-ADDRESS (RFC 8445
// section 7.3.1.2). The origin names this peer there, and Firefox discards a response that names a loopback
// address. Errors, and responses that the origin has not signed, stay as they are.
func (f *flow) responseForClient(m *stunMessage, to *path, b []byte) []byte {
	f.mu.Lock()
	defer f.mu.Unlock()

	at := slices.IndexFunc(f.ufrags, func(c credentials) bool { return m.signedWith(c.password) })
	if at < 0 || m.Type != stun.BindingSuccess {
		return b
	}

	response, err := m.response(to.way.Remote, f.ufrags[at].password)
	if err != nil {
		return b
	}

	return response.Raw
}
