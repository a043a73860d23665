package live

import (
	"net"
	"time"

	"srsx/proxy/meter"
)

// ViewerLink implements [meter.ViewerProbe].
func (v *viewer) ViewerLink() (link meter.Link, behind time.Duration) {
	v.locked(func() { link = meter.Sending(v.client.Info(), v.client.Backlog()) })
	return link, 0
}

// Conn implements edge.ConnFeed.
func (f *feed) Conn() net.Conn { return f.response.Conn() }
