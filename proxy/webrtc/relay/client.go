package relay

import (
	"errors"
	"net"
	"time"

	"github.com/pion/stun/v4"

	"srsx/proxy/panics"
	"srsx/proxy/transport/datagram"
)

// maxDatagram is the size limit in bytes. Media senders stay below the Ethernet MTU.
const maxDatagram = 2048

// packetKind classifies a datagram by its first byte (RFC 7983 section 7).
type packetKind uint8

const (
	kindOther packetKind = iota
	kindSTUN
	kindDTLS
	kindMedia // SRTP and SRTCP
)

func kindOf(b []byte) packetKind {
	switch {
	case len(b) == 0:
		return kindOther
	case b[0] < 4:
		return kindSTUN
	case b[0] >= 20 && b[0] < 64:
		return kindDTLS
	case b[0] >= 128 && b[0] < 192:
		return kindMedia
	default:
		return kindOther
	}
}

// isRTP tells SRTP from SRTCP, whose second byte is 192 to 223 (RFC 5761 section 4). Both leave their header in clear.
func isRTP(kind packetKind, b []byte) bool {
	return kind == kindMedia && (len(b) < 2 || b[1] < 192 || b[1] > 223)
}

const dtlsAlert = 21 // content type (RFC 9147 section 4.1)

// source is the UDP address pair or TCP connection on which a client datagram arrived.
type source struct {
	way    datagram.Path
	socket *datagram.Socket // nil for TCP
	conn   *framedConn
}

// handOff passes an unknown datagram to the other process of a hot restart, if there is one.
func (s source) handOff(b []byte) bool { return s.socket != nil && s.socket.Unknown(b, s.way) }

// ServeUDP relays datagrams until the socket is closed.
func (r *Relay) ServeUDP(s *datagram.Socket) error {
	err := s.Start(func(b []byte, way datagram.Path, out *datagram.Sender) {
		if len(b) > maxDatagram {
			r.drops.count(dropLong)
			return
		}
		r.mu.RLock()
		known := r.paths[way]
		r.mu.RUnlock()
		r.fromClient(source{way: way, socket: s}, known, b, out)
	})
	switch {
	case err == nil:
		<-s.Done()
		return nil
	case errors.Is(err, net.ErrClosed):
		return nil
	default:
		return err
	}
}

// fromClient handles a datagram. known is its path, or nil if the source is unauthenticated. It
// returns the path that the source has afterwards.
func (r *Relay) fromClient(from source, known *path, b []byte, out *datagram.Sender) *path {
	switch kind := kindOf(b); {
	case kind == kindSTUN:
		return r.stunFromClient(from, known, b, out)
	case kind == kindOther:
		r.drops.count(dropOther)
	case known == nil && from.handOff(b):
	case known == nil:
		r.drops.count(dropUnauthenticated)
	default:
		known.flow.mediaFromClient(known, kind, b, out)
	}
	return known
}

func (f *flow) mediaFromClient(p *path, kind packetKind, b []byte, out *datagram.Sender) {
	defer panics.Recover(f.abort)
	if !f.publish && isRTP(kind, b) {
		f.relay.drops.count(dropDirection)
		return
	}

	f.touch(p)
	if kind == kindDTLS && b[0] == dtlsAlert {
		f.setAlert(f.relay.clock.Load())
	}
	if f.selected.Load() != p {
		f.followMedia(p)
	}
	f.publisher.Load().fromClient(b)
	f.upstream.Receive(b, out)
	f.bytesIn.Add(int64(len(b)))
}

func (r *Relay) stunFromClient(from source, known *path, b []byte, out *datagram.Sender) *path {
	m := acquireSTUN()
	defer m.release()
	switch {
	case !m.parse(b):
		r.drops.count(dropMalformed)
	case m.Type.Class == stun.ClassRequest:
		return r.check(from, known, m, b, out)
	case known != nil: // a response or an indication, which the origin verifies
		defer panics.Unwind(known.flow.abort)
		known.flow.touch(known)
		known.flow.upstream.Receive(b, out)
	case !from.handOff(b):
		r.drops.count(dropUnauthenticated)
	}
	return known
}

func (f *flow) touch(p *path) {
	now := f.relay.clock.Load()
	f.lastSeen.Store(now)
	p.lastSeen.Store(now)
	if f.alertAt.Load() != 0 {
		f.setAlert(0)
	}
}

// setAlert notes the time of a DTLS alert, or 0 for a datagram after it.
func (f *flow) setAlert(at int64) {
	f.alertAt.Store(at)
	if o := f.publisher.Load(); o != nil {
		o.meter.SetHungUp(at != 0)
	}
}

// check handles an ICE connectivity check, the only datagram that can open a path or a flow.
func (r *Relay) check(from source, known *path, m *stunMessage, b []byte, out *datagram.Sender) *path {
	ufrag, ok := m.ufrag()
	if !ok {
		r.drops.count(dropMalformed)
		return known
	}
	r.mu.RLock()
	f := r.flows[string(ufrag)]
	pending := r.pending[string(ufrag)]
	r.mu.RUnlock()
	if f != nil && !m.signedWith(f.password(ufrag)) {
		r.drops.count(dropIntegrity)
		return known
	}
	if f == nil && (pending != nil || !from.handOff(b)) {
		f = r.firstCheck(from, ufrag, m, pending)
	}
	if f == nil {
		return known
	}
	defer panics.Unwind(f.abort) // the check is authentic, so a stranger cannot end the flow
	if known == nil || known.flow != f {
		known = r.addPath(f, from)
		if known == nil {
			return nil
		}
	}
	if !f.trackCheck(known, m) {
		r.drops.count(dropReplay)
		return known
	}
	f.touch(known)
	if !f.local {
		f.publisher.Load().noteCheck(m.TransactionID)
		f.upstream.Receive(f.checkForOrigin(m, ufrag, b), out)
	} else if response, err := m.response(from.way.Remote, f.password(ufrag)); err == nil {
		f.takeTransaction(m.TransactionID)
		known.send(response.Raw, nil)
	}
	return known
}

// firstCheck authenticates a session that has no flow here, and opens one. It may return nil.
func (r *Relay) firstCheck(from source, ufrag []byte, m *stunMessage, pending *pendingSession) *flow {
	if pending == nil {
		if r.refuseRevoked(from, ufrag, m) {
			return nil
		}
		now := time.Now()
		t, ok := r.fromRoute(ufrag, now)
		if !ok {
			r.drops.count(dropUnknown)
			r.lookupAsync(ufrag, from.way.Remote.Addr(), now)
			return nil
		}
		pending = &pendingSession{ticket: t}
	}
	if !m.signedWith(stun.NewShortTermIntegrity(pending.ticket.Password)) {
		r.drops.count(dropIntegrity)
		return nil
	}
	return r.openPending(pending)
}

func (r *Relay) openPending(pending *pendingSession) *flow {
	if pending.endpoint != nil {
		return r.addFlow(pending.ticket, localUpstream{pending.endpoint})
	}
	return r.openFlow(pending.ticket)
}
