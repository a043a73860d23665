package admit

import (
	"cmp"
	"net"
	"net/http"
	"sync"
	"time"

	"srsx/proxy/inet/tcpinfo"
	"srsx/proxy/meter"
	"srsx/proxy/transport/listen"
)

// downloads is the [meter.ViewerProbe] of an HLS viewer. A player chooses its own distance from the live
// end, so that distance says nothing. But it falls behind when its segments take longer to arrive than to
// play. So each request gets a segment's duration as credit, and the time of downloading beyond that is a
// debt. The duration is that of the playlist's longest segment, which errs in the viewer's favor.
//
// It is safe for concurrent use.
type downloads struct {
	mu sync.Mutex // guards what follows
	// conns has the connections of the last segments, the latest first, until they close. Players such as
	// ffmpeg request a segment before they have all of the last one.
	conns    [2]*net.TCPConn
	updated  time.Time
	credit   time.Duration // left for the segments that are requested
	debt     time.Duration
	length   time.Duration // of a segment; 0: unknown
	requests int32         // running
	isBusy   bool          // at the last update
	misses   uint8         // listed segments in a row that it has not got
	versions uint8         // new ones of the playlist since its last request for a segment; at most 2

	// Of the playlist.
	next      int           // the number after its last segment
	grewAt    time.Time     // when the viewer first got that
	unchanged time.Duration // from then to the last reload
}

const (
	// maxHold bounds what a playlist's durations can make a session wait for.
	maxHold = time.Hour
	// slowestReload is how much longer than a segment a player may take to reload its playlist.
	slowestReload = 5 * time.Second
)

// maxDebt bounds the debt and the credit, in segments. A player buffers about as many.
const maxDebt = 3

// NotePlaylist notes a media playlist that the viewer gets, with its longest segment and the number after its last.
func (s *Session) NotePlaylist(length time.Duration, next int) {
	s.downloads.notePlaylist(length, next)
	s.Meter().MeasureViewer(&s.downloads)
}

// noteSegment notes the status that the viewer has got for a listed segment.
func (d *downloads) noteSegment(status int) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.misses = min(d.misses+1, maxDebt)
	if status != http.StatusNotFound && status < http.StatusInternalServerError {
		d.misses = 0
	}
}

func (d *downloads) notePlaylist(length time.Duration, next int) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if next != d.next || d.grewAt.IsZero() {
		d.next = next
		d.grewAt = time.Now()
		d.versions = min(d.versions+1, 2)
	}

	d.length = min(length, maxHold)
	d.unchanged = time.Since(d.grewAt)
}

// noteReload notes the end of a request for a playlist, whatever it has got: 304, or even an empty file.
func (d *downloads) noteReload() {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.unchanged = time.Since(d.grewAt)
}

// isStale reports whether the viewer still reloads a playlist that should have grown, or whose segments are
// missing. RFC 8216, section 6.2.1, allows 1.5 target durations.
func (d *downloads) isStale() bool {
	sinceReload := time.Since(d.grewAt) - d.unchanged
	isInVain := d.unchanged > d.length*3/2 || d.misses == maxDebt

	return d.length > 0 && isInVain && sinceReload < d.length+slowestReload
}

// begin notes a request for a segment. end must follow.
func (d *downloads) begin(conn net.Conn) {
	tcp, _ := listen.TCPConn(conn)
	d.mu.Lock()
	defer d.mu.Unlock()

	d.update(d.requests > 0)
	d.credit += d.length
	if spare := d.credit - maxDebt*d.length; spare > 0 { // it catches up
		d.credit -= spare
		d.debt = max(d.debt-spare, 0)
	}

	d.requests++
	d.versions = 0
	d.isBusy = true
	if tcp != d.conns[0] {
		d.conns = [2]*net.TCPConn{tcp, d.conns[0]}
	}
}

// end notes that the kernel has taken all of a segment. It may still be sending it.
func (d *downloads) end() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.requests--
}

// update charges the time since its last call, if the viewer was busy then. That may be too much,
// but a viewer that keeps up pays for all its time.
func (d *downloads) update(isBusy bool) { //nolint:revive // the bool is state, not a mode
	now := time.Now()
	if d.isBusy {
		elapsed := now.Sub(d.updated)
		covered := min(elapsed, d.credit)
		d.credit -= covered
		d.debt = min(d.debt+elapsed-covered, maxDebt*d.length)
	}
	d.updated = now
	d.isBusy = isBusy
}

// ViewerLink implements [meter.ViewerProbe]. It reports no backlog, because each segment is a burst.
func (d *downloads) ViewerLink() (link meter.Link, behind time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()

	isSending := false
	isKnown := false
	unsent := 0
	for i, conn := range d.conns {
		info := tcpinfo.Of(conn)
		if !info.Known {
			d.conns[i] = nil
		}
		isSending = isSending || info.Unsent > 0 || info.InFlight > 0
		isKnown = isKnown || info.Known
		unsent += info.Unsent
		link.RoundTrip = cmp.Or(link.RoundTrip, info.RoundTrip)
		link.Packets += info.Sent
		link.Lost += info.Retransmitted
	}

	// Only a request for a segment begins a download. What is sent after a rest is a playlist.
	isBusy := d.requests > 0 || (d.isBusy && isSending)
	d.update(isBusy)

	// On a full link, a playlist takes a moment to arrive. A paused player lets its versions pass.
	isAboutToAsk := d.versions == 1 && time.Since(d.grewAt) < time.Second
	if !isBusy && !isAboutToAsk { // a player that rests has all that it wants
		d.credit = 0
		d.debt = 0
	}

	link.Resting = true
	link.Stale = d.isStale()

	if waitsForUpstream := isKnown && unsent == 0 && d.requests > 0; waitsForUpstream {
		link.Stale = link.Stale || d.debt > d.length
		return link, 0
	}

	return link, d.debt
}
