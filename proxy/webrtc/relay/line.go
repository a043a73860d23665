package relay

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/pion/stun/v4"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/panics"
	"srsx/proxy/transport/datagram"
	"srsx/proxy/webrtc/sdp"
)

// Line is this peer's own ICE session with an origin. It is the controlling agent, and has one candidate pair:
// its socket and the origin's registered address. It is safe for concurrent use.
type Line struct {
	upstream    upstream
	user        LineUser
	own, theirs sdp.Credentials
	remote      netip.AddrPort // the origin's, as this peer sees it
}

// LineUser hears what happens on a [Line]. Its methods must not block.
type LineUser interface {
	// Receive takes DTLS or SRTCP, and must not keep b.
	Receive(b []byte, out *datagram.Sender)
	// Answered reports that the origin has answered a check.
	Answered()
	// Fail reports [proxy.ErrOriginLost] if the origin's port has closed, and [proxy.ErrOriginEnded] if the origin
	// refuses a check. It may be called during Send.
	Fail(reason error)
}

// Dial opens a line. The origin learns its address from the first Check.
func Dial(ctx context.Context, permit *proxy.Permit, origin lb.Origin, own, theirs sdp.Credentials, user LineUser) (*Line, error) {
	network, addr, served := mediaEndpoint(origin)
	if !served {
		return nil, proxy.ErrNotServed
	}

	remote, err := netip.ParseAddrPort(addr)
	if err != nil { // a host name; the origin does not need its own address
		remote = netip.AddrPortFrom(netip.IPv4Unspecified(), 0)
	}

	l := &Line{user: user, own: own, theirs: theirs, remote: remote}
	up, err := dialOrigin(ctx, permit, network, addr, l.lose)
	if err != nil {
		return nil, err
	}
	l.upstream = up

	switch up := up.(type) {
	case udpUpstream:
		err = up.socket.Start(func(b []byte, _ datagram.Path, out *datagram.Sender) { l.receive(b, out) })
	case tcpUpstream:
		go func() { l.lose(up.Run(l.receive)) }()
	}
	if err != nil {
		up.Close()
		return nil, err
	}

	return l, nil
}

func (l *Line) lose(cause error) { l.user.Fail(fmt.Errorf("%w: %w", proxy.ErrOriginLost, cause)) }

// Send queues a datagram in out, or sends it at once if out is nil. It ignores an empty one.
func (l *Line) Send(b []byte, out *datagram.Sender) {
	if len(b) > 0 {
		l.upstream.Receive(b, out)
	}
}

// Close closes the socket.
func (l *Line) Close() { l.upstream.Close() }

// Check sends a connectivity check that nominates the pair (RFC 8445 section 7.2.2). It also keeps the session alive.
func (l *Line) Check() {
	check, err := stun.Build(stun.TransactionID, stun.BindingRequest, stun.NewUsername(l.theirs.Ufrag+":"+l.own.Ufrag),
		stun.RawAttribute{Type: stun.AttrICEControlling, Value: []byte(l.own.Ufrag)[:8]}, // any tie-breaker
		stun.RawAttribute{Type: stun.AttrPriority, Value: []byte{110, 255, 255, 255}},    // peer-reflexive
		stun.RawAttribute{Type: stun.AttrUseCandidate},
		stun.NewShortTermIntegrity(l.theirs.Password), stun.Fingerprint)
	if err == nil {
		l.Send(check.Raw, nil)
	}
}

func (l *Line) receive(b []byte, out *datagram.Sender) {
	defer panics.Recover(l.user.Fail)

	if len(b) > maxDatagram {
		return
	}
	if kindOf(b) != kindSTUN {
		l.user.Receive(b, out)
		return
	}

	m := acquireSTUN()
	defer m.release()
	if !m.parse(b) {
		return
	}

	if m.Type == stun.BindingRequest {
		l.answer(m)
		return
	}
	if !m.signedWith(stun.NewShortTermIntegrity(l.theirs.Password)) {
		return
	}

	switch m.Type {
	case stun.BindingSuccess:
		l.user.Answered()
	case stun.BindingError:
		l.user.Fail(proxy.ErrOriginEnded)
	}
}

// answer answers the check of an origin with full ICE.
func (l *Line) answer(m *stunMessage) {
	password := stun.NewShortTermIntegrity(l.own.Password)
	if !m.signedWith(password) {
		return
	}

	response, err := m.response(l.remote, password)
	if err == nil {
		l.Send(response.Raw, nil)
	}
}
