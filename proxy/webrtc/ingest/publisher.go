// Package ingest terminates the WebRTC of an encoder, and publishes the same RTP to origins by sessions of this
// peer. So the encoder outlives its origin. Nothing is transcoded. See ADR 0063.
//
//	encoder ─▶ Publisher ─▶ track (repairs and orders) ─▶ link (one for each origin) ─▶ origin
//
// Package failover decides which links there are.
package ingest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/pion/interceptor/pkg/twcc"
	"github.com/pion/rtcp"
	"github.com/pion/rtp"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/media/describe"
	"srsx/proxy/media/packet"
	"srsx/proxy/session/failover"
	"srsx/proxy/session/follow"
	"srsx/proxy/transport/datagram"
	"srsx/proxy/webrtc/sdp"
	"srsx/proxy/webrtc/secure"
)

// maxEarly bounds the packets that overtake the end of the handshake. They may be the first key frame.
const maxEarly = 512

var errNoDelete = fmt.Errorf("%w: it closed without DELETE", proxy.ErrPublisherLost)

// Signaller is WHIP's HTTP, for one encoder.
type Signaller interface {
	// Publish sends an offer. The error matches [proxy.ErrRefused] if the origin has said no.
	Publish(ctx context.Context, origin lb.Origin, offer []byte) (Answer, error)
	// Delete ends a session at an origin. It must not block.
	Delete(origin lb.Origin, resource string)
}

// Answer is how an origin has accepted an offer.
type Answer struct {
	SDP      []byte
	Resource string // the session's path and query; may be empty
}

// Publisher is one encoder. It implements relay.Endpoint and [follow.Protocol].
type Publisher struct {
	session   proxy.Session
	signaller Signaller
	identity  *secure.Identity
	offer     *Offer
	own       transport // towards all origins
	dtls      *secure.Conn
	began     time.Time
	hasMedia  chan struct{} // closed at the first packet

	follower *follow.Follower // set by Start

	mu        sync.Mutex // guards the fields below, and those of the tracks and links that say so
	keys      secure.Keys
	send      func(b []byte, out *datagram.Sender)
	early     [][]byte
	head      rtp.Header // reused for each packet
	sections  []section  // that origins are offered
	tracks    []*track   // video first
	links     []*link
	delivered time.Duration // what came later has reached no origin
	buffer    sendBuffer
	feedback  feedback
	measured  measurement
}

// NewPublisher returns a publisher that does nothing before Start. The session must be movable.
func NewPublisher(offer *Offer, identity *secure.Identity, session proxy.Session, signaller Signaller) *Publisher {
	return &Publisher{
		session: session, signaller: signaller, identity: identity, offer: offer, sections: offer.sections,
		own:  transport{credentials: sdp.NewCredentials(), fingerprint: identity.Fingerprint, setup: "active"},
		dtls: secure.NewConn(identity, offer.partner), began: time.Now(), hasMedia: make(chan struct{}),
		feedback: feedback{arrivals: twcc.NewRecorder(reporter), keyFrameAt: -keyFrameRetry},
	}
}

// Offer returns the offer for an origin. Once media flows, it has only the codecs in use.
func (p *Publisher) Offer() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()

	return p.own.offer(p.sections)
}

// suits reports whether an origin's answer takes every track.
func (p *Publisher) suits(answer []byte) bool {
	p.mu.Lock()
	sections := slices.Clone(p.sections)
	p.mu.Unlock()

	return len(sections) > 0 && len(accepted(sections, answer)) == len(sections)
}

// Start connects to the session's origin, which has given an answer. It returns the answer for the encoder, without
// candidates. After a success, the caller must Close the publisher.
func (p *Publisher) Start(first Answer, credentials sdp.Credentials) ([]byte, error) {
	p.chooseTracks(first.SDP)

	l, err := p.newLink(p.session.Context(), p.session.Origin(), first)
	if err != nil {
		return nil, err
	}

	toEncoder := transport{credentials: credentials, fingerprint: p.identity.Fingerprint, setup: "passive"}
	if p.offer.partner.IsPassive { // as ffmpeg is
		toEncoder.setup = "active"
	}
	answer := toEncoder.answer(p.offer.sections, p.sections)
	p.startMeasuring(describe.FormatsOf(answer))

	l.isFirst = true
	l.Switch()
	p.follower = follow.Start(p.session, failover.Config{Publish: true, StallLimit: follow.StallLimit}, p, l)
	go l.run(p.follower.First())

	return answer, nil
}

// chooseTracks keeps what the first origin has accepted.
func (p *Publisher) chooseTracks(answer []byte) {
	p.sections = accepted(p.sections, answer)
	for i := range p.sections {
		p.tracks = append(p.tracks, &track{section: &p.sections[i]})
	}

	if len(p.tracks) > 1 && p.tracks[1].isVideo() {
		slices.Reverse(p.tracks)
	}
}

