package edge

import (
	"time"

	"srsx/proxy/inet/tcpinfo"
	"srsx/proxy/meter"
)

// ViewerLink implements [meter.ViewerProbe]. A viewer that has asked for a pause is not behind.
func (o *output) ViewerLink() (meter.Link, time.Duration) {
	o.loop.State.mu.Lock()
	defer o.loop.State.mu.Unlock()
	if o.ended == nil || o.Playback.Paused {
		return meter.Link{Resting: true}, 0
	}
	o.slot().reportSent() // the reader compares the backlog with the bytes written so far
	queued := len(o.unsent)
	if s := o.viewer.stream; o.slot().at == nil {
		s.mu.Lock()
		queued += s.unwritten(o.pos)
		s.mu.Unlock()
	}
	return meter.Sending(tcpinfo.Read(o.conn.FD()), queued), 0
}
