package judge

import (
	"slices"
	"sort"
	"sync"
	"time"
)

// Recording holds what a viewer received on one connection, as FLV or MPEG-TS, and when each part
// arrived. The zero value is ready, and it is safe for concurrent use.
type Recording struct {
	Playlists Playlists // of an HLS viewer

	mu       sync.Mutex // guards the fields below
	data     []byte
	pending  [][]byte // after data; copying a long recording as it grows would stall its viewer
	size     int
	arrivals []arrival
	seams    []int // offsets of announced discontinuities
	stopped  time.Time
}

// arrival tells when the bytes before an offset had arrived.
type arrival struct {
	end int
	at  time.Time
}

// Write adds bytes that have just arrived. It never fails.
func (r *Recording) Write(p []byte) (int, error) {
	r.Add(p, time.Now())
	return len(p), nil
}

// Add adds bytes that arrived at the given time.
func (r *Recording) Add(p []byte, at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pending = append(r.pending, slices.Clone(p))
	r.size += len(p)
	r.arrivals = append(r.arrivals, arrival{end: r.size, at: at})
}

// Discontinuity notes that timestamps may start again with the next bytes, as after
// EXT-X-DISCONTINUITY (RFC 8216, section 4.3.2.3).
func (r *Recording) Discontinuity() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.seams = append(r.seams, r.size)
}

// Stop notes until when the viewer watched. The time since its last frame then counts as a pause.
func (r *Recording) Stop(at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stopped = at
}

// Size returns the number of bytes so far.
func (r *Recording) Size() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.size
}

// Bytes returns what has arrived so far. Do not change it. It may copy all of that while the viewer
// waits, which would count as a pause.
func (r *Recording) Bytes() []byte { return r.snapshot().data }

// snapshot returns a copy that later writes do not change.
func (r *Recording) snapshot() *Recording {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.data = slices.Grow(r.data, r.size-len(r.data))
	for _, p := range r.pending {
		r.data = append(r.data, p...)
	}
	r.pending = nil

	return &Recording{data: slices.Clip(r.data), arrivals: slices.Clip(r.arrivals), seams: slices.Clip(r.seams), stopped: r.stopped}
}

// arrivalOf returns when the byte at an offset arrived.
func (r *Recording) arrivalOf(offset int) time.Time {
	i := sort.Search(len(r.arrivals)-1, func(i int) bool { return r.arrivals[i].end > offset })
	return r.arrivals[i].at
}

// hasSeam reports whether a discontinuity was announced between two offsets.
func (r *Recording) hasSeam(from, to int) bool {
	return slices.ContainsFunc(r.seams, func(seam int) bool { return from < seam && seam <= to })
}
