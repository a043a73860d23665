package fetch

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"path"
	"strings"

	"srsx/lb"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/origin/detect"
	"srsx/proxy/origin/kind"
	"srsx/proxy/transport/http1"
)

// markOtherAddress sets [link.OtherAddressField] in the response for a playlist that an origin has at another address.
func (r *Request) markOtherAddress(ctx context.Context, o lb.Origin, response *http1.Response) {
	f := r.Fetcher
	stream := r.Via.Key.Stream
	f.awaitLayout(ctx, o, response.Status)

	switch {
	case f.hasOtherAddress(ctx, stream, o, r.out, response.Status):
		response.Header.Set(link.OtherAddressField, link.OtherSuffix)
	case f.hasOnePartPath(ctx, stream, o, r.out, response.Status):
		response.Header.Set(link.OtherAddressField, link.WithoutApp)
	default:
		f.advise(ctx, stream, o, r.out, response.Status)
	}
}

// advise tells the adviser whether an origin has a playlist at a stream's usual address.
func (f *Fetcher) advise(ctx context.Context, stream lb.Stream, o lb.Origin, out *http1.OriginRequest, status int) {
	if status == http.StatusOK {
		f.Adviser.Served(o, stream, kind.HLS)
	}
	if status == http.StatusNotFound && link.IsOwnFile(stream, out.URL.Path) && link.IsAddressOf(stream, out.URL, link.NamedPlaylist) {
		f.Adviser.LacksPlaylist(ctx, o, stream)
	}
}

// awaitLayout delays a refusal until the origin's kind tells whether the playlist may have another address.
// Viewers come back as soon as a peer has started, and most players give up after a 404.
func (f *Fetcher) awaitLayout(ctx context.Context, o lb.Origin, status int) {
	if status < http.StatusBadRequest || f.AwaitKind == nil {
		return
	}

	if _, isOrigin := f.Streams.Finder.Origin(o.ID); isOrigin { // else it is a peer, which redirects itself
		f.AwaitKind(ctx, o)
	}
}

// hasOtherAddress reports whether an origin that has answered a request for a playlist with a status
// has it at the other address. Two redirects never form a loop: an origin that may have either layout
// must show the playlist in its folder.
func (f *Fetcher) hasOtherAddress(ctx context.Context, stream lb.Stream, o lb.Origin, out *http1.OriginRequest, status int) bool {
	isMissing := status == http.StatusNotFound
	if isMissing && link.IsAddressOf(stream, out.URL, link.FolderPlaylist) {
		profile := f.Streams.ProfileOf(o)
		return profile.Known && profile.Playlists == kind.ByName
	}

	// To MediaMTX, /live/stream.m3u8 is a file of the path "live", which this viewer must not get.
	isWrong := status >= http.StatusBadRequest || detect.Any().FolderFiles.Has(path.Base(out.URL.Path))
	if !isWrong || link.IsEntry(out.URL.Path) || !link.IsAddressOf(stream, out.URL, link.NamedPlaylist) {
		return false
	}

	profile := f.Streams.ProfileOf(o)
	if profile.Playlists != kind.ByName {
		return profile.Playlists == kind.InFolder
	}

	// A second request for every unknown name would double the load of a flood. SRS reports its publishers,
	// but a stream may have come to another origin unseen.
	placement, _, _ := f.Streams.Finder.Lookup(stream)
	mayExist := placement.Publishing || !profile.ReportsPublishers
	return isMissing && profile.Known && mayExist && f.probeOtherAddress(ctx, o, out)
}

// hasOnePartPath reports whether an origin that has answered a request for /live/cam/index.m3u8 with a status
// has the stream as "cam".
func (f *Fetcher) hasOnePartPath(ctx context.Context, stream lb.Stream, o lb.Origin, out *http1.OriginRequest, status int) bool {
	isMissing := status >= http.StatusBadRequest && !IsDenial(status)
	if !isMissing || out.URL.Path != "/live/"+stream.Name+link.FolderPlaylist || !f.Streams.IsPublished(stream) {
		return false
	}
	if profile := f.Streams.ProfileOf(o); !profile.OnePartPaths || profile.Playlists != kind.InFolder {
		return false
	}

	// Silence tells nothing: MediaMTX holds a playlist until its first segment is complete, but it also delays a refusal.
	// So this request gets as much time as the viewer's own.
	file := url.URL{Path: "/" + stream.Name + link.FolderPlaylist, RawQuery: out.URL.RawQuery}
	status, err := f.readerLike(out, o).statusOf(ctx, file, cmp.Or(out.Timeout, f.Client.Timeout))

	return err == nil && status == http.StatusOK
}

func (f *Fetcher) probeOtherAddress(ctx context.Context, o lb.Origin, out *http1.OriginRequest) bool {
	if link.IsEntry(out.URL.Path) {
		return f.probe(ctx, o, out, replaceSuffix(*out.URL, link.FolderPlaylist, link.NamedPlaylist))
	}
	return f.probe(ctx, o, out, replaceSuffix(*out.URL, link.NamedPlaylist, link.FolderPlaylist))
}

// replaceSuffix changes the end of a path, and keeps the spelling of the rest.
func replaceSuffix(file url.URL, from, to string) url.URL {
	for _, form := range []*string{&file.Path, &file.RawPath, &file.Opaque} {
		if *form != "" {
			*form = strings.TrimSuffix(*form, from) + to
		}
	}
	return file
}

// hasLeftAddress confirms link.OtherAddressField before the last playlist is given up. A playlist that is missing
// in its folder may only be waiting for the next origin's first segment.
func (f *Fetcher) hasLeftAddress(ctx context.Context, o lb.Origin, out *http1.OriginRequest) bool {
	return !link.IsEntry(out.URL.Path) || f.probeOtherAddress(ctx, o, out)
}

// isAtOtherAddress reports whether a response says that its playlist is at the stream's other address.
func isAtOtherAddress(response *http1.Response) bool {
	return response.Header.Get(link.OtherAddressField) != ""
}
