// Package route is step 1 of an HLS request: it finds the stream that a file belongs to, by a signed hint or
// by its name. It reads placements, and changes none.
package route

import (
	"errors"
	"hash/maphash"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/transport/http1"
)

// File is a request for a playlist or a segment, with the stream that it belongs to. "Segment" stands for
// any file that a playlist lists, also keys and parts. Later steps embed it, so that a request is one allocation.
type File struct {
	*http1.Request

	Key        link.Key
	Params     link.Params
	Hint       link.Hint
	Stream     lb.Stream // that the viewer's session and permission are for
	IsPlaylist bool
	Hinted     bool // it has a valid hint
	HasGuard   bool // viewers of some streams need permission; see [Streams.Guarded]

	// See unlisted.go.
	IsRecording bool // by a name that no segment has
	IsFile      bool // upstream has sent it with a length
	isStatic    bool // it is in this peer's own folder

	// Set by Named.
	target    *identify.Target // most requests need none
	targetErr error

	streams *Streams
}

func (s *Streams) newFile(from *http1.Request) File {
	return File{Request: from, streams: s, Key: s.HintKey(), HasGuard: s.Guarded(), Params: link.Params(from.URL.RawQuery)}
}

// Route identifies a request. isFile is [File.IsFile]. The error is [ErrNotHLS], [ErrNoSegment] or that of a malformed
// address. The file can be read by its name even then.
func (s *Streams) Route(from *http1.Request, isFile bool) (r File, err error) {
	r = s.newFile(from)
	r.IsFile = isFile

	err = r.identify()
	if !r.Hinted && !r.IsPlaylist && link.KindOf(r.URL.Path) != link.UnknownKind {
		err = r.identifyUnlisted(err)
	}

	return r, err
}

// RouteStatic identifies a request for a file in this peer's own folder. Its name decides, and not the way in
// which the viewer has written the path.
func (s *Streams) RouteStatic(from *http1.Request, name string) File {
	file := s.newFile(from.For(&url.URL{Path: "/" + name, RawQuery: from.URL.RawQuery}))
	file.isStatic = true
	file.IsPlaylist = link.KindOf(name) == link.Playlist
	file.Hint, file.Hinted = file.readHint()
	file.Hinted = file.Hinted && file.Hint.Fresh

	file.Stream = file.Hint.Stream
	if !file.Hinted {
		file.Stream = file.PlayByName().Stream
	}
	return file
}

// Errors of [Streams.Route].
var (
	ErrNotHLS    = errors.New("not an HLS request")
	ErrNoSegment = proxy.Refusal{Status: http.StatusNotFound, Reason: "no stream has this segment"}
)

// identify finds the request's stream. A hint names it, whatever the file is called. Without
// one, the name and the placements decide.
func (r *File) identify() error {
	s := r.streams
	kind := link.KindOf(r.URL.Path)
	r.IsPlaylist = kind == link.Playlist
	r.Hint, r.Hinted = r.readHint()
	switch {
	case kind == link.Live, kind == link.UnknownKind && !r.Hinted:
		return ErrNotHLS
	case r.Hinted:
		r.Stream = r.Hint.Stream
		return nil
	case r.IsPlaylist:
		return r.identifyPlaylist()
	}

	named, err := r.Named()
	found := false
	if err == nil {
		r.Stream, found = s.guessStream(named)
	}

	mayBeLive := kind == link.LiveOrSegment && !r.Params.Has(link.ContextParam)
	switch {
	case mayBeLive && !found, mayBeLive && s.IsPlaced(named.Stream):
		return ErrNotHLS
	case !found:
		return ErrNoSegment
	}
	return nil
}

// addressTTL is how long a verified hint, or the stream at a playlist's plain address, counts as known. A crowd asks
// for the same few, and admission reads the address again for each new viewer.
const addressTTL = 50 * time.Millisecond

var addressSeed = maphash.MakeSeed() //nolint:gochecknoglobals // a constant

// address is the path of a file, with either its host or its encoded hint.
type address struct {
	path, host, hint string
	key              link.Key // of that hint
}

// reading is what an address has meant a moment ago. It is immutable.
type reading struct {
	address
	link.Hint // only its stream, if the address has no hint

	expires time.Time
}

// recall returns the recent reading of an address or nil, and the place for a new one.
func (s *Streams) recall(at address) (last *reading, slot *atomic.Pointer[reading]) {
	slot = &s.readings[maphash.String(addressSeed, at.path)%uint64(len(s.readings))]

	last = slot.Load()
	if last == nil || last.address != at || time.Until(last.expires) <= 0 {
		return nil, slot
	}

	return last, slot
}

// identifyPlaylist sets the stream of PlayByName.
func (r *File) identifyPlaylist() error {
	const maxPlainQuery = 1 << 10 // bytes

	s := r.streams
	query := r.URL.RawQuery
	isPlain := r.URL.RawPath == "" && len(query) < maxPlainQuery && !strings.Contains(query, "vhost") && !strings.Contains(query, "domain")

	at := address{path: r.URL.Path, host: r.Host}
	last, slot := s.recall(at)
	if isPlain && last != nil {
		r.Stream = last.Stream
		return nil
	}

	named, err := r.Named()
	if err != nil {
		return err
	}

	r.Stream = s.streamOfPlaylist(named)
	if !s.IsPublished(r.Stream) { // a published one needs no resolving
		r.Stream = r.PlayByName().Stream
	}

	isOfHost := r.Stream == named.Stream && r.Stream.VHost == s.VHosts.Of(r.Host) // so no query has had a part in it
	if isPlain && isOfHost && s.IsPlaced(r.Stream) {
		slot.Store(&reading{address: at, Hint: link.Hint{Stream: r.Stream}, expires: time.Now().Add(addressTTL)})
	}

	return nil
}

// Named reads the request's URL as the address of a stream, once. Do not change the result's slices.
func (r *File) Named() (identify.Target, error) {
	if r.target == nil {
		r.target = new(identify.Target)
		*r.target, r.targetErr = r.streams.VHosts.Identify(identify.HTTP{Host: r.Host, URL: r.URL})
	}
	return *r.target, r.targetErr
}

// readHint verifies the request's hint, in either form.
func (r *File) readHint() (link.Hint, bool) {
	encoded := r.Params.Get(link.HintParam)
	if encoded == "" {
		return link.Hint{}, false
	}

	at := address{path: r.URL.Path, hint: encoded, key: r.Key}
	last, slot := r.streams.recall(at)
	if last != nil {
		return last.Hint, true
	}

	now := time.Now()
	h, ok := r.Key.Verify(encoded, r.URL.Path, now)
	if ok {
		slot.Store(&reading{address: at, Hint: h, expires: now.Add(addressTTL)})
		return h, true
	}

	h, ok = r.Key.VerifyShort(encoded, r.URL.Path, now)
	if !ok {
		return link.Hint{}, false
	}
	if origin, found := r.streams.origins.FindShort(h.Origin.Short(), r.streams.Finder, now); found {
		h.Origin = FingerprintOf(origin)
	}
	return h, true
}

// IsOfOtherStream reports whether a file at the request's host belongs to another published stream.
func (r *File) IsOfOtherStream(file, query string) bool {
	target := &http.Request{Host: r.Host, URL: &url.URL{Path: file, RawQuery: link.QueryForOrigin(query)}}
	other := r.streams.StreamOf(&http1.Request{Request: target})
	return r.streams.IsPublished(other) && other != r.Stream
}
