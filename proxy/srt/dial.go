package srt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/panics"
	"srsx/proxy/session/follow"
	"srsx/proxy/srt/wire"
	"srsx/proxy/tracing"
	"srsx/proxy/transport/hop"
)

// maxCollisions bounds the retries after errCollision.
const maxCollisions = 3

var (
	errSilent    = errors.New("origin does not answer the handshake")
	errBadReply  = errors.New("origin's answer is not a version 5 handshake")
	errMismatch  = errors.New("origin's SRT options differ from those that the client has agreed to")
	errOvertaken = errors.New("origin answered after the last one had used its sequence numbers")
	errCollision = errors.New("origin chose a socket id already in use for the client's address")
)

// connect dials the session's origin and fails over to others until the handshake timeout.
func (f *flow) connect(ctx context.Context) error {
	// Admission may have used up the time, which is not the origin's fault.
	config := &f.server.config
	err := f.connectWithin(ctx, max(config.HandshakeTimeout-time.Since(f.arrived), resendInterval))
	if !f.mayBeEarly(err) || config.Channels == nil || !config.Channels.IsOnDemand(f.request.Stream) {
		return err
	}

	config.Channels.Start(ctx, f.request.Stream) // the caller repeats its handshake until its own timeout
	return f.connectWithin(ctx, config.HandshakeTimeout)
}

// mayBeEarly reports whether an origin may have rejected a player for the lack of a publisher. SRS lets it wait.
// MediaMTX rejects the handshake, with a general reason.
func (f *flow) mayBeEarly(err error) bool {
	rejected, isRejected := errors.AsType[rejectedError](err)
	return isRejected && !f.request.Publish && rejected.reason != wire.HTTPBase+http.StatusForbidden && !rejected.isForPassphrase()
}

func (f *flow) connectWithin(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for collisions := 0; ; {
		var err error
		origin := f.session.Origin()
		if f.request.Shared {
			err = f.dialAddr(ctx, f.server.local.addr, f.newLeg(nil, f.conclusion))
		} else {
			_, err = f.dialOrigin(ctx, origin, nil)
		}
		switch {
		case errors.Is(err, errCollision) && collisions < maxCollisions:
			collisions++
		case !errors.Is(err, proxy.ErrUnreachable) || ctx.Err() != nil || f.request.Shared:
			return err
		case errors.Is(err, errSilent) && isOnlyOrigin(f.server.config.Origins, f.session.Origin().ID):
			continue // it may only be slow
		default:
			if unreachable := f.session.Unreachable(ctx, origin, err); unreachable != nil {
				return unreachable
			}
		}
	}
}

// isOnlyOrigin reports whether no other origin could take a caller.
func isOnlyOrigin(fleet Fleet, own lb.OriginID) bool {
	isOther := func(o lb.OriginStatus) bool { return o.ID != own && o.TakesStreams() && len(o.Endpoints.SRT) > 0 }

	return fleet != nil && !slices.ContainsFunc(fleet.Origins(), isOther)
}

// dialOrigin returns [proxy.ErrUnreachable] if no address of an origin answers. u is nil for the first leg.
func (f *flow) dialOrigin(ctx context.Context, origin lb.Origin, u *follow.Upstream) (l *leg, err error) {
	dialled := tracing.Step(f.session.Context(), "dial") //nolint:contextcheck // the session's context carries the trace
	defer func() { dialled(err) }()

	addr, err := addressOf(ctx, origin, f.server.config.OriginTimeout)
	if err != nil {
		return nil, fmt.Errorf("origin %s: %w", origin.ID, err)
	}

	conclusion, err := f.conclusionFor(origin) //nolint:contextcheck // only the session has the pass
	if err != nil {
		return nil, err
	}

	l = f.newLeg(u, conclusion)
	if l.later && f.needsCleanStart(origin) {
		l.start.Store(&cleanStart{})
	}

	err = f.dialAddr(ctx, addr, l)
	if err != nil {
		return nil, fmt.Errorf("origin %s: %w", origin.ID, explainRejection(ctx, origin, err))
	}

	return l, nil
}

