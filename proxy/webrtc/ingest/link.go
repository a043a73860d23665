package ingest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/pion/rtcp"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/panics"
	"srsx/proxy/session/follow"
	"srsx/proxy/transport/datagram"
	"srsx/proxy/webrtc/relay"
	"srsx/proxy/webrtc/sdp"
	"srsx/proxy/webrtc/secure"
)

var errNoTransport = errors.New("the origin's answer lacks ICE credentials or a fingerprint")

// link is this peer's WHIP session at one origin. It implements [follow.Conn] and [relay.LineUser].
type link struct {
	publisher *Publisher
	origin    lb.Origin
	resource  string
	theirs    sdp.Credentials
	isFirst   bool

	// needsTracksAtOnce is for an origin with full ICE: MediaMTX drops a track that has no packet 2 s after the
	// handshake. SRS is ICE-lite, and needs the opposite. It may forget a stream whose handshake is late, and
	// version 7.0.18 reads uninitialized memory for pictures before a key frame.
	needsTracksAtOnce bool

	ctx       context.Context //nolint:containedctx // its cause is why the link has ended
	cancel    context.CancelCauseFunc
	dtls      *secure.Conn
	answered  chan struct{} // signals the answer to a check
	connected chan struct{} // closed after the handshake

	// Publisher.mu guards what follows. The link is in Publisher.links only while it has a line and keys.
	upstream   upstream
	line       line
	keys       secure.Keys
	unanswered int // checks
	checkedAt  time.Duration
	roundTrip  time.Duration
	wasGone    bool // the origin was found failing, and has not answered since
	feeding
}

// upstream is what a link needs of a [follow.Upstream].
type upstream interface {
	Ready(after time.Duration)
	Flowing()
	Stalled(err error)
	KeyFrame()
	WatchesMedia() bool
}

// line is what it needs of a [relay.Line].
type line interface {
	Send(b []byte, out *datagram.Sender)
	Check()
}

// newLink deletes the session at the origin if its answer does not suit all tracks.
func (p *Publisher) newLink(ctx context.Context, origin lb.Origin, answer Answer) (*link, error) {
	theirs, hasCredentials := sdp.CredentialsOf(answer.SDP)
	partner := secure.Partner{Fingerprint: sdp.Attribute(answer.SDP, "fingerprint"), IsPassive: sdp.Attribute(answer.SDP, "setup") != "active"}

	var err error
	if !hasCredentials || partner.Fingerprint == "" {
		err = errNoTransport
	} else if !p.suits(answer.SDP) {
		err = errNoTracks
	}
	if err != nil {
		p.signaller.Delete(origin, answer.Resource)
		return nil, err
	}

	l := &link{
		publisher: p, origin: origin, resource: answer.Resource, theirs: theirs,
		needsTracksAtOnce: !bytes.Contains(answer.SDP, []byte("a=ice-lite")),
		dtls:              secure.NewConn(p.identity, partner), answered: make(chan struct{}, 1), connected: make(chan struct{}),
	}
	l.ctx, l.cancel = context.WithCancelCause(ctx)

	return l, nil
}

// run carries the link from its first check to its end, which it reports to u.
func (l *link) run(u follow.Upstream) {
	p := l.publisher

	l.cancel(panics.Call(func() error { return l.serve(u) }))

	p.mu.Lock()
	p.links = slices.DeleteFunc(p.links, func(other *link) bool { return other == l })
	wasGone := l.wasGone
	p.mu.Unlock()

	reason := context.Cause(l.ctx)
	if wasGone { // so the origin has not meant it
		reason = proxy.ErrOriginLost
	}
	u.Ended(reason)

	p.signaller.Delete(l.origin, l.resource)
}

