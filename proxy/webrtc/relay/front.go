package relay

import (
	"errors"
	"net"
	"time"

	"srsx/proxy/datagram"
	"srsx/proxy/webrtc/stun"
)

// maxDatagram is the size limit in bytes. Media senders stay below the Ethernet MTU.
const maxDatagram = 2048

// source is the UDP address pair or TCP connection on which a client datagram arrived.
type source struct {
	way    datagram.Way
	socket *datagram.Socket // nil for TCP
	conn   *framedConn
}

// handOff passes an unknown datagram to the other process of a hot restart, if there is one.
func (s source) handOff(b []byte) bool { return s.socket != nil && s.socket.Unknown(b, s.way) }

// ServeUDP relays datagrams until the socket is closed.
func (r *Relay) ServeUDP(s *datagram.Socket) error {
	err := s.Start(func(b []byte, way datagram.Way, out *datagram.Sender) {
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

func (f *flow) mediaFromClient(p *path, kind kind, b []byte, out *datagram.Sender) {
	f.touch(p)
	if kind == kindDTLS && b[0] == dtlsAlert {
		f.alertAt.Store(f.relay.clock.Load())
	}
	if f.selected.Load() != p {
		f.followMedia(p)
	}
	f.upstream.write(b, out)
	f.bytesIn.Add(int64(len(b)))
}

func (r *Relay) stunFromClient(from source, known *path, b []byte, out *datagram.Sender) *path {
	m, err := stun.Parse(b)
	if err != nil || m.Class == stun.Request && !m.Binding {
		r.drops.count(dropMalformed)
		return known
	}
	if m.Class == stun.Request {
		return r.check(from, known, &m, b, out)
	}
	if known == nil {
		if !from.handOff(b) {
			r.drops.count(dropUnauthenticated)
		}
		return nil
	}
	// The answer to a check of the origin's, or an indication. The origin looks
	// at what vouches for it.
	known.flow.touch(known)
	known.flow.upstream.write(b, out)
	return known
}

func (f *flow) touch(p *path) {
	now := f.relay.clock.Load()
	f.lastSeen.Store(now)
	p.lastSeen.Store(now)
	if f.alertAt.Load() != 0 {
		f.alertAt.Store(0)
	}
}

// check handles a request for a connectivity check, which alone can open paths
// and flows.
func (r *Relay) check(from source, known *path, m *stun.Message, b []byte, out *datagram.Sender) *path {
	name, _, ok := m.Halves()
	if !ok || !m.HasIntegrity() {
		r.drops.count(dropMalformed)
		return known
	}
	r.mu.RLock()
	f := r.flows[string(name)]
	isNew := f == nil && r.pending[string(name)] == nil
	r.mu.RUnlock()
	if isNew && from.handOff(b) {
		return known
	}
	if f == nil {
		f = r.meet(from, name, m)
	} else if v := f.verifier(name); v == nil || !v.Verify(m) {
		r.drops.count(dropIntegrity)
		f = nil
	}
	if f == nil {
		return known
	}
	if known == nil || known.flow != f {
		if known = r.addPath(f, from); known == nil {
			return nil
		}
	}
	if !f.trackCheck(known, m) {
		r.drops.count(dropReplay)
		return known
	}
	f.touch(known)
	if f.local {
		f.answer(known, name, m)
	} else {
		f.upstream.write(b, out)
	}
	return known
}

// meet opens the flow of a session that has none here yet. It returns nil when
// there is nothing to be opened, or not now: the client will check again.
func (r *Relay) meet(from source, name []byte, m *stun.Message) *flow {
	now := time.Now()
	r.mu.RLock()
	e := r.pending[string(name)]
	r.mu.RUnlock()
	var t Ticket
	var end Endpoint
	if e != nil {
		t, end = e.ticket, e.endpoint
	} else {
		var ok bool
		if t, ok = r.fromRoute(name, now); !ok {
			r.drops.count(dropUnknown)
			r.lookupAsync(name, from.way.Remote.Addr(), now)
			return nil
		}
	}
	if !stun.NewVerifier(t.Password).Verify(m) {
		r.drops.count(dropIntegrity)
		return nil
	}
	return r.openFlow(t, end)
}

// addPath returns nil if the flow is closed.
func (r *Relay) addPath(f *flow, from source) *path {
	p := &path{flow: f, way: from.way, conn: from.conn, socket: from.socket}
	p.lastSeen.Store(r.clock.Load())
	r.mu.Lock()
	if previous := r.paths[p.way]; previous != nil && p.socket != nil {
		previous.flow.removePath(previous) // the client reuses its port for another session
	}
	f.mu.Lock()
	closed := f.closed
	var evicted *path
	if !closed {
		if f.needsSession { // only now is the client's address known
			f.needsSession = false
			defer r.spawn(f.hold)
		}
		evicted = f.appendPathLocked(p)
		if p.socket != nil {
			r.paths[p.way] = p
		}
		if evicted != nil {
			r.forgetPathLocked(evicted)
		}
	}
	f.mu.Unlock()
	r.mu.Unlock()
	if evicted != nil {
		evicted.close()
	}
	if closed {
		return nil
	}
	return p
}
