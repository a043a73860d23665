package srt

import (
	"context"
	"slices"
	"time"

	"srsx/proxy/panics"
	"srsx/proxy/srt/wire"
	"srsx/proxy/transport/datagram"
	"srsx/proxy/transport/hop"
)

// handshake handles a packet for the listener. Its source may be spoofed, so no reply is longer
// than the request.
func (s *Server) handshake(ctx context.Context, p []byte, from datagram.Path) {
	h, err := wire.ParseHandshake(p)
	if err != nil || h.SocketID == 0 {
		s.metrics.drop(dropMalformed)
		return
	}
	switch h.Kind {
	case wire.Induction:
		client := caller{from.Remote, h.SocketID}
		answer := h.InductionResponse(s.cookies.compute(client, period(time.Now())))
		answer.PeerIP = wire.EncodeIP(from.Remote.Addr())
		s.answer = answer.Append(s.answer[:0])
		s.send(s.answer, from)
	case wire.Conclusion:
		s.conclude(ctx, p, h, from)
	case wire.Wave, wire.Agreement, wire.Done:
		s.reject(h, from, wire.Unimplemented) // rendezvous mode
	default:
		s.metrics.drop(dropMalformed)
	}
}

// conclude handles the second step of the handshake, which carries the stream ID.
func (s *Server) conclude(ctx context.Context, p []byte, h wire.Handshake, from datagram.Path) {
	now := time.Now()
	client := caller{from.Remote, h.SocketID}
	if !s.cookies.valid(h.Cookie, client, now) {
		if !s.port.Unknown(p, from) { // the other process of a hot restart may have issued it
			s.metrics.drop(dropCookie)
		}
		return
	}
	if _, isWaiting := s.lookups.Load(client); isWaiting {
		return
	}
	if f, result, known := s.table.lookup(client, now); known {
		switch {
		case f != nil:
			f.resendReply(h, now)
		case result.rejected:
			s.reject(h, from, result.reason)
		}
		return
	}

	if waitsForKey(s.config.Keys, p) {
		s.beginAside(ctx, slices.Clone(p), h, from)
		return
	}

	s.begin(ctx, p, h, from, now)
}

// beginAside is begin outside the port's reader, which must not wait.
func (s *Server) beginAside(ctx context.Context, p []byte, h wire.Handshake, from datagram.Path) {
	select {
	case s.lookupSlots <- struct{}{}:
	default:
		s.reject(h, from, wire.Backlog)
		return
	}

	client := caller{from.Remote, h.SocketID}
	s.lookups.Store(client, true)
	s.running.Go(func() {
		defer func() { <-s.lookupSlots }()
		defer s.lookups.Delete(client)
		defer panics.Recover(func(err error) { s.reject(h, from, reasonOf(err)) })

		s.begin(ctx, p, h, from, time.Now())
	})
}

// begin opens the flow of a new caller.
func (s *Server) begin(ctx context.Context, p []byte, h wire.Handshake, from datagram.Path, now time.Time) {
	f, err := s.newFlow(p, h, from, now)
	if err != nil {
		s.refusals.Log(from.Remote, err)
		s.reject(h, from, reasonOf(err))
		return
	}
	if !s.table.beginHandshake(f) {
		s.reject(h, from, wire.Backlog)
		return
	}
	s.running.Go(func() { f.open(ctx) })
}

func (s *Server) newFlow(p []byte, h wire.Handshake, from datagram.Path, at time.Time) (*flow, error) {
	if h.Old() {
		return nil, errOldVersion
	}
	sent, err := wire.StreamIDOf(p)
	if err != nil {
		return nil, err
	}
	text, pass := hop.CutPass(sent)
	id, err := identifyCaller(&s.config, text)
	if err != nil {
		return nil, err
	}
	err = hop.Check(id.pull.Hops, s.config.NodeID)
	if err != nil {
		return nil, err
	}
	request := &id.request
	id.pull.Client = from.Remote
	request.Client = from.Remote
	request.Pass = pass
	request.Connected = at
	request.MaxWait = s.config.HandshakeTimeout
	// Encryption is end to end, so an edge cannot share an encrypted stream. gosrt lacks
	// file mode and options such as tlpktdrop=0, so the origin serves those players too.
	request.Shared = s.local != nil && !request.Publish && !h.Encrypted() && wire.HasLiveDefaults(p) && h.MTU >= minLocalMTU
	if h.Encrypted() { // only the origin can check the passphrase
		request.Login = "passphrase from " + from.Remote.Addr().String()
	}
	waitsForSkipped := h.Encrypted() && !request.Publish && !wire.DropsLatePackets(p) // see playsEncrypted
	request.Movable = !request.Shared && wire.CanMove(p) && !waitsForSkipped
	return &flow{
		server: s, caller: caller{from.Remote, h.SocketID}, client: from,
		hello: h, conclusion: slices.Clone(p), arrived: at, keys: keyHistory{}.with(wire.FirstKeyOf(p)),
		next: h.FirstPacket, clientClock: clock{timestamp: h.Timestamp, at: at},
		identity: id,
	}, nil
}

func (s *Server) reject(h wire.Handshake, to datagram.Path, reason wire.Reason) {
	s.metrics.rejected(reason)
	answer := h.Rejection(reason)
	answer.PeerIP = wire.EncodeIP(to.Remote.Addr())
	s.send(answer.Append(nil), to)
}
