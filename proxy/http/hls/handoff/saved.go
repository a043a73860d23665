package handoff

import (
	"cmp"
	"errors"
	"io"
	"maps"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/proxy/http/hls/link/hint"
	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/transport/http1"
)

const (
	maxSaved = 256 << 20 // bytes; further segments come from their origin while it lasts
)

// savedLimit is maxSaved, or a quarter of the heap's limit if that is less.
func savedLimit() int64 { return min(maxSaved, debug.SetMemoryLimit(-1)/4) }

// savedSegments holds the last segments of origins that streams have left, and those that were cut
// at a seam. It is safe for concurrent use.
type savedSegments struct {
	used atomic.Int64 // bytes, with downloads in progress

	mu    sync.Mutex
	byKey map[savedKey]Segment // guarded by mu
}

type savedKey struct {
	origin             fingerprint.Full
	vhost, path, query string
}

// Segment is a saved segment. Do not change its body.
type Segment struct {
	key         savedKey
	Body        []byte
	size        int64 // bytes reserved
	ContentType string
	expires     time.Time
}

func (m *Manager) savedKey(origin fingerprint.Full, host, path, query string) savedKey {
	vhosts := m.Streams.VHosts
	if host == lb.DefaultVHost {
		host = ""
	}
	return savedKey{origin, cmp.Or(vhosts.Unlisted(host, ""), vhosts.Of(host)), path, params.OfResource(query)}
}

// FindSaved returns the saved segment that a hint leads to.
func (m *Manager) FindSaved(h hint.Hint, host, path, query string) (Segment, bool) {
	if m.saved.used.Load() == 0 || !h.Fresh {
		return Segment{}, false
	}
	key := m.savedKey(h.Origin, host, path, query)
	m.saved.mu.Lock()
	defer m.saved.mu.Unlock()
	file, found := m.saved.byKey[key]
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
func (s *savedSegments) put(file Segment) {
	if len(file.Body) == 0 {
		s.release(file.size)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.used.Add(-s.byKey[file.key].size)
	file.expires = time.Now().Add(SavedTTL)
	s.byKey[file.key] = file
}

func (s *savedSegments) newestFirst() []Segment {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.SortedFunc(maps.Values(s.byKey), func(a, b Segment) int { return b.expires.Compare(a.expires) })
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
