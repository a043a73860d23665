package session

import (
	"net/url"
	"slices"
	"sync"

	"srsx/lb"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/transport/http1"
)

const maxSources = 8 // renditions of one session

// Source says how a session has fetched a media playlist.
type Source struct {
	Tracked continuity.Request
	URL     url.URL
	Host    string
	Header  http1.Header // read only

	ServedBy lb.OriginID // set by NoteSource
}

// NewSource describes the request for a playlist. It shares that request's header.
func NewSource(tracked continuity.Request, out *http1.OriginRequest) Source {
	return Source{Tracked: tracked, URL: *out.URL, Host: out.Host, Header: out.Header}
}

func (s Source) isOf(r continuity.Request) bool {
	return s.Tracked.Playlist == r.Playlist && (s.Tracked.Context == "") == (r.Context == "")
}

// SourceSet holds a session's sources. It is safe for concurrent use.
type SourceSet struct {
	mu   sync.Mutex
	list []Source // guarded by mu
}

func (s *SourceSet) add(from Source) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = slices.DeleteFunc(s.list, func(old Source) bool { return old.Tracked.Playlist == from.Tracked.Playlist })
	if len(s.list) < maxSources {
		s.list = append(s.list, from)
	}
}

// All returns a copy of the sources.
func (s *SourceSet) All() []Source {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.list)
}

// Find returns the source of a playlist. At SRS, a request without an hls_ctx is a new viewer's.
func (s *SourceSet) Find(r continuity.Request) (Source, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	at := slices.IndexFunc(s.list, func(known Source) bool { return known.isOf(r) })
	if at < 0 {
		return Source{}, false
	}
	return s.list[at], true
}

// Remove forgets what find returns, and reports whether there was such a source.
func (s *SourceSet) Remove(r continuity.Request) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	before := len(s.list)
	s.list = slices.DeleteFunc(s.list, func(known Source) bool { return known.isOf(r) })
	return len(s.list) < before
}
