package hls

import (
	"net"
	"sync"
	"time"

	"srsx/proxy/session/meter"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/tcpinfo"
)

// downloads is the [meter.ViewerProbe] of an HLS viewer. A player chooses its own distance from the live
// end, so that distance says nothing. But it falls behind when segments take longer to arrive than to
// play. The target duration stands for the length of each, which errs in the viewer's favour.
//
// It is safe for concurrent use.
type downloads struct {
	mu       sync.Mutex   // guards what follows
	conn     *net.TCPConn // of the latest segment; nil once it has closed
	began    time.Time    // the request for that segment
	took     time.Duration
	behind   time.Duration // before that segment
	target   time.Duration // 0: unknown
	requests int32         // running
}

func (d *downloads) setTarget(target time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.target = target
}

// begin notes a request for a segment. end must follow.
func (d *downloads) begin(conn net.Conn, now time.Time) {
	tcp, _ := listen.TCPConn(conn)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.behind = d.lag()
	d.conn = tcp
	d.began = now
	d.took = 0
	d.requests++
}

// end notes that the kernel has taken all of a segment.
func (d *downloads) end(now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.took = now.Sub(d.began)
	d.requests--
}

// lag adds what the latest segment has cost or gained. A player has a few segments in its buffer at most.
func (d *downloads) lag() time.Duration {
	const maxSegments = 3
	return min(max(d.behind+d.took-d.target, 0), maxSegments*d.target)
}

// ViewerLink implements [meter.ViewerProbe]. It reports no backlog, because each segment is a burst.
func (d *downloads) ViewerLink() (meter.Link, time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	info := tcpinfo.Of(d.conn)
	if !info.Known {
		d.conn = nil
	}
	link := meter.Link{RoundTrip: info.RoundTrip, Packets: info.Sent, Lost: info.Retransmitted}
	if d.requests == 0 && info.Unsent == 0 {
		return link, d.lag()
	}
	d.took = time.Since(d.began)
	return link, max(d.lag(), d.behind) // the segment has gained nothing yet
}
