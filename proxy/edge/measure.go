package edge

import (
	"net"
	"time"

	"srsx/proxy/inet/tcpinfo"
	"srsx/proxy/media/describe"
	"srsx/proxy/meter"
	"srsx/proxy/transport/listen"
)

// ConnFeed is a [Feed] whose connection can be measured.
type ConnFeed interface {
	// Conn returns the connection that the feed reads at present. It is called between two calls of Next.
	Conn() net.Conn
}

// LinkFeed is a [Feed] that measures its own connection.
type LinkFeed interface {
	// Link may be called on any goroutine.
	Link() meter.Link
}

// Links implements [meter.PublisherProbe].
func (f *fetch) Links() (upstream, _ meter.Link) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.current == nil {
		return meter.Link{Absent: true}, meter.Link{}
	}

	if feed, ok := f.current.feed.(LinkFeed); ok {
		return feed.Link(), meter.Link{}
	}

	return meter.Receiving(tcpinfo.Of(f.current.conn), tcpinfo.UnreadOf(f.current.conn)), meter.Link{}
}

// Media implements [meter.PublisherProbe].
func (f *fetch) Media() describe.Media {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.tap == nil {
		return describe.Media{}
	}
	return f.tap.Reader.Media()
}

// measure notes a message of the current leg. A pull that still waits for a publisher is not measured. The
// caller holds hubStream.mu.
func (f *fetch) measure(m Message) {
	if f.tap == nil {
		f.tap = new(meter.Tap)
		f.tap.Start(f.session.Meter(), f)
	}
	f.tap.Message(m)
}

// connOf returns nil if a feed has no TCP connection.
func connOf(feed Feed) *net.TCPConn {
	connected, ok := feed.(ConnFeed)
	if !ok {
		return nil
	}
	conn, _ := listen.TCPConn(connected.Conn())
	return conn
}

// unwritten returns the bytes of media that follow a viewer's position. The caller holds s.mu.
func (s *stream) unwritten(c cursor) int {
	hasLeft := c.at == nil || (c.at.next.Load() == nil && c.at != s.latest)
	hasNotStarted := c.waiting && c.skips == 0 // it gets nothing from before its first key frame
	if hasLeft || hasNotStarted {
		return 0
	}
	return int(s.latest.payload - c.at.payload)
}

// pumpProbe is the [meter.ViewerProbe] of a viewer that has goroutines.
type pumpProbe struct {
	viewer *Viewer
	conn   *net.TCPConn // may be nil
}

func (p pumpProbe) ViewerLink() (meter.Link, time.Duration) {
	v := p.viewer
	if v.paused.Load() {
		return meter.Link{Resting: true}, 0
	}
	v.stream.mu.Lock()
	queued := v.stream.unwritten(v.pos)
	v.stream.mu.Unlock()
	return meter.Sending(tcpinfo.Of(p.conn), queued), 0
}
