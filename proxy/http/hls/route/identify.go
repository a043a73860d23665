package route

import (
	"errors"
	"net/http"
	"net/url"
	"time"

	"srsx/proxy"
	"srsx/proxy/http/hls/link/filename"
	"srsx/proxy/http/hls/link/hint"
	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/session/identify"
	"srsx/proxy/transport/http1"
)

// Errors of [Streams.Route].
var (
	ErrNotHLS    = errors.New("not an HLS request")
	ErrNoSegment = proxy.Refusal{Status: http.StatusNotFound, Reason: "no stream has this segment"}

	errUnknownOwner = proxy.Refusal{
		Status: http.StatusForbidden, Reason: "ambiguous address: the name of this recording does not tell its stream",
	}
)

// identify finds the request's stream. A hint names it, whatever the file is called. Without
// one, the name and the placements decide.
func (r *File) identify() error {
	s := r.streams
	kind := filename.KindOf(r.URL.Path)
	r.IsPlaylist = kind == filename.Playlist
	r.Hint, r.Hinted = r.readHint()
	switch {
	case kind == filename.Live, kind == filename.Unknown && !r.Hinted:
		return ErrNotHLS
	case r.Hinted:
		r.Stream = r.Hint.Stream
		return nil
	}

	named, err := r.Named()
	if r.IsPlaylist {
		if err == nil {
			r.Stream = r.streamOfOwnPlaylist(&named)
		}
		return err
	}

	found := false
	if err == nil {
		r.Stream, found = s.guessStream(named)
	}

	mayBeLive := kind == filename.LiveOrSegment && !r.Params.Has(params.Context)
	switch {
	case mayBeLive && !found, mayBeLive && s.IsPlaced(named.Stream):
		return ErrNotHLS
	case !found:
		return ErrNoSegment
	}
	return nil
}

// Named reads the request's URL as the address of a stream, once. Do not change the result's slices.
func (r *File) Named() (identify.Target, error) {
	if !r.hasTarget {
		r.target, r.targetErr = r.streams.VHosts.Identify(identify.HTTP{Host: r.Host, URL: r.URL})
		r.hasTarget = true
	}
	return r.target, r.targetErr
}

// readHint verifies the request's hint, in either form.
func (r *File) readHint() (hint.Hint, bool) {
	encoded := r.Params.Get(params.Hint)
	if encoded == "" {
		return hint.Hint{}, false
	}

	now := time.Now()
	h, ok := r.Key.Verify(encoded, r.URL.Path, now)
	if ok {
		return h, true
	}

	h, ok = r.Key.VerifyShort(encoded, r.URL.Path, now)
	if !ok {
		return hint.Hint{}, false
	}
	if origin, found := r.streams.origins.FindShort(h.Origin.Short(), r.streams.Finder, now); found {
		h.Origin = FingerprintOf(origin)
	}
	return h, true
}

// IsOfOtherStream reports whether a file at the request's host belongs to another published stream.
func (r *File) IsOfOtherStream(file, query string) bool {
	target := &http.Request{Host: r.Host, URL: &url.URL{Path: file, RawQuery: params.ForOrigin(query)}}
	other := r.streams.StreamOf(&http1.Request{Request: target})
	return r.streams.IsPublished(other) && other != r.Stream
}
