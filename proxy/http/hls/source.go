package hls

import (
	"net/http"
	"net/url"
	"slices"
	"sync"

	"srsx/lb"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/transport/http1"
)

const maxSources = 8 // renditions of one session

// source says how a session has fetched a media playlist.
type source struct {
	tracked continuity.Request
	url     url.URL
	host    string
	header  http.Header // read only

	servedBy lb.OriginID // set by noteSource
}

func newSource(tracked continuity.Request, out *http1.OriginRequest) source {
	return source{tracked: tracked, url: *out.URL, host: out.Host, header: out.Header}
}

func (s source) isOf(r continuity.Request) bool {
	return s.tracked.Playlist == r.Playlist && (s.tracked.Context == "") == (r.Context == "")
}

// sourceSet holds a session's sources. It is safe for concurrent use.
type sourceSet struct {
	mu   sync.Mutex
	list []source // guarded by mu
}

func (s *sourceSet) add(from source) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = slices.DeleteFunc(s.list, func(old source) bool { return old.tracked.Playlist == from.tracked.Playlist })
	if len(s.list) < maxSources {
		s.list = append(s.list, from)
	}
}

func (s *sourceSet) all() []source {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.list)
}

// find returns the source of a playlist. At SRS, a request without an hls_ctx is a new viewer's.
func (s *sourceSet) find(r continuity.Request) (source, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	at := slices.IndexFunc(s.list, func(known source) bool { return known.isOf(r) })
	if at < 0 {
		return source{}, false
	}
	return s.list[at], true
}

// remove forgets what find returns, and reports whether there was such a source.
func (s *sourceSet) remove(r continuity.Request) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	before := len(s.list)
	s.list = slices.DeleteFunc(s.list, func(known source) bool { return known.isOf(r) })
	return len(s.list) < before
}
