package rtmp

import (
	"time"

	"srsx/proxy/session/failover"
	"srsx/proxy/transport/rtmpwire"
)

const maxKept = 16 << 20 // bytes of the GOP that waits for an origin: 5 s at 25 Mbit/s

// publishing feeds an encoder's stream to each origin. A further copy starts with a key frame. An
// origin that replaces a lost one starts at once, so that sound need not wait for the picture.
type publishing struct {
	*exchange
	measured measurement

	// While no origin is fed: the media since the last one was, or since the last key frame.
	kept     []*rtmpwire.Message
	keptSize int
}

func (p *publishing) fromClient(m *rtmpwire.Message) error {
	if !m.IsMedia() {
		return p.broadcast(m)
	}
	p.headers.observe(m)
	p.measured.observe(m)
	isEntry := p.headers.isEntry(m)
	sent := false
	for _, l := range p.legs {
		awaitsKeyFrame := !l.fed && l.state == preparing
		if awaitsKeyFrame && (isEntry || time.Since(l.attempt.openedAt) > failover.KeyFrameWait) {
			p.feed(l, m.Timestamp)
			l.upstream.Ready(l.warmUp())
		}
		if !l.fed {
			continue
		}
		l.sendMedia(*m)
		sent = true
		if isEntry {
			l.upstream.KeyFrame()
		}
	}
	if sent {
		p.session.Count(int64(len(m.Body)), 0)
		p.dropKept()
	} else {
		p.keep(m)
	}
	return nil
}

// warmUp returns the time from an origin's first frame until it serves players.
func (l *leg) warmUp() time.Duration {
	if l.habits.HoldsPlayers {
		return 0
	}
	return analysisTime
}

// keep saves media for the next origin.
func (p *publishing) keep(m *rtmpwire.Message) {
	const overhead = 64 // bytes for each message
	isKeyFrame := p.headers.isEntry(m) && m.Type != rtmpwire.TypeAudio
	if isKeyFrame || p.keptSize > maxKept {
		p.dropKept()
	}
	if p.kept == nil {
		p.kept = p.headers.messages(m.Timestamp)
	}
	p.kept = append(p.kept, clone(m))
	p.keptSize += overhead + len(m.Body)
}

func (p *publishing) dropKept() {
	if p.kept != nil {
		p.kept = nil
		p.keptSize = 0
	}
}

// feed starts a leg with the headers for a frame that has a timestamp.
func (p *publishing) feed(l *leg, timestamp uint32) {
	for _, header := range p.headers.messages(timestamp) {
		l.sendMedia(*header)
	}
	l.fed = true
}

func (p *publishing) fromOrigin(l *leg, m *rtmpwire.Message) {
	if !m.IsMedia() { // an encoder has no permission to play
		p.relayAnswer(l, m)
	}
}

func (*publishing) opened(*leg) {}

func (*publishing) prepare(*leg) {} // fromClient waits for a key frame

func (p *publishing) activate(l *leg) {
	switch {
	case l.fed:
	case p.kept == nil:
		p.feed(l, p.headers.latest)
	default:
		for _, m := range p.kept {
			l.sendMedia(*m)
		}
		l.fed = true
		p.session.Count(int64(p.keptSize), 0)
		p.dropKept()
	}
}

func (*publishing) lost(l *leg, err error) { l.upstream.Ended(err) }
