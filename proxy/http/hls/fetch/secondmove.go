package fetch

import (
	"time"

	"srsx/lb"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/origin/detect"
	"srsx/proxy/panics"
)

// moveOn hands off a playlist whose stream leaves an origin before a request has begun the run there. Without that
// run, players would lose all that the origin has written since the last seam.
func (f *Fetcher) moveOn(of admit.Source, from lb.Origin) {
	defer panics.Recover(nil) // the playlist continues as after a failover

	if detect.Any().Sessions.HasSecret(of.URL.RawQuery) {
		return // such a session has no handoff; see runHandoff
	}

	of.URL.RawQuery = link.WithoutParams(of.URL.RawQuery, link.DirectivePrefix)
	of.Tracked.Sent = time.Now()
	origin := route.FingerprintOf(from)

	r := reader{Source: of, Origin: from, fetcher: f}
	l, _ := r.list(f.ctx, probeTimeout)
	if l != nil && f.Playlists.AwaitsRun(of.Tracked, origin) {
		placement, _, _ := f.Streams.Finder.Lookup(of.Tracked.Stream)
		of.Tracked.HasEncoder = placement.Publishing && !placement.Found()

		f.Playlists.Continue(f.ctx, of.Tracked, continuity.Response{Server: from.ID, Origin: origin, Text: []byte(l.text)}, nil)
	}

	f.runHandoff(&handoff{Source: of}, from, 0)
}

// followNextMove starts the handoff of a move that has begun just before this one ended.
func (h *handoff) followNextMove() {
	for _, from := range h.fetcher.leavingOrigins(h.Tracked.Stream) {
		if route.FingerprintOf(from) == h.departure.Arrival.Origin {
			h.fetcher.StartHandoff(h.Source, from)
		}
	}
}
