package fetch

import (
	"context"
	"net/http"
	"time"

	"srsx/lb"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/panics"
)

// readEarlier is a [continuity.Reader].
func (p *Poll) readEarlier(ctx context.Context, server lb.OriginID) (fingerprint.Full, string) {
	streams := p.Fetcher.Streams

	old, isKnown := streams.Finder.Origin(server)
	if !isKnown || old.State == lb.Down || streams.ProfileOf(old.Origin).DropsPlaylists {
		return fingerprint.Full{}, ""
	}

	r := p.reader(old.Origin)
	r.URL.RawQuery = link.WithoutParams(r.URL.RawQuery, link.DirectivePrefix)

	found, _ := r.list(ctx, originDelay)
	if found == nil {
		return fingerprint.Full{}, ""
	}

	return route.FingerprintOf(old.Origin), found.text
}

// keeperOf returns the origin that has a stream's files from a writer, which may have restarted since. isGone means that
// those names surely stand for other media or none. Otherwise the origin is zero if it is not known.
func (f *Fetcher) keeperOf(stream lb.Stream, writer fingerprint.Full) (origin lb.Origin, isGone bool) {
	if same, found := f.Streams.FindOrigin(writer); found {
		return same, false
	}

	placement, _, _ := f.Streams.Finder.Lookup(stream)

	server, isIntact := f.Playlists.Keeper(stream, placement.Copies, writer)
	if !isIntact {
		return origin, server != ""
	}

	restarted, isKnown := f.Streams.Finder.Origin(server)

	return restarted.Origin, !isKnown
}

// checkEarlier asks for the oldest listed segment.
func (r *reader) checkEarlier(ctx context.Context, check *continuity.Check) {
	defer panics.Recover(nil)

	file := r.fetcher.Store.AddressOf(r.Tracked, check.Origin, check.URI)
	if file == nil { // another host has it
		return
	}

	var isGone bool
	r.Origin, isGone = r.fetcher.keeperOf(r.Tracked.Stream, check.Origin)

	response, err := r.Get(ctx, r.fetcher.Client, *file, probeTimeout, "bytes=0-0")
	if err != nil {
		check.Report(false, isGone)
		return
	}
	defer response.Close()

	isLiveStream := response.Status == http.StatusOK && response.Length < 0 // SRS may answer so for a missing .ts
	hasDropped := r.fetcher.Streams.ProfileOf(r.Origin).DropsPlaylists && response.Status >= http.StatusBadRequest
	check.Report(response.Status < http.StatusBadRequest && !isLiveStream, response.Status == http.StatusNotFound || hasDropped)
}

// isEarly reports whether a poll that began at some time should wait for an origin's first segment. No last
// playlist bridges that time if the peer that had it is gone, and players give up after a 404.
func (p *Poll) isEarly(began time.Time) bool {
	status := p.Response.Status
	isMissing := status == http.StatusNotFound || status == http.StatusBadRequest
	hasFailed := isMissing || status == http.StatusInternalServerError
	if p.Sections != nil || !hasFailed || isAtOtherAddress(p.Response) || time.Since(began) > minFirstSegmentWait {
		return false
	}

	tracked := p.Tracked
	tracked.Published = p.Fetcher.Streams.IsPublished(tracked.Stream)

	// The encoder reconnects. The last playlist is not for a viewer that has come from another process or peer.
	isDropped := p.Fetcher.Streams.ProfileOf(p.Origin).DropsPlaylists && p.Fetcher.Playlists.HasLast(tracked)
	if isDropped && tracked.Published {
		return true
	}

	return isMissing && p.Fetcher.Playlists.Expects(tracked, route.FingerprintOf(p.Origin))
}
