package hls

import (
	"context"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/panics"
	"srsx/proxy/transport/http1"
)

const (
	maxSources  = 8 // renditions of one session
	handoffPoll = 200 * time.Millisecond
	maxHandoff  = 20 * time.Second
	// A player stays about three segments behind the end (RFC 8216 section 6.3.3).
	segmentsBehind = 3
)

// source says how a session has fetched a media playlist.
type source struct {
	tracked continuity.Request
	url     url.URL
	host    string
	header  http.Header // read only
}

// sourceSet holds a session's sources. It is safe for concurrent use.
type sourceSet struct {
	mu   sync.Mutex
	list []source // guarded by mu
}

func (s *sourceSet) add(tracked continuity.Request, out *http1.OriginRequest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = slices.DeleteFunc(s.list, func(old source) bool { return old.tracked.Playlist == tracked.Playlist })
	if len(s.list) < maxSources {
		s.list = append(s.list, source{tracked, *out.URL, out.Host, out.Header})
	}
}

func (s *sourceSet) all() []source {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.list)
}

// handoff ends a playlist at the origin that its stream leaves in a planned move.
//
// The next origin has just started, at a key frame within the segment that the old one is writing.
// The handoff waits for that segment, cuts it at that frame and lists it last. It also saves the
// segments that players have yet to fetch, because the old origin may be restarted at once.
type handoff struct {
	source

	server *Server
	from   lb.Origin
	run    int // see [continuity.Section]
	began  time.Time
}

// startHandoff starts the handoff of a playlist, unless another session has done so.
func (s *Server) startHandoff(of source, from lb.Origin) {
	run, done := s.playlists.Leave(of.tracked, fingerprintOf(from))
	if done == nil {
		return
	}
	h := handoff{source: of, server: s, from: from, run: run, began: time.Now()}
	h.url.RawQuery = without(h.url.RawQuery, directivePrefix)
	go func() {
		defer panics.Recover(nil) // the playlist continues as after a failover
		ctx, cancel := context.WithTimeout(s.ctx, maxHandoff)
		defer cancel()
		var saving sync.WaitGroup
		defer saving.Wait()
		defer done()
		before := h.list(ctx)
		if before == nil {
			return
		}
		h.extend(ctx, []byte(before.text[:len(before.text)-len(before.Trailer)]))
		saving.Go(func() { h.saveRecent(ctx, before) })
		h.finish(ctx, before)
	}()
}

func (h *handoff) saveRecent(ctx context.Context, l *listing) {
	defer panics.Recover(nil)
	for _, s := range slices.Backward(l.Segments[max(len(l.Segments)-segmentsBehind, 0):]) {
		// The other half is for last segments, which no player has fetched yet.
		h.server.saved.put(h.download(ctx, s.URI, maxSaved/2))
	}
}

// finish lists the part of the next segment that the next origin lacks.
func (h *handoff) finish(ctx context.Context, before *listing) {
	after := before
	for !after.Next.After(before.Next) {
		time.Sleep(handoffPoll)
		after = h.list(ctx)
		if after == nil || time.Since(h.began) > 2*before.Target {
			return
		}
	}
	added := after.Segments[min(max(before.Next.Segment-after.First, 0), len(after.Segments)-1):]
	last := added[0]
	needed := handoffPoll/2 - time.Since(h.began)
	for _, s := range added {
		needed += s.Duration()
	}
	file := h.download(ctx, last.URI, maxSaved)
	body, duration := cutNear(file.body, last.Duration(), needed)
	file.body = body
	h.server.saved.put(file)
	if duration > 0 {
		h.extend(ctx, after.endWith(last.Sequence, duration))
	}
}

func (h *handoff) extend(ctx context.Context, text []byte) {
	r := h.tracked
	r.Sent = time.Now()
	h.server.playlists.Extend(ctx, r, fingerprintOf(h.from), text)
}

// get returns the origin's response if that is 200, else nil. The caller must close it.
func (h *handoff) get(ctx context.Context, file url.URL, omit ...string) *http1.Response {
	header := h.header.Clone()
	maps.DeleteFunc(header, func(name string, _ []string) bool {
		return strings.HasPrefix(name, "If-") || slices.Contains(omit, name)
	})
	client := h.server.config.Client
	out := &http1.OriginRequest{Request: http.Request{URL: &file, Host: h.host, Header: header}, Timeout: client.Timeout, Origin: h.from.ID}
	if ctx.Err() != nil || len(h.from.Endpoints.HTTP) == 0 {
		return nil
	}
	response, err := client.Do(ctx, nil, h.from.Endpoints.HTTP[0], out)
	if err != nil {
		return nil
	}
	if response.Status != http.StatusOK {
		response.Close()
		return nil
	}
	return response
}

// list returns the origin's playlist, or nil.
func (h *handoff) list(ctx context.Context) *listing {
	response := h.get(ctx, h.url)
	if response == nil {
		return nil
	}
	defer response.Close()
	text, err := readPlaylist(response)
	if err != nil {
		return nil
	}
	return parseListing(string(text))
}

// download fetches a segment if all viewers may have it and it fits within limit. Otherwise the
// result has no body. Pass it to [savedSegments.put].
func (h *handoff) download(ctx context.Context, uri string, limit int64) (file savedSegment) {
	u, err := (&url.URL{Path: h.url.Path, RawPath: h.url.RawPath}).Parse(uri)
	if err != nil || u.Host != "" || u.Scheme != "" {
		return file
	}
	response := h.get(ctx, *u, "Authorization", "Cookie")
	if response == nil {
		return file
	}
	defer response.Close()
	if response.Length <= 0 || slices.ContainsFunc(response.Header, forbidsSharing) || !h.server.saved.reserve(response.Length, limit) {
		return file
	}
	file = savedSegment{
		key:  h.server.savedKey(fingerprintOf(h.from), h.host, u.Path, withRun(u.RawQuery, h.run)),
		body: make([]byte, response.Length), size: response.Length, contentType: response.Header.Get("Content-Type"),
	}
	_, err = io.ReadFull(response, file.body)
	if err != nil {
		file.body = nil
	}
	return file
}
