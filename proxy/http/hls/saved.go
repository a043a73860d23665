package hls

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"maps"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/transport/http1"
)

const (
	maxSaved = 256 << 20   // bytes; further segments come from their origin while it lasts
	savedTTL = time.Minute // SRS's default hls_window
)

// savedSegments holds the last segments of origins that streams have left, and those that were cut
// at a seam. It is safe for concurrent use.
type savedSegments struct {
	used atomic.Int64 // bytes, with downloads in progress

	mu    sync.Mutex
	byKey map[savedKey]savedSegment // guarded by mu
}

type savedKey struct {
	origin             fingerprint.Full
	vhost, path, query string
}

type savedSegment struct {
	key         savedKey
	body        []byte
	size        int64 // bytes reserved
	contentType string
	expires     time.Time
}

func (s *Server) savedKey(origin fingerprint.Full, host, path, query string) savedKey {
	vhosts := s.config.VHosts
	if host == lb.DefaultVHost {
		host = ""
	}
	return savedKey{origin, cmp.Or(vhosts.Unlisted(host, ""), vhosts.Of(host)), path, resourceQuery(query)}
}

// findSaved returns the saved segment that a hint leads to.
func (s *Server) findSaved(h hint, host, path, query string) (savedSegment, bool) {
	if s.saved.used.Load() == 0 || !h.fresh {
		return savedSegment{}, false
	}
	key := s.savedKey(h.origin, host, path, query)
	s.saved.mu.Lock()
	defer s.saved.mu.Unlock()
	file, found := s.saved.byKey[key]
	return file, found
}

// reserve takes memory unless the total would exceed limit.
func (s *savedSegments) reserve(size, limit int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if size > limit-s.used.Load() {
		return false
	}
	s.used.Add(size)
	return true
}

func (s *savedSegments) release(size int64) { s.used.Add(-size) }

// read returns a body and the bytes that are reserved for it, or nothing if it exceeds limit or breaks
// off. MediaMTX announces no length.
func (s *savedSegments) read(response *http1.Response, limit int64) (body []byte, size int64) {
	const unsizedStep = 256 << 10
	step := min(response.Length, limit) + 1 // the last read must find the end
	if response.Length < 0 {
		step = unsizedStep
	}
	for s.reserve(step, limit) {
		size += step
		body = append(make([]byte, 0, size), body...)
		n, err := readUntilFull(response, body[len(body):size])
		body = body[:len(body)+n]
		if errors.Is(err, io.EOF) {
			return body, size
		}
		if err != nil {
			break
		}
		step = size
	}
	s.release(size)
	return nil, 0
}

// readUntilFull is [io.ReadFull] that keeps the end of a body apart from one that breaks off.
func readUntilFull(from io.Reader, into []byte) (n int, err error) {
	for n < len(into) && err == nil {
		var more int
		more, err = from.Read(into[n:])
		n += more
	}
	return n, err
}

// put stores a segment, or frees its memory if it has no body.
func (s *savedSegments) put(file savedSegment) {
	if len(file.body) == 0 {
		s.release(file.size)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.used.Add(-s.byKey[file.key].size)
	file.expires = time.Now().Add(savedTTL)
	s.byKey[file.key] = file
}

func (s *savedSegments) newestFirst() []savedSegment {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.SortedFunc(maps.Values(s.byKey), func(a, b savedSegment) int { return b.expires.Compare(a.expires) })
}

func (s *savedSegments) sweep(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, file := range s.byKey {
		if now.After(file.expires) {
			s.used.Add(-file.size)
			delete(s.byKey, key)
		}
	}
}

func (r *request) sendSaved(w *http1.Writer, file savedSegment) {
	w.CORS = r.server.config.CORS.Known(r.Request, r.stream)
	out := w.Standard()
	out.Header().Set("Content-Type", file.contentType)
	http.ServeContent(out, r.Request.Request, "", time.Time{}, bytes.NewReader(file.body))
}

func (r *resource) storeSaved(item *cacheItem, file savedSegment) error {
	e := &entry{stream: r.stream, status: http.StatusOK, created: time.Now()}
	e.header.Add("Content-Type", file.contentType)
	e.header.Add("Cache-Control", maxAge(savedTTL))
	err := item.Begin(e, int64(len(file.body)), segmentTTL)
	if err == nil {
		_, err = item.Write(file.body)
	}
	return err
}
