package rtmp

import (
	"time"

	"srsx/proxy/inet"
	"srsx/proxy/media/describe"
	"srsx/proxy/media/splice"
	"srsx/proxy/meter"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/rtmpwire"
)

// measurement is what a publisher reports for its stream's health. The exchange's lock guards it.
type measurement struct {
	meter    meter.Publisher
	media    describe.Reader
	now      time.Time // of the read that is being decoded
	indirect bool      // a load balancer has named the client
}

// startMeasuring must come before the relay takes the client's connection.
func (p *publishing) startMeasuring() {
	conn := p.client.conn.Conn
	listen.ProbeSilence(conn)
	if tcp, ok := listen.TCPConn(conn); ok {
		p.measured.indirect = inet.AddrPortOf(tcp.RemoteAddr()).Addr() != p.client.addr.Addr()
	}
	properties, _ := p.client.connect.Object.(rtmpwire.Object)
	p.measured.media.SetEncoder(properties.Text("flashVer"))
	p.session.Meter().MeasurePublisher(&p.measured.meter, p)
}

// read is readClient for an encoder.
func (p *publishing) read(data []byte) {
	at := p.toClient.socket.ReadAt()
	p.measured.now = at
	p.readClient(data)
	p.measured.meter.Read(at, p.toClient.in.IsWithinMessage())
}

// observe notes an encoder's media message.
func (s *measurement) observe(m *rtmpwire.Message) {
	for part := range m.Parts {
		media, _ := viewOf(&part)
		s.media.FLV(media)
		kind, track := splice.Classify(media)
		switch {
		case kind == splice.Header, track.Type == splice.Data: // a frozen picture may still have metadata
		case track == splice.Track{Type: splice.Video}:
			s.meter.Frame(s.now, meter.Video, part.Timestamp, len(part.Body))
		case track == splice.Track{Type: splice.Audio}:
			s.meter.Frame(s.now, meter.Audio, part.Timestamp, len(part.Body))
		default:
			s.meter.Packet(s.now, len(part.Body))
		}
	}
}

// Links implements [meter.PublisherProbe]. The origin's link is that of the fastest origin, which sets the
// encoder's pace.
func (p *publishing) Links() (encoder, origin meter.Link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.toClient.closed {
		return encoder, origin
	}
	encoder = meter.Receiving(p.toClient.socket.Info(), p.toClient.socket.Unread())
	encoder.Indirect = p.measured.indirect
	encoder.Blocked = !p.toClient.reading
	origin.Absent = true
	for _, l := range p.legs {
		if !l.fed {
			continue
		}
		link := meter.Sending(l.socket.Info(), l.socket.Backlog())
		if origin.Absent || link.Backlog < origin.Backlog {
			origin = link
		}
	}
	return encoder, origin
}

// Media implements [meter.PublisherProbe].
func (p *publishing) Media() describe.Media {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.measured.media.Media()
}
