package webrtc

import (
	"sync"

	"srsx/proxy"
	"srsx/proxy/media/describe"
	"srsx/proxy/meter"
)

// pullObserver is the [meter.PublisherProbe] of an edge's pull. It is safe for concurrent use.
type pullObserver struct {
	session proxy.Session
	formats describe.Formats

	mu            sync.Mutex // guards what follows
	tap           *meter.Tap // nil until the first media, since a pull may wait for its publisher
	packets, lost uint32
}

// note counts an RTP packet.
func (o *pullObserver) note(b []byte) {
	o.session.Count(int64(len(b)), 0)
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.tap == nil {
		o.tap = new(meter.Tap)
		o.tap.Start(o.session.Meter(), o)
		o.tap.Reader.SetFormats(o.formats)
	}
	missing := uint32(o.tap.RTP(b))
	o.packets += 1 + missing
	o.lost += missing
}

// Links implements [meter.PublisherProbe].
func (o *pullObserver) Links() (upstream, _ meter.Link) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return meter.Link{Datagrams: true, Packets: o.packets, Lost: o.lost}, meter.Link{}
}

// Media implements [meter.PublisherProbe].
func (o *pullObserver) Media() describe.Media {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.tap.Reader.Media()
}
