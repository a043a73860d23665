package rtsp

import (
	"errors"
	"fmt"
	"time"

	"srsx/proxy"
	"srsx/proxy/session/failover"
)

// playing joins what successive origins send into one stream for a player. Each further leg first collects a [lead].
type playing struct {
	*exchange

	lines []timeline // by track
}

func newPlaying(x *exchange) *playing {
	p := &playing{exchange: x}
	for i, t := range x.media.tracks {
		p.lines = append(p.lines, timeline{track: t, channel: 2 * i, out: x})
	}

	return p
}

// fromClient drops receiver reports. Nothing that a player sends reaches an origin.
func (*playing) fromClient(int, []byte, time.Time) {}

func (p *playing) fromOrigin(l *leg, channel int, b []byte, now time.Time) {
	line := &p.lines[channel/2]
	if !isRTP(channel, b) {
		if channel%2 == 1 && l.lead == nil {
			line.report(b)
		}

		return
	}

	l.upstream.Flowing()

	if l.lead != nil {
		l.lead.add(line, b, now)
		p.review(l, now)

		return
	}

	isSent := line.play(b, now)
	if next := p.legs[len(p.legs)-1]; isSent && next.lead != nil {
		next.lead.noteSent(line, b)
		p.review(next, now)
	}
}

// review checks whether a leg's lead is long enough.
func (p *playing) review(l *leg, now time.Time) {
	switch {
	case l.state == active && (l.lead.isFull() || now.Sub(l.lead.began) >= leadTime):
		p.join(l, now)
	case l.state == preparing && l.lead.hasJustMet(p.lines, now):
		l.upstream.Ready(leadTime)
	}
}

func (p *playing) prepare(l *leg) {
	l.lead = newLead(len(p.lines))
	l.upstream.Ready(failover.MeetingWait)
}

func (p *playing) activate(next *leg) {
	for _, l := range p.legs {
		if l != next {
			l.close()
		}
	}

	if next.lead == nil {
		next.lead = newLead(len(p.lines))
	}
	if next.lead.hasMet || next.lead.isFull() {
		p.join(next, time.Now())
	}
}

// join goes on with the packets of a leg, from the first that the player lacks.
func (p *playing) join(l *leg, now time.Time) {
	for i, found := range l.lead.meet() {
		p.lines[i].change(l.media.tracks[i], found, l.lead.clocks[i], now)
	}

	for channel, b := range l.lead.packets.All {
		p.lines[channel/2].play(b, now)
	}

	l.lead = nil
}

func (p *playing) pace() {
	takesMore := !p.toClient.isCongested()
	p.toClient.socket.SetReading(takesMore)

	for _, l := range p.legs {
		l.socket.SetReading((l.state == active && takesMore) || (l.state == preparing && !l.lead.isFull()))
	}
}

func (p *playing) tick() {
	for _, l := range p.legs {
		l.queue(l.request("OPTIONS", l.url, ""))
	}
}

func (*playing) explain(err error) error {
	if errors.Is(err, proxy.ErrLoginNeeded) { // by a later origin, when the player can no longer be asked
		return fmt.Errorf("%w: the next one wants a password", proxy.ErrRefused)
	}

	return err
}