// Open implements [follow.Protocol].
//
//nolint:contextcheck // the link's context is a child of ctx
func (p *Publisher) Open(ctx context.Context, origin lb.Origin, u follow.Upstream) (follow.Conn, error) {
	answer, err := p.signaller.Publish(ctx, origin, p.Offer())
	if err != nil {
		return nil, err
	}

	l, err := p.newLink(ctx, origin, answer)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", proxy.ErrRefused, err)
	}
	go l.run(u)

	select {
	case <-l.connected:
		return l, nil
	case <-l.ctx.Done():
		return nil, context.Cause(l.ctx)
	}
}

// End implements [follow.Protocol]. The relay closes the publisher of a session that has ended.
func (p *Publisher) End(err error) { p.session.End(err) }

// Run implements relay.Endpoint.
func (p *Publisher) Run(send func(b []byte, out *datagram.Sender)) error {
	ctx := p.session.Context()
	keys, err := p.dtls.Handshake(ctx, func(b []byte) { send(b, nil) })
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%w: %w", proxy.ErrClientSilent, err)
	}
	if err != nil {
		return err
	}

	p.setKeys(keys, send)
	p.dtls.Wait()

	p.session.Meter().SetHungUp(true)
	p.Close()
	if !jobs.Sleep(ctx, deleteWait) {
		return nil
	}

	return errNoDelete
}

func (p *Publisher) setKeys(keys secure.Keys, send func(b []byte, out *datagram.Sender)) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.keys = keys
	p.send = send
	for _, b := range p.early {
		p.receive(b, nil)
	}
	p.early = nil
}

// Close implements relay.Endpoint. When it returns, the encoder and the origins have been sent close_notify, since
// the process may exit next. On that, OBS connects again.
func (p *Publisher) Close() {
	p.follower.Stop()
	p.dtls.Close()

	p.mu.Lock()
	links := slices.Clone(p.links)
	p.mu.Unlock()

	for _, l := range links {
		l.Close()
		l.dtls.Close()
	}
}

// Receive implements relay.Endpoint.
func (p *Publisher) Receive(b []byte, out *datagram.Sender) {
	if secure.IsDTLS(b) {
		p.dtls.Receive(b)
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	if p.send != nil {
		p.receive(b, p.buffer.queueOf(out))
	} else if len(p.early) < maxEarly {
		p.early = append(p.early, slices.Clone(b))
	}
}

func (p *Publisher) now() time.Duration { return time.Since(p.began) }

// receive takes SRTP or SRTCP. p.mu is held, here and in all that it calls.
func (p *Publisher) receive(b []byte, out *datagram.Sender) {
	now := p.now()

	if describe.IsRTP(b) {
		p.receiveMedia(p.keys.DecryptRTP(b, &p.head), now)
	} else {
		p.receiveReports(p.keys.DecryptRTCP(b), now)
	}

	p.advance(now, out)
}

func (p *Publisher) receiveMedia(b []byte, now time.Duration) {
	head := &p.head
	payload, ok := packet.Parse(b, head)
	if !ok {
		return
	}

	at := slices.IndexFunc(p.tracks, func(t *track) bool {
		return hasPayload(t.formats, head.PayloadType) || hasPayload(t.repairs, head.PayloadType)
	})
	if at < 0 {
		return
	}
	t := p.tracks[at]

	if number := head.GetExtension(t.congestion); t.congestion != 0 && len(number) >= 2 {
		p.feedback.arrivals.Record(head.SSRC, uint16(number[0])<<8|uint16(number[1]), now.Microseconds())
	}

	if hasPayload(t.repairs, head.PayloadType) {
		t.addRepair(head, payload)
		return
	}

	if !p.HasMedia() {
		close(p.hasMedia)
	}
	t.add(head, payload, now)

	p.measured.tap.RTP(b)
	if slices.ContainsFunc(p.links, func(l *link) bool { return l.role != unused }) {
		p.session.Count(int64(len(b)), 0)
	}
}

// HasMedia reports whether a packet of any track has come.
func (p *Publisher) HasMedia() bool {
	select {
	case <-p.hasMedia:
		return true
	default:
		return false
	}
}

func (p *Publisher) receiveReports(reports []rtcp.Packet, now time.Duration) {
	for _, report := range reports {
		p.measured.replies++

		if sender, isSender := report.(*rtcp.SenderReport); isSender {
			p.noteSender(sender, now)
		}
	}
}

// advance does all that is due. Packets drive it, and the links' checks while there are none.
func (p *Publisher) advance(now time.Duration, out *datagram.Sender) {
	hasKeyFrame := p.tracks[0].release(now)
	horizon := now

	for _, t := range p.tracks {
		t.release(now)
		if gap := t.slot(t.ready); gap != nil {
			horizon = min(horizon, gap.at+maxSkew)
		}
	}

	needed := p.delivered // by the next link, if all are lost
	for _, l := range p.links {
		if !l.isFed && !l.begin(now) {
			continue
		}

		l.feed(now, horizon, out)
		needed = min(needed, l.position)
		if l.unanswered == 0 {
			p.delivered = max(p.delivered, l.position)
		}

		if hasKeyFrame {
			l.upstream.KeyFrame()
		}
	}

	for _, t := range p.tracks {
		t.trim(needed - keepTime)
	}

	p.sendFeedback(now)
}
