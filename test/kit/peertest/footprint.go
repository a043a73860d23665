package peertest

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/waittest"
)

// Footprint is the resource usage of a peer.
type Footprint struct {
	Goroutines, Descriptors int
	Heap                    float64 // bytes, after a collection
}

// pprof returns what GO_PPROF serves at a path.
func (p *Peer) pprof(tb testing.TB, path string) []byte {
	tb.Helper()
	request, err := http.NewRequestWithContext(context.Background(), http.MethodGet, "http://"+p.Pprof+"/debug/pprof/"+path, nil)
	if err != nil {
		tb.Fatal(err)
	}
	response, err := p.client().Do(request)
	if err != nil {
		tb.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		tb.Fatalf("GET %s = %s, %v", path, response.Status, err)
	}
	return body
}

// Profile records a CPU profile of the peer and writes it to file.
func (p *Peer) Profile(tb testing.TB, file string, during time.Duration) {
	tb.Helper()
	profile := p.pprof(tb, fmt.Sprintf("profile?seconds=%d", int(during.Seconds())))
	if err := os.WriteFile(file, profile, 0o600); err != nil {
		tb.Fatal(err)
	}
}

// HeapProfile writes the peer's heap profile to file, after a garbage collection.
func (p *Peer) HeapProfile(tb testing.TB, file string) {
	tb.Helper()
	if err := os.WriteFile(file, p.pprof(tb, "heap?gc=1"), 0o600); err != nil {
		tb.Fatal(err)
	}
}

// LiveHeap returns the bytes of the objects that survive a garbage collection. [Footprint.Heap] also has free
// parts of spans, and the garbage from writing a heap profile, which grows with the age of the process.
func (p *Peer) LiveHeap(tb testing.TB) (size float64) {
	tb.Helper()

	_, rest, _ := strings.Cut(string(p.pprof(tb, "heap?gc=1&debug=1")), "\n# HeapAlloc = ")
	if _, err := fmt.Sscan(rest, &size); err != nil {
		tb.Fatalf("read HeapAlloc from the heap profile: %v", err)
	}

	return size
}

// Footprint measures the peer after a garbage collection.
func (p *Peer) Footprint(tb testing.TB) Footprint {
	tb.Helper()
	p.pprof(tb, "heap?gc=1")
	files, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", p.PID()))
	if err != nil {
		tb.Fatal(err)
	}
	return Footprint{
		Goroutines:  int(p.Metric(tb, "go_goroutines", "")),
		Descriptors: len(files),
		Heap:        p.Metric(tb, "go_memstats_heap_inuse_bytes", ""),
	}
}

// Exceeds reports whether f is larger than before, allowing for measurement overhead.
func (f Footprint) Exceeds(before Footprint) bool {
	const (
		slack     = 6        // goroutines, descriptors: our own connections
		heapSlack = 12 << 20 // bytes: pools and tables that stay warm
	)
	return f.Goroutines > before.Goroutines+slack || f.Descriptors > before.Descriptors+slack || f.Heap > before.Heap+heapSlack
}

// RequireBaseline waits until the peer's footprint no longer exceeds before.
func (p *Peer) RequireBaseline(tb testing.TB, before Footprint) {
	tb.Helper()
	var now Footprint
	defer func() {
		if tb.Failed() {
			tb.Logf("footprint = %+v; before %+v", now, before)
		}
	}()
	waittest.Within(tb, 30*time.Second, "goroutines, descriptors and memory back at the baseline", func() bool {
		now = p.Footprint(tb)
		return !now.Exceeds(before)
	})
}
