package hls

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/kind"
	"srsx/proxy/transport/http1"
)

// A player polls one media playlist for good, but each kind of origin has that under another name. After a
// move between kinds, the peer serves the next origin's media playlist under the old name, as a substitute.
//
// That needs one playlist of MPEG-TS segments at both origins. MediaMTX's other variants have fMP4 with the
// sound in a playlist of its own, and a player chooses its tracks only when it starts.

// errOtherFormat stops a player at once. No playlist of the next origin can continue the one that it has.
var errOtherFormat = proxy.Refusal{
	Status: http.StatusGone, Reason: "the stream has moved to another kind of origin; load its address again",
}

// poll is a request for a playlist, by a viewer of a proxy or by a pull.
type poll struct {
	server  *Server
	via     *session
	tracked continuity.Request
	client  netip.Addr // zero for a pull
	hinted  bool       // a master playlist has led to it, so a redirect is of no use
	request func() *http1.OriginRequest
}

// fetch returns the result of direct, or a substitute. The caller must close the response.
func (p *poll) fetch(ctx context.Context, direct func() (*http1.Response, lb.Origin, error)) (*http1.Response, lb.Origin, error) {
	if p.via.substituted.Load() {
		reader := p.reader(p.via.Origin())
		if response := reader.reopenSubstitute(ctx, firstPlaylistTimeout); response != nil {
			return response, reader.origin, nil
		}
	}

	response, origin, err := direct()
	if err != nil {
		return nil, origin, err
	}

	next, err := p.replace(ctx, response, origin)
	if next != response {
		response.Close()
	}
	if err == nil && next.Status == http.StatusNotFound {
		p.noteWaiting(origin)
	}
	return next, origin, err
}

// noteWaiting tells a drain that the player has had no playlist from its new origin yet.
func (p *poll) noteWaiting(at lb.Origin) {
	last, hasPlayed := p.via.sources.find(p.tracked)
	if hasPlayed && p.via.left.Load() != nil && last.servedBy != at.ID {
		p.via.NoteChangeover(proxy.ChangingOver)
	}
}

func (p *poll) reader(o lb.Origin) *originReader {
	return &originReader{source: newSource(p.tracked, p.request()), server: p.server, origin: o, client: p.client}
}

// replace returns what a player gets for an origin's response, which may be that response.
func (p *poll) replace(ctx context.Context, response *http1.Response, o lb.Origin) (*http1.Response, error) {
	isLost, err := p.hasLostPlaylist(response, o)
	if err != nil {
		return nil, err
	}
	if !isLost {
		return response, nil
	}

	last := p.server.fallbackForStatus(ctx, p.tracked, fingerprintOf(o), http.StatusNotFound)
	if last == nil {
		return response, nil
	}

	text := last[len(last)-1].Text
	if m3u8.IsMaster(text) { // for a new viewer
		if isAtOtherAddress(response) && p.server.hasLeftAddress(ctx, o, p.request()) {
			return p.startAgain(response)
		}
		return response, nil
	}

	substitute, err := p.reader(o).openSubstitute(ctx, text, firstPlaylistTimeout)
	if errors.Is(err, errOtherFormat) {
		if p.via.sources.remove(p.tracked) {
			p.via.NoteChangeover(proxy.Stranded)
		}
		return p.startAgain(response)
	}
	if err != nil { // the last playlist bridges the wait for the first segment
		response.Status = http.StatusNotFound
		return response, nil //nolint:nilerr // the status says it
	}

	p.via.substituted.Store(true)
	return substitute, nil
}

// hasLostPlaylist reports whether an origin may have the media playlist under another name.
func (p *poll) hasLostPlaylist(response *http1.Response, o lb.Origin) (bool, error) {
	isMissing := response.Status == http.StatusNotFound
	left := p.via.left.Load()
	if !isMissing && !isAtOtherAddress(response) && left == nil {
		return false, nil
	}

	profile := p.server.profileOf(o)
	if !profile.Known || profile.Playlists == kind.Either {
		return false, nil
	}
	if isAtOtherAddress(response) {
		return true, nil
	}
	if !isMissing {
		return p.hasBecomeMaster(response)
	}

	suffix := suffixOf(p.tracked.Stream, p.request().URL)
	isOfMediaMTX := suffix != "" && suffix != namedPlaylist && suffix != folderPlaylist
	return isOfMediaMTX && (profile.Playlists == kind.ByName || p.server.hasChangedFormat(p.via)), nil
}

// hasBecomeMaster reports whether an address that had a media playlist now leads to a master playlist, as
// after a move from nginx. The body can still be read afterwards.
func (p *poll) hasBecomeMaster(response *http1.Response) (bool, error) {
	last, wasMedia := p.via.sources.find(p.tracked)
	if !wasMedia || strings.Contains(last.url.RawQuery, paramContext+"=") {
		return false, nil
	}
	if response.Status != http.StatusOK || response.Length <= 0 || response.Length > maxMaster {
		return isCookieCheck(response), nil
	}

	text, err := peekPlaylist(response)
	return m3u8.IsMaster(text), err
}

// maxMaster bounds a master playlist with one rendition, in bytes.
const maxMaster = 4 << 10

// startAgain answers a player as a new viewer, and never with the last playlist.
func (p *poll) startAgain(response *http1.Response) (*http1.Response, error) {
	if isAtOtherAddress(response) {
		response.Status = http.StatusFound
	}
	if p.hinted || response.Status >= http.StatusBadRequest {
		return nil, errOtherFormat
	}
	return response, nil
}

// hasChangedFormat reports whether only one of a session's last two origins may write fMP4.
func (s *Server) hasChangedFormat(open *session) bool {
	left := open.left.Load()
	if left == nil {
		return false
	}

	former, _ := s.config.Finder.Origin(left.id)
	from := s.profileOf(former.Origin)
	to := s.profileOf(open.Origin())
	return from.Known && to.Known && from.FragmentedHLS != to.FragmentedHLS
}

// expireMaster keeps an edge from leading a player that starts again to the playlist that is gone.
func (r *request) expireMaster() {
	item, isCached := r.server.cache.Find(r.resource.cacheKey("", entryOf(r.resource.file), ""))
	if isCached {
		item.Expire()
		item.Release()
	}
}
