package ingest

import (
	"time"

	"srsx/proxy/media/describe"
	"srsx/proxy/meter"
)

// measurement is what a publisher reports for its stream's health.
type measurement struct {
	tap     meter.Tap
	replies uint32 // packets of RTCP
}

func (p *Publisher) startMeasuring(formats describe.Formats) {
	p.measured.tap.Reader.SetFormats(formats)
	p.measured.tap.Start(p.session.Meter(), p)
}

// Links implements [meter.PublisherProbe]. The origin's link is that of the origin that has answered last.
func (p *Publisher) Links() (encoder, origin meter.Link) {
	p.mu.Lock()
	defer p.mu.Unlock()

	encoder = meter.Link{Datagrams: true, Replies: p.measured.replies}
	for _, t := range p.tracks {
		encoder.Packets += t.reception.expected
		encoder.Lost += t.reception.lost
	}

	origin.Absent = p.HasMedia()
	for _, l := range p.links {
		unanswered := time.Duration(max(l.unanswered-1, 0)) * checkInterval
		if origin.Absent || unanswered < origin.Unanswered {
			origin = meter.Link{Datagrams: true, RoundTrip: l.roundTrip, Unanswered: unanswered}
		}
	}

	return encoder, origin
}

// Media implements [meter.PublisherProbe].
func (p *Publisher) Media() describe.Media {
	p.mu.Lock()
	defer p.mu.Unlock()

	return p.measured.tap.Reader.Media()
}