func (l *link) serve(u follow.Upstream) error {
	p := l.publisher

	if l.needsTracksAtOnce {
		select {
		case <-p.hasMedia:
		case <-l.ctx.Done():
			return nil
		}
	}

	line, err := relay.Dial(l.ctx, p.session.Permit(), l.origin, p.own.credentials, l.theirs, l)
	if err != nil {
		return err
	}
	defer line.Close()

	keys, err := l.shakeHands(line)
	if err != nil {
		return fmt.Errorf("%w: its port for WebRTC: %w", proxy.ErrUnreachable, err)
	}
	defer l.dtls.Close()

	p.mu.Lock()
	l.upstream = u
	l.line = line
	l.keys = keys
	p.links = append(p.links, l)
	p.mu.Unlock()
	close(l.connected)

	go func() {
		l.dtls.Wait()
		jobs.Sleep(l.ctx, exitTime)
		l.cancel(proxy.ErrOriginEnded)
	}()

	return l.keepAlive()
}

// shakeHands completes ICE and then DTLS.
func (l *link) shakeHands(line *relay.Line) (secure.Keys, error) {
	ctx, cancel := context.WithTimeout(l.ctx, connectTimeout)
	defer cancel()

	for again := time.Tick(firstChecks); ; {
		line.Check()

		select {
		case <-l.answered:
			return l.dtls.Handshake(ctx, func(b []byte) { line.Send(b, nil) })
		case <-ctx.Done():
			return secure.Keys{}, ctx.Err()
		case <-again:
		}
	}
}

// keepAlive sends checks until the link ends. It counts them instead of the time, so that a pause of this process
// is no fault of the origin.
func (l *link) keepAlive() error {
	for tick := time.Tick(checkInterval); ; {
		targets := l.publisher.session.Targets()
		if slices.ContainsFunc(targets, func(t proxy.Target) bool { return t.Origin.ID == l.origin.ID && t.IsFailing }) {
			l.reportStall()
		}

		isGone := targets.Role(l.origin.ID) == proxy.Gone
		if !l.check(isGone) {
			return fmt.Errorf("%w: it answers no more ICE checks", proxy.ErrOriginEnded)
		}

		select {
		case <-l.ctx.Done():
			return nil
		case <-tick:
		}
	}
}

// reportStall keeps a link whose time is up, because its origin hangs and has not ended the session. The balancer needs
// 10 s to declare the only origin down.
func (l *link) reportStall() {
	l.publisher.mu.Lock()
	defer l.publisher.mu.Unlock()

	if l.unanswered >= lastChecks && !l.wasGone {
		l.wasGone = true
		l.upstream.Stalled(fmt.Errorf("ICE checks: %w", os.ErrDeadlineExceeded))
	}
}

// check sends a check, and returns false if the origin has ended the session.
func (l *link) check(isGone bool) bool {
	p := l.publisher
	p.mu.Lock()
	defer p.mu.Unlock()

	l.wasGone = l.wasGone || isGone
	l.unanswered++
	l.checkedAt = p.now()
	l.line.Check()

	p.advance(l.checkedAt, nil)

	return l.wasGone || l.unanswered <= lastChecks
}

// Answered implements [relay.LineUser].
func (l *link) Answered() {
	jobs.Signal(l.answered)

	p := l.publisher
	p.mu.Lock()
	defer p.mu.Unlock()

	if l.unanswered == 0 { // also before the link is connected
		return
	}
	if l.unanswered == 1 {
		l.roundTrip = p.now() - l.checkedAt
	}

	l.unanswered = 0
	l.wasGone = false
	l.upstream.Flowing()
}

// Fail implements [relay.LineUser].
func (l *link) Fail(reason error) { l.cancel(reason) }

// Close implements [follow.Conn].
func (l *link) Close() { l.cancel(nil) }

// Receive implements [relay.LineUser].
func (l *link) Receive(b []byte, _ *datagram.Sender) {
	if secure.IsDTLS(b) {
		l.dtls.Receive(b)
		return
	}

	p := l.publisher
	p.mu.Lock()
	defer p.mu.Unlock()

	for _, report := range l.keys.DecryptRTCP(b) {
		switch report := report.(type) {
		case *rtcp.TransportLayerNack:
			l.repeat(report)
		case *rtcp.PictureLossIndication:
			p.feedback.originWantsKey = true
		}
	}
}
