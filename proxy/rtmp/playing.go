package rtmp

import (
	"bytes"
	"errors"
	"time"

	"srsx/lb"
	"srsx/proxy/media/splice"
	"srsx/proxy/rtmp/wire"
)

const (
	// meetingWait bounds the wait for the old origin to reach the frame at which the next one starts.
	meetingWait = 3 * time.Second
	// replayInterval is the time between plays at an origin that does not have the stream yet.
	replayInterval = 250 * time.Millisecond

	maxNotices = 4 // messages with which an origin announces the end
)

// playing joins what successive origins send into one stream for a player. The first leg is played.
// A second, in a planned move, waits at its first key frame until the player has that frame.
type playing struct {
	*bridge

	spliced bool // timestamps are no longer the origin's

	// What the second leg has sent: at most one read after its key frame.
	nextHeaders headerCache
	nextMedia   []*wire.Message

	stopWaiting func()          // not nil while the player waits for the publisher
	notices     []*wire.Message // of the end, withheld meanwhile
}

func (p *playing) up(m *wire.Message) error { return p.broadcast(m) }

func (p *playing) down(l *leg, m *wire.Message) error {
	switch {
	case l.joining:
		p.preview(l, m)
	case m.IsMedia():
		p.play(l, m)
	case p.announcesEnd(m) && !p.streamEnded:
		p.withhold(l, m)
	default:
		p.relayAnswer(l, m)
	}
	if next := p.next(); next != nil && next.waiting && p.timeline.Reached() {
		p.changeOver(next)
	}
	return nil
}

// next returns the leg that the player is about to change over to, or nil.
func (p *playing) next() *leg {
	if n := len(p.legs); n > 0 && p.legs[n-1].joining {
		return p.legs[n-1]
	}
	return nil
}

func (p *playing) play(l *leg, m *wire.Message) {
	const dataStart = "\x02\x00\x08onStatus" // SRS's NetStream.Data.Start
	if !p.spliced {
		p.notePlayed(*m, len(m.Body))
		p.send(m)
		return
	}
	for part := range m.Parts {
		media, ok := viewOf(&part)
		if !ok || p.paused || bytes.HasPrefix(media.Data, []byte(dataStart)) {
			continue
		}
		media, ok = p.timeline.Retime(media)
		if !ok {
			continue
		}
		part.Type = media.Type
		part.Timestamp = media.Timestamp
		part.Body = media.Data
		part.StreamID = p.start.command.StreamID
		p.send(&part)
		if kind, _ := splice.Classify(media); kind != splice.Header && media.Type != splice.Data {
			l.audible = true
			p.played = true
			p.streamEnded = false
			p.endWait()
		}
	}
}

func (p *playing) send(m *wire.Message) {
	p.near.out.Queue(m)
	p.session.Count(0, int64(len(m.Body)))
}

// preview keeps the next leg's headers, and its media from the first frame at which it can start.
func (p *playing) preview(l *leg, m *wire.Message) {
	for part := range m.Parts {
		switch media, ok := viewOf(&part); {
		case !ok:
		case l.waiting:
			p.nextMedia = append(p.nextMedia, clone(&part))
		case p.timeline.Expect(media):
			l.waiting = true
			p.nextMedia = append(p.nextHeaders.messages(part.Timestamp), clone(&part))
			p.after(meetingWait, l, func() { p.changeOver(l) })
		default:
			p.nextHeaders.observe(part, len(part.Body))
		}
	}
}

// changeOver makes the next leg the only one.
func (p *playing) changeOver(next *leg) {
	if !next.joining {
		return
	}
	for _, l := range p.legs {
		if l != next {
			p.drop(l)
		}
	}
	if !next.waiting {
		p.nextMedia = p.nextHeaders.messages(0)
	}
	next.joining = false
	next.waiting = false
	p.session.Joined(next.origin, nil)
	p.switchFeed()
	for _, m := range p.nextMedia {
		p.play(next, m)
	}
	p.nextHeaders = headerCache{}
	p.nextMedia = nil
}

func (p *playing) switchFeed() {
	p.spliced = true
	p.timeline.Switch()
}

func (p *playing) opened(l *leg) {
	if p.paused {
		pause := wire.Command{Name: "pause", StreamID: p.start.command.StreamID, Args: []any{true, 0.0}}
		_ = l.send(pause.Message(wire.CSIDCommand)) // fails for createStream only
	}
	switch {
	case !l.joining:
		p.switchFeed()
		if p.played && !p.paused && !p.streamEnded {
			p.awaitPublisher()
		}
	case p.paused || !p.played:
		p.changeOver(l)
	}
}

func (p *playing) leaving(*leg) {} // the router names the next origin

func (p *playing) lost(l *leg, err error) {
	switch next := p.next(); {
	case l.joining:
		p.nextHeaders = headerCache{}
		p.nextMedia = nil
		p.session.Joined(l.origin, err)
	case next != nil:
		p.changeOver(next)
	case p.streamEnded && errors.Is(err, errOriginEnded):
		p.end(err)
	default:
		p.failOver(l.origin, err, 0)
	}
}

// dismissed plays again if the origin only lacks the stream. Any other refusal is final.
func (p *playing) dismissed(err error) {
	if p.stopWaiting == nil || (len(p.notices) == 0 && !errors.Is(err, lb.ErrNotFound)) {
		p.end(err)
		return
	}
	time.AfterFunc(replayInterval, func() { p.do(p.resume) })
}

// withhold keeps the end of the stream from the player while the publisher may come back.
func (p *playing) withhold(l *leg, notice *wire.Message) {
	if next := p.next(); next != nil {
		p.changeOver(next)
		return
	}
	if len(p.notices) < maxNotices && len(notice.Body) <= wire.MaxCommand {
		p.notices = append(p.notices, clone(notice))
	}
	l.audible = false
	p.timeline.Forget()
	p.switchFeed()
	p.awaitPublisher()
}

func (p *playing) awaitPublisher() {
	if p.stopWaiting != nil {
		return
	}
	stopped := false // the callback may be on its way already
	stop := p.session.AwaitPublisher(func() {
		p.do(func() {
			if !stopped {
				p.announceEnd()
			}
		})
	})
	p.stopWaiting = func() { stopped = true; stop() }
}

func (p *playing) endWait() {
	if p.stopWaiting != nil {
		p.stopWaiting()
	}
	p.stopWaiting = nil
	p.notices = nil
}

// announceEnd tells the player that the publisher has not come back. The session stays only if an
// origin has said so and keeps the connection.
func (p *playing) announceEnd() {
	for _, m := range p.notices {
		p.tell(m)
	}
	if (len(p.notices) == 0 && !p.paused) || len(p.legs) == 0 || p.legs[0].link == nil {
		p.end(errOriginEnded)
	} else {
		p.legs[0].audible = true
	}
	p.endWait()
}