// conclusionFor returns the caller's conclusion with the stream ID that an origin gets. An edge with a token adds its pass.
func (f *flow) conclusionFor(origin lb.Origin) ([]byte, error) {
	text := writeStreamID(f.server.config.VHosts, origin, f.id)

	return wire.WithStreamID(f.conclusion, hop.AddPass(text, hop.PassOf(f.session.Context())))
}

// addressOf returns the address at which to call an origin. If its name has several, each gets the timeout to answer a probe.
func addressOf(ctx context.Context, origin lb.Origin, timeout time.Duration) (netip.AddrPort, error) {
	addrs, err := resolve(ctx, origin.Endpoints.SRT)
	if err != nil {
		return netip.AddrPort{}, err
	}
	if len(addrs) == 1 {
		return addrs[0], nil
	}

	lastStart := time.Duration(len(addrs)-1) * resendInterval
	ctx, cancel := context.WithTimeoutCause(ctx, lastStart+timeout, errSilent)
	defer cancel()

	addr, err := firstToAnswer(ctx, addrs)
	if err != nil {
		return addr, fmt.Errorf("%w: %w", proxy.ErrUnreachable, cmp.Or(context.Cause(ctx), err))
	}

	return addr, nil
}

// resolve returns the addresses of the first UDP endpoint.
func resolve(ctx context.Context, endpoints []string) ([]netip.AddrPort, error) {
	i := slices.IndexFunc(endpoints, func(e string) bool { return !strings.HasPrefix(e, "tcp://") })
	if i < 0 {
		return nil, fmt.Errorf("%w: %s", proxy.ErrNotServed, lb.SRT)
	}
	host, service, err := net.SplitHostPort(strings.TrimPrefix(endpoints[i], "udp://"))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", proxy.ErrUnreachable, err)
	}
	port, err := strconv.ParseUint(service, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", proxy.ErrUnreachable, err)
	}
	ips := make([]netip.Addr, 1)
	ips[0], err = netip.ParseAddr(host)
	if err != nil {
		ips, err = net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", proxy.ErrUnreachable, err)
		}
	}
	addrs := make([]netip.AddrPort, len(ips))
	for i, ip := range ips {
		addrs[i] = netip.AddrPortFrom(ip.Unmap(), uint16(port))
	}
	return addrs, nil
}

func newSocketID() uint32 {
	const maxID = 1<<30 - 1 // the next bit marks a group
	return 1 + rand.Uint32N(maxID)
}

func (f *flow) newLeg(u *follow.Upstream, conclusion []byte) *leg {
	l := &leg{flow: f, upstream: u, hello: conclusion, callerID: f.caller.id, started: time.Now(), results: newStepResults()}
	f.mu.Lock()
	defer f.mu.Unlock()
	l.later = f.up.Load()
	if l.later {
		l.callerID = newSocketID()
		l.clientBase = f.clientClock.now()
	}
	if u == nil {
		f.first = l
	}
	return l
}

// dialAddr handshakes with one address. On success the leg is relaying.
func (f *flow) dialAddr(ctx context.Context, addr netip.AddrPort, l *leg) error {
	if err := f.server.origins.acquire(f.session.Permit(), addr, l); err != nil {
		return fmt.Errorf("%w: %w", proxy.ErrUnreachable, err)
	}
	err := panics.Call(func() error { return l.handshake(ctx) })
	f.mu.Lock()
	up := l.state != dialling
	if !up {
		l.state = closed
	}
	f.mu.Unlock()
	if up {
		return nil // even if the timeout fired at the same moment
	}
	f.server.origins.release(l)
	return err
}

