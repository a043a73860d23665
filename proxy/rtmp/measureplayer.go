package rtmp

import (
	"time"

	"srsx/proxy/meter"
)

// ViewerLink implements [meter.ViewerProbe]. A player that has asked for a pause is not behind.
func (p *playing) ViewerLink() (meter.Link, time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	socket := p.toClient.socket
	if socket == nil || p.toClient.closed || p.paused {
		return meter.Link{Resting: true}, 0
	}
	return meter.Sending(socket.Info(), socket.Backlog()), 0
}

// Link implements edge.LinkFeed.
func (f *feed) Link() meter.Link {
	socket := f.inbox.Load().upstream.socket
	return meter.Receiving(socket.Info(), socket.Unread())
}
