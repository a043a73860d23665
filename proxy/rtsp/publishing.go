package rtsp

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"srsx/proxy"
	"srsx/proxy/media/describe"
	"srsx/proxy/meter"
	"srsx/proxy/session/failover"
	"srsx/proxy/transport/listen"
)

// publishing feeds an encoder's packets to each origin, unchanged. A further copy starts with a key frame. An origin
// that replaces a lost one starts at once, so that sound need not wait for the picture.
type publishing struct {
	*exchange

	sorters   []reorderer // by track
	keyTrack  int         // the first with pictures, or 0
	keyStamp  uint32      // of its last key frame, which may have several packets that look like a start
	lastMedia time.Time

	tap           meter.Tap
	packets, lost uint32
	isIndirect    bool // a load balancer has named the client
	isBlocked     bool // no origin keeps up
}

func newPublishing(x *exchange) *publishing {
	p := &publishing{exchange: x, sorters: make([]reorderer, len(x.media.tracks)), lastMedia: time.Now(), isIndirect: !x.isDirect()}
	p.keyTrack = max(0, slices.IndexFunc(x.media.tracks, func(t track) bool { return t.hasPictures() }))

	listen.ProbeSilence(x.conn)
	p.tap.Start(x.session.Meter(), p)
	p.tap.Reader.SetFormats(describe.FormatsOf([]byte(x.media.text)))

	return p
}

func (p *publishing) fromClient(channel int, b []byte, now time.Time) {
	switch {
	case channel%2 == 1:
		p.broadcast(channel, b)
	case isRTP(channel, b) && p.routes[channel].isUDP():
		p.sorters[channel/2].add(b, now, func(sorted rtpPacket) { p.publish(channel/2, sorted, now) })
	case isRTP(channel, b):
		p.publish(channel/2, b, now)
	}
}

func (p *publishing) publish(index int, b rtpPacket, now time.Time) {
	p.lastMedia = now
	p.packets++
	p.lost += uint32(p.tap.RTP(b))

	isKeyFrame := index == p.keyTrack && b.stamp() != p.keyStamp && b.isEntry(&p.media.tracks[index])
	if isKeyFrame {
		p.keyStamp = b.stamp()
	}

	for _, l := range p.legs {
		if l.state == preparing && (isKeyFrame || now.Sub(l.openedAt) > failover.KeyFrameWait) {
			l.state = active
			l.upstream.Ready(0)
		}
		if l.state == active && isKeyFrame {
			l.upstream.KeyFrame()
		}
	}

	isSent := p.broadcast(2*index, b)
	if isSent {
		p.session.Count(int64(len(b)), 0)
	}
}

func (p *publishing) broadcast(channel int, b []byte) (isSent bool) {
	for _, l := range p.legs {
		if l.state == active {
			l.queueFrame(l.channels[channel], b)
			isSent = true
		}
	}

	return isSent
}

// fromOrigin passes on the receiver reports of one origin.
func (p *publishing) fromOrigin(l *leg, channel int, b []byte, _ time.Time) {
	if channel%2 == 1 && l == p.legs[0] && !p.toClient.isCongested() {
		p.send(channel, b)
	}
}

func (*publishing) prepare(*leg) {} // publish waits for a key frame

func (*publishing) activate(*leg) {}

// pace lets the fastest origin set the encoder's pace.
func (p *publishing) pace() {
	for _, l := range p.legs {
		l.socket.SetReading(l.state != idle)

		if l.backlog > maxBacklog {
			l.fail(fmt.Errorf("write to origin: %w", os.ErrDeadlineExceeded))
		} else if l.state == active && l.backlog == 0 {
			l.upstream.Flowing()
		}
	}

	fastest := p.fastest()
	p.isBlocked = fastest != nil && fastest.isCongested()
	p.toClient.socket.SetReading(!p.isBlocked && !p.toClient.isCongested())
}

// fastest returns nil between two origins.
func (p *publishing) fastest() (best *leg) {
	for _, l := range p.legs {
		if l.state == active && (best == nil || l.backlog < best.backlog) {
			best = l
		}
	}

	return best
}

func (p *publishing) tick() {
	if !p.isBlocked && time.Since(p.lastMedia) > idleTimeout {
		p.End(errIdle)
	}
}

func (p *publishing) explain(err error) error {
	isTimeout := errors.Is(err, errIdle) || errors.Is(err, proxy.ErrOriginEnded)

	switch {
	case isTimeout && p.packets == 0 && slices.ContainsFunc(p.routes, route.isUDP):
		return errNoUDP
	case errors.Is(err, proxy.ErrRefused): // by a later origin, so the hooks must hear of an end
		return fmt.Errorf("%w: %s", proxy.ErrOriginEnded, err.Error())
	default:
		return err
	}
}

// Links implements [meter.PublisherProbe].
func (p *publishing) Links() (encoder, origin meter.Link) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.ctx.Err() != nil {
		return encoder, origin
	}

	encoder = meter.Receiving(p.toClient.socket.Info(), p.toClient.socket.Unread())
	encoder.Indirect = p.isIndirect
	encoder.Blocked = p.isBlocked

	if slices.ContainsFunc(p.routes, route.isUDP) {
		encoder.Datagrams = true
		encoder.Packets = p.packets
		encoder.Lost = p.lost
	}

	if l := p.fastest(); l != nil {
		return encoder, meter.Sending(l.socket.Info(), l.backlog)
	}

	return encoder, meter.Link{Absent: true}
}

// Media implements [meter.PublisherProbe].
func (p *publishing) Media() describe.Media {
	p.mu.Lock()
	defer p.mu.Unlock()

	return p.tap.Reader.Media()
}
