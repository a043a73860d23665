package quality

import (
	"context"

	"srsx/lb"
)

func (m *Monitor) hasEdges() bool { return m.config.HasEdges != nil && m.config.HasEdges() }

// hasOthers reports whether a stream may have viewers elsewhere.
func (m *Monitor) hasOthers() bool {
	return m.config.Ask != nil && (!m.config.IsSingle || m.hasEdges())
}

// Lagging returns the streams that have viewers behind or waiting here. An edge with a token reports them upstream.
func (m *Monitor) Lagging() (streams []lb.Stream) {
	m.mu.Lock()
	defer m.mu.Unlock()

	for name, s := range m.streams {
		suffers := s.waiting > 0 || (s.behind > 0 && s.isLive())
		if suffers && len(streams) < maxAsked {
			streams = append(streams, name)
		}
	}

	return streams
}

// Alert tells the owners of some streams that viewers are behind at an edge. It needs Config.Ask.
func (m *Monitor) Alert(ctx context.Context, streams []lb.Stream) {
	q := Question{Kind: alert, Streams: streams[:min(len(streams), maxAsked)]}
	m.Answer(q)
	m.config.Ask(ctx, q, q.Streams...)
}

// ConfineToEdge leaves of an untrusted edge's answer its viewers and its pulls, under its own name. It cannot
// claim a publisher or give a verdict.
func (a *Answer) ConfineToEdge(name string) {
	const maxGroups = 100

	a.Failures = a.Failures[:min(len(a.Failures), maxGroups)]
	a.Parts = a.Parts[:min(len(a.Parts), maxListed)]
	a.Unlisted = 0

	for i, p := range a.Parts {
		if p.Detail != nil {
			p.Detail.confineToEdge(name)
		}
		if p.Detail != nil && p.Published {
			p.Detail.Encoder = nil // it would be shown as the leg of a pull
		}

		a.Parts[i] = Part{isOfEdge: true, Stream: p.Stream, Ended: p.Ended, Viewers: p.Viewers, Behind: p.Behind, Waiting: p.Waiting, Detail: p.Detail}
	}
}

func (d *Detail) confineToEdge(name string) {
	const maxProtocols = 16

	d.Peer.Name = name
	d.Origin = nil

	d.Audience = d.Audience[:min(len(d.Audience), maxProtocols)]
	for i := range d.Audience {
		d.Audience[i].Peer = name
	}

	d.Worst = d.Worst[:min(len(d.Worst), worstViewers)]
	for i := range d.Worst {
		d.Worst[i].Peer = name
	}

	for i, p := range d.Points {
		d.Points[i] = Point{Verdict: Unmeasured, Behind: p.Behind}
	}
}