// handshake replays the caller's handshake, with retransmissions.
func (l *leg) handshake(ctx context.Context) error {
	induction := l.flow.hello.InductionRequest()
	induction.SocketID = l.callerID
	induction.PeerIP = wire.EncodeIP(l.socket.addr.Addr())

	return call{
		induction: induction, conclusion: l.conclusion, send: l.socket.send,
		results: l.results, timeout: l.flow.server.config.OriginTimeout,
	}.run(ctx)
}

// conclusion adapts the caller's conclusion for the origin.
func (l *leg) conclusion(cookie uint32) []byte {
	f := l.flow
	f.mu.Lock()
	defer f.mu.Unlock()
	conclusion := l.hello
	h, _ := wire.ParseHandshake(conclusion) // it has been parsed before
	l.next = f.firstSequence()
	h.Cookie = cookie
	h.PeerIP = wire.EncodeIP(l.socket.addr.Addr())
	h.SocketID = l.callerID
	h.FirstPacket = l.next
	h.Timestamp = f.clientClock.now()
	if l.later {
		h.Timestamp = wire.Micros(time.Since(l.started))
		conclusion = l.withCurrentKeys(conclusion)
	}
	return append(h.Append(nil), conclusion[wire.HandshakeSize:]...)
}

// handleReply runs in the socket's reader, so that media right behind the reply is not lost.
func (l *leg) handleReply(p []byte) {
	h, err := wire.ParseHandshake(p)
	if err != nil {
		l.flow.server.metrics.drop(dropMalformed)
		return
	}

	if result := resultOf(h); !result.up {
		l.results.deliver(result)
		return
	}

	err = l.establish(p, h)
	if err != nil {
		l.socket.send(wire.AppendShutdown(nil, h.SocketID))
	}
	l.results.deliver(stepResult{up: err == nil, err: err})
}

// establish starts to relay.
func (l *leg) establish(p []byte, h wire.Handshake) error {
	f := l.flow
	f.mu.Lock()
	defer f.mu.Unlock()
	switch agreed, _ := wire.ParseHandshake(f.reply); {
	case l.state != dialling || f.closed:
		return net.ErrClosed
	case !l.later:
		err := f.answer(p, h)
		if err != nil {
			return err
		}
	case h.Encrypted() != f.hello.Encrypted() || (h.Encrypted() && wire.FirstKeyOf(p) == nil):
		return rejectedError{wire.Unsecure} // libsrt with enforcedencryption=0 would drop the media
	case !wire.CanMove(p) || !wire.CanMove(f.reply) || h.MTU != agreed.MTU:
		return errMismatch
	case f.playsEncrypted() && wire.Distance(f.next, l.next) < 0:
		return errOvertaken
	default:
		l.originShift = f.originClock.now() - h.Timestamp
		if f.request.Publish && len(f.legs) == 0 {
			f.sustain()
		}
	}
	mayRenumber := !f.request.Publish && !f.playsEncrypted()
	if mayRenumber && len(f.legs) > 0 {
		f.meeting = make(meeting)
	} else if mayRenumber {
		l.shift = f.next - l.next // the old leg may have failed during the handshake
	}
	l.acked = l.next
	if f.request.Publish {
		l.acked = f.next
	}
	l.originID = h.SocketID
	l.state = relaying
	l.established = time.Now()
	f.legs = append(slices.Clip(f.legs), l)
	return nil
}

// answer forwards the first origin's conclusion and marks the flow up. f.mu is held.
func (f *flow) answer(p []byte, h wire.Handshake) error {
	f.originID = h.SocketID
	if !f.server.table.join(f) {
		return errCollision
	}
	f.reply = slices.Clone(p)
	f.replied = time.Now()
	f.originClock.note(p)
	wire.SetCookie(f.reply, f.hello.Cookie)
	wire.SetPeerIP(f.reply, f.caller.addr.Addr())
	f.up.Store(true)
	f.server.send(f.reply, f.client)
	return nil
}
