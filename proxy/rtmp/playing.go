package rtmp

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/media/splice"
	"srsx/proxy/session/failover"
	"srsx/proxy/transport/rtmpwire"
)

// maxNotices bounds the messages with which an origin announces the end.
const maxNotices = 4

// playing joins what successive origins send into one stream for a player. In a planned move the
// next leg reads its lead, and waits until the player has got that far.
type playing struct {
	*exchange

	spliced  bool // timestamps are no longer the origin's
	played   bool // the player has got audio or video
	waiting  bool // for the first frame of a further leg, or of a publisher that returns
	timeline splice.Timeline
	replay   splice.Replay       // of the active leg
	notices  []*rtmpwire.Message // of the end, withheld while the publisher may come back
}

// fromClient answers an edge's probe itself. This peer watches the origins, so the edge need not
// reconnect while one of them stalls.
func (p *playing) fromClient(m *rtmpwire.Message) error {
	if !p.start.forEdge || rtmpwire.CommandName(m) != probeCommand {
		return p.broadcast(m)
	}
	probe, err := rtmpwire.ParseCommand(m)
	if err == nil {
		p.toClient.out.Queue(probe.Result(0.0).Message(rtmpwire.CSIDCommand))
	}
	return err
}

func (p *playing) fromOrigin(l *leg, m *rtmpwire.Message) {
	switch {
	case l.state != active:
		p.preview(l, m)
	case m.IsMedia():
		p.play(l, m)
	case p.announcesEnd(m) && !p.streamEnded:
		p.withhold(l, m)
	default:
		p.relayAnswer(l, m)
	}
	if next := p.legs[len(p.legs)-1]; next.lead.Complete() && p.timeline.Reached() {
		next.upstream.Ready(0)
	}

	if p.timeline.CodecChanged() && !p.start.forEdge { // an edge tells its own viewers
		p.end(proxy.ErrCodecChanged)
	}
}

// note records media that the player gets unchanged.
func (p *playing) note(m *rtmpwire.Message) {
	p.session.Count(0, int64(len(m.Body)))
	for part := range m.Parts {
		if media, ok := viewOf(&part); ok {
			p.timeline.Note(media)
			p.played = p.played || media.Type != splice.Data
		}
	}
}

func (p *playing) play(l *leg, m *rtmpwire.Message) {
	if l.unpublished { // the publisher is back, and repeats no frame
		l.unpublished = false
		p.timeline.Forget()
		p.switchFeed()
	}
	if !p.spliced {
		l.upstream.Flowing() // first, so that its cache miss overlaps with those of note
		p.note(m)
		p.toClient.out.Queue(m)
		return
	}
	for part := range m.Parts {
		if media, ok := viewOf(&part); ok {
			p.splice(l, media)
		}
	}
}

// splice takes a message of a later feed.
func (p *playing) splice(l *leg, media splice.Message) {
	if p.replay.IsOver() {
		p.sendIfNew(l, media)
		return
	}

	for _, due := range p.replay.Add(media, time.Now()) {
		p.sendIfNew(l, due)
	}
}

// sendIfNew sends the player a message, unless the player has it already.
func (p *playing) sendIfNew(l *leg, media splice.Message) {
	const dataStart = "\x02\x00\x08onStatus" // SRS's NetStream.Data.Start
	if p.paused || bytes.HasPrefix(media.Data, []byte(dataStart)) {
		return
	}
	media, ok := p.timeline.Retime(media)
	if !ok {
		return
	}
	m := messageOf(media, p.start.command.StreamID)
	p.toClient.out.Queue(&m)
	p.session.Count(0, int64(len(m.Body)))
	if p.waiting {
		if kind, _ := splice.Classify(media); kind == splice.Header || media.Type == splice.Data {
			return
		}
		l.forwardsStatus = true
		p.waiting = false
		p.played = true
		p.streamEnded = false
		p.notices = nil
	}
	l.upstream.Flowing()
}

// preview adds to the lead of the next leg.
func (p *playing) preview(l *leg, m *rtmpwire.Message) {
	wasComplete := l.lead.Complete()
	for part := range m.Parts {
		if media, ok := viewOf(&part); ok {
			p.timeline.Preview(&l.lead, media)
		}
	}
	if l.lead.Complete() && !wasComplete {
		l.upstream.Ready(failover.MeetingWait)
	}
}

func (p *playing) opened(l *leg) {
	if p.paused {
		pause := rtmpwire.Command{Name: "pause", StreamID: p.start.command.StreamID, Args: []any{true, 0.0}}
		_ = l.send(pause.Message(rtmpwire.CSIDCommand)) // fails for createStream only
	}
}

// prepare reports at once if the player gets no media that a switch could lose.
func (p *playing) prepare(l *leg) {
	if p.paused || !p.played {
		l.upstream.Ready(0)
	}
}

func (p *playing) activate(next *leg) {
	for _, l := range p.legs {
		if l != next {
			l.drop()
		}
	}
	p.switchFeed()
	p.replay = p.timeline.ExpectReplay(&next.lead, time.Now())
	for _, media := range next.lead.Take() {
		p.splice(next, media)
	}
}

func (p *playing) switchFeed() {
	p.spliced = true
	p.waiting = true
	p.timeline.Switch()
}

func (p *playing) lost(l *leg, err error) {
	closed := errors.Is(err, errOriginEnded)
	// SRS lets a player wait for the publisher. MediaMTX accepts play and then closes.
	tooEarly := !l.habits.HoldsPlayers && !l.forwardsStatus
	if l.unpublished {
		p.timeline.Forget()
	}
	switch {
	case closed && p.streamEnded && l.state == active:
		p.end(err)
	case closed && (l.unpublished || tooEarly):
		l.upstream.Ended(fmt.Errorf("%w: %w", err, lb.ErrNotFound))
	default:
		l.upstream.Ended(err)
	}
}

// withhold keeps the end of the stream from the player while the publisher may come back.
func (p *playing) withhold(l *leg, notice *rtmpwire.Message) {
	if len(p.notices) < maxNotices && len(notice.Body) <= rtmpwire.MaxCommand {
		p.notices = append(p.notices, clone(notice))
	}
	p.waiting = true
	l.forwardsStatus = false
	l.unpublished = true
	l.upstream.Unpublished(errOriginEnded)
}

// KeepWaiting implements follow.Waiter.
func (x *exchange) KeepWaiting() (keep bool) {
	x.do(func() {
		p, isPlayer := x.direction.(*playing)
		keep = isPlayer && p.announceEnd()
	})
	return keep
}

// announceEnd tells the player that the publisher has not come back. It reports whether the session
// stays. It does if the player expects no media, or if an origin has announced the end itself.
func (p *playing) announceEnd() (stays bool) {
	knowsEnd := p.streamEnded && len(p.notices) == 0
	if !p.waiting || !p.played || p.paused || knowsEnd {
		return true
	}
	stays = len(p.notices) > 0 && len(p.legs) > 0
	p.sendNotices()
	if stays {
		p.legs[0].forwardsStatus = true
	}
	return stays
}

func (p *playing) sendNotices() {
	for _, m := range p.notices {
		p.sendStatus(m)
	}
	p.notices = nil
}
