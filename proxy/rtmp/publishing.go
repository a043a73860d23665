package rtmp

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/rtmp/wire"
)

const (
	// overlapMargin is the time that players get to connect to the next origin before a key frame,
	// and again to receive that frame from both.
	overlapMargin = time.Second
	// keyFrameWait bounds the wait for a key frame: some encoders mark only their first.
	keyFrameWait = 11 * time.Second
	// refusalWait is how long an origin may take to refuse after NetStream.Publish.Start, which
	// older versions of SRS send before they ask their hook.
	refusalWait = 3 * time.Second

	maxKept = 4 << 20 // bytes of media that wait for an origin
)

// publishing feeds an encoder's stream to each origin, from a key frame on.
type publishing struct {
	*bridge

	// While no origin is connected: the headers and everything since the last key frame.
	kept     []*wire.Message
	keptSize int

	stalled lb.OriginID // the last origin that timed out
}

func (p *publishing) up(m *wire.Message) error {
	if !m.IsMedia() {
		return p.broadcast(m)
	}
	p.headers.observe(*m, len(m.Body))
	isEntry := p.headers.isEntry(m)
	connected := false
	for _, l := range p.legs {
		if l.link == nil {
			continue
		}
		connected = true
		if !l.started && (isEntry || time.Since(l.openedAt) > keyFrameWait) {
			p.feed(l, p.headers.messages(m.Timestamp))
		}
		if l.started {
			_ = l.send(m) // fails for commands only
		}
		if isEntry && !l.leavingAt.IsZero() && time.Since(l.leavingAt) > overlapMargin {
			p.leaveAfter(overlapMargin, l)
		}
	}
	if connected {
		p.session.Count(int64(len(m.Body)), 0)
	} else {
		p.keep(m)
	}
	return nil
}

// keep saves media for the next origin, which then need not wait for another key frame.
func (p *publishing) keep(m *wire.Message) {
	const overhead = 64 // bytes for each message
	if p.headers.isEntry(m) && (p.kept == nil || m.Type != wire.TypeAudio) {
		p.kept = append(p.headers.messages(m.Timestamp), clone(m))
		p.keptSize = 0
	} else if p.kept != nil {
		p.kept = append(p.kept, clone(m))
	}
	p.keptSize += overhead + len(m.Body)
	if p.keptSize > maxKept {
		p.kept = nil
	}
}

// feed starts a leg with its first messages.
func (p *publishing) feed(l *leg, first []*wire.Message) {
	for _, m := range first {
		_ = l.send(m) // fails for commands only
	}
	if l.joining {
		p.session.Joined(l.origin, nil)
	}
	l.started = true
	l.joining = false
}

func (p *publishing) down(l *leg, m *wire.Message) error {
	p.relayAnswer(l, m)
	return nil
}

func (p *publishing) opened(l *leg) {
	if p.kept != nil {
		p.feed(l, p.kept)
		p.session.Count(int64(p.keptSize), 0)
		p.kept = nil
	}
}

func (p *publishing) leaving(l *leg) { p.leaveAfter(keyFrameWait+overlapMargin, l) }

// leaveAfter ends the overlap later, unless the move is undone by then.
func (p *publishing) leaveAfter(wait time.Duration, l *leg) {
	since := l.leavingAt
	p.after(wait, l, func() {
		if l.leavingAt.Equal(since) && p.feedsOtherThan(l) {
			go p.retire(l)()
			p.session.Left(l.origin)
		}
	})
}

func (p *publishing) feedsOtherThan(l *leg) bool {
	return slices.ContainsFunc(p.legs, func(other *leg) bool { return other != l && other.started })
}

func (p *publishing) lost(l *leg, err error) {
	_, refused := errors.AsType[refusedError](err)
	switch spare := p.feedsOtherThan(l); {
	case spare && !l.leavingAt.IsZero():
		p.session.Left(l.origin)
	case spare && errors.Is(err, errOriginClosed): // how SRS refuses
		p.session.Joined(l.origin, fmt.Errorf("%w: %w", err, proxy.ErrRefused))
	case l.joining && (len(p.legs) > 0 || p.recovering > 0), spare && time.Since(l.openedAt) < refusalWait:
		p.session.Joined(l.origin, err)
	case refused, !spare && isTimeout(err) && p.stalled == l.origin.ID && time.Since(l.openedAt) < time.Minute:
		p.end(err) // the second kind accepts the stream again and again, but never reads it
	default:
		if isTimeout(err) {
			p.stalled = l.origin.ID
		}
		var delay time.Duration
		if spare {
			delay = proxy.PlayersFirst
		}
		p.failOver(l.origin, err, delay)
	}
}

func (p *publishing) dismissed(err error) { p.end(err) }
