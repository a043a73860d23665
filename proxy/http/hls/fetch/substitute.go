package fetch

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/link/filename"
	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/http/hls/playlist"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/kind"
	"srsx/proxy/session/show"
	"srsx/proxy/transport/http1"
)

// A player polls one media playlist for good, but each kind of origin has that under another name. After a
// move between kinds, the peer serves the next origin's media playlist under the old name, as a substitute.
//
// That needs one playlist of MPEG-TS segments at both origins. MediaMTX's other variants have fMP4 with the
// sound in a playlist of its own, and a player chooses its tracks only when it starts.

// Poll is a request for a playlist, by a viewer of a proxy or by a pull.
type Poll struct {
	Fetcher *Fetcher
	Via     *session.Session
	Tracked continuity.Request
	Client  netip.Addr // zero for a pull
	Hinted  bool       // a master playlist has led to it, so a redirect is of no use
	ShowRef route.ShowRef

	Show show.Show // of the response; set by Fetch
}

// pollRequest builds the request of a poll. As a field of Poll, it would move all that it uses to the heap.
type pollRequest = func() *http1.OriginRequest

// Fetch returns the result of direct, or a substitute, without the segments of earlier shows. If there are no others,
// it waits for one: players end at a 404, also those that are admitted to both shows. The caller must close the response.
func (p *Poll) Fetch(ctx context.Context, request pollRequest, direct func() (*http1.Response, lb.Origin, error)) (*http1.Response, lb.Origin, error) {
	for began := time.Now(); ; {
		response, origin, err := p.fetchOnce(ctx, request, direct)
		if err != nil {
			return nil, origin, err
		}

		p.Show = p.Fetcher.Streams.TakeShow(response, p.ShowRef)
		p.Tracked.Show = p.Show.ID

		status := response.Status
		err = p.Fetcher.hideEarlierShows(response, p.Tracked, &origin, p.Show)
		if err != nil {
			response.Close()
			return nil, origin, err
		}

		mayStartSoon := response.Status != status && !p.Show.IsOver && time.Since(began) < firstSegmentTimeout
		if !mayStartSoon || p.Fetcher.HasFallback(p.Tracked, p.Via) {
			return response, origin, nil
		}

		response.Close()
		if !jobs.Sleep(ctx, firstSegmentInterval) {
			return nil, origin, context.Cause(ctx)
		}
	}
}

func (p *Poll) fetchOnce(ctx context.Context, request pollRequest, direct func() (*http1.Response, lb.Origin, error)) (*http1.Response, lb.Origin, error) {
	if p.Via.Substituted.Load() {
		reader := p.reader(request(), p.Via.Origin())
		if response := reader.reopenSubstitute(ctx, FirstPlaylistTimeout); response != nil {
			return response, reader.Origin, nil
		}
	}

	response, origin, err := direct()
	if err != nil {
		return nil, origin, err
	}

	next, err := p.replace(ctx, request, response, origin)
	if next != response {
		response.Close()
	}
	if err == nil && next.Status == http.StatusNotFound {
		p.noteWaiting(origin)
	}
	return next, origin, err
}

// noteWaiting tells a drain that the player has had no playlist from its new origin yet.
func (p *Poll) noteWaiting(at lb.Origin) {
	last, hasPlayed := p.Via.Sources.Find(p.Tracked)
	if hasPlayed && p.Via.FormerOrigin() != nil && last.ServedBy != at.ID {
		p.Via.NoteChangeover(proxy.ChangingOver)
	}
}

func (p *Poll) reader(out *http1.OriginRequest, o lb.Origin) *Reader {
	return &Reader{Source: session.NewSource(p.Tracked, out), fetcher: p.Fetcher, Origin: o, client: p.Client}
}

// replace returns what a player gets for an origin's response, which may be that response.
func (p *Poll) replace(ctx context.Context, request pollRequest, response *http1.Response, o lb.Origin) (*http1.Response, error) {
	isLost, err := p.hasLostPlaylist(request, response, o)
	if err != nil {
		return nil, err
	}
	if !isLost {
		return response, nil
	}

	last := p.Fetcher.FallbackForStatus(ctx, p.Tracked, route.FingerprintOf(o), http.StatusNotFound)
	if last == nil {
		return response, nil
	}

	text := last[len(last)-1].Text
	if m3u8.IsMaster(text) { // for a new viewer
		if IsAtOtherAddress(response) && p.Fetcher.hasLeftAddress(ctx, o, request()) {
			return p.startAgain(response)
		}
		return response, nil
	}

	substitute, err := p.reader(request(), o).openSubstitute(ctx, text, FirstPlaylistTimeout)
	if errors.Is(err, session.ErrOtherFormat) {
		if p.Via.Sources.Remove(p.Tracked) {
			p.Via.NoteChangeover(proxy.Stranded)
		}
		return p.startAgain(response)
	}
	if err != nil { // the last playlist bridges the wait for the first segment
		response.Status = http.StatusNotFound
		return response, nil //nolint:nilerr // the status says it
	}

	p.Via.Substituted.Store(true)
	return substitute, nil
}

// hasLostPlaylist reports whether an origin may have the media playlist under another name.
func (p *Poll) hasLostPlaylist(request pollRequest, response *http1.Response, o lb.Origin) (bool, error) {
	isMissing := response.Status == http.StatusNotFound
	left := p.Via.FormerOrigin()
	if !isMissing && !IsAtOtherAddress(response) && left == nil {
		return false, nil
	}

	profile := p.Fetcher.Streams.ProfileOf(o)
	if !profile.Known || profile.Playlists == kind.Either {
		return false, nil
	}
	if IsAtOtherAddress(response) {
		return true, nil
	}
	if !isMissing {
		return p.hasBecomeMaster(response)
	}

	suffix := suffixOf(p.Tracked.Stream, request().URL)
	isOfMediaMTX := suffix != "" && suffix != filename.NamedPlaylist && suffix != filename.FolderPlaylist
	return isOfMediaMTX && (profile.Playlists == kind.ByName || p.Via.HasChangedFormat(p.Fetcher.Streams)), nil
}

// hasBecomeMaster reports whether an address that had a media playlist now leads to a master playlist, as
// after a move from nginx. The body can still be read afterwards.
func (p *Poll) hasBecomeMaster(response *http1.Response) (bool, error) {
	last, wasMedia := p.Via.Sources.Find(p.Tracked)
	if !wasMedia || strings.Contains(last.URL.RawQuery, params.Context+"=") {
		return false, nil
	}
	if response.Status != http.StatusOK || response.Length <= 0 || response.Length > maxMaster {
		return isCookieCheck(response), nil
	}

	text, err := playlist.Peek(response)
	return m3u8.IsMaster(text), err
}

// maxMaster bounds a master playlist with one rendition, in bytes.
const maxMaster = 4 << 10

// startAgain answers a player as a new viewer, and never with the last playlist.
func (p *Poll) startAgain(response *http1.Response) (*http1.Response, error) {
	if IsAtOtherAddress(response) {
		response.Status = http.StatusFound
	}
	if p.Hinted || response.Status >= http.StatusBadRequest {
		return nil, session.ErrOtherFormat
	}
	return response, nil
}
