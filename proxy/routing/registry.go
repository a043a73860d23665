package routing

import (
	"cmp"
	"iter"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/proxy"
)

// SessionInfo is an open session as lists show it.
type SessionInfo struct {
	ID       uint64 // unique in the cluster
	Stream   lb.Stream
	Origin   lb.OriginID
	Kind     string
	Publish  bool
	Client   netip.AddrPort
	Started  time.Time
	BytesIn  int64
	BytesOut int64
}

// traffic is what a label pair of the byte counters stands for.
type traffic struct {
	kind      string
	direction string
}

// registry holds the open sessions.
type registry struct {
	// mu guards what follows.
	mu       sync.Mutex
	closed   bool
	lastID   uint64
	byID     map[uint64]*session
	byStream map[lb.Stream]*session // the latest, which knows the one before
	// past holds the bytes of ended sessions, so that Count needs to touch
	// nothing that sessions share.
	past    map[traffic]*byteCount
	changed chan struct{} // closed and replaced when a session leaves
}

type byteCount struct{ in, out, sessions int64 }

// Each process counts its sessions from an id of its own: who ends a session names it by
// its id alone, and shall not hit one of another peer, or of the same after a restart.
// The ids have 16 digits, more than those of SRS, and are exact in JavaScript.
const minID, maxID = 1e15, 9e15

func newRegistry() *registry {
	return &registry{
		lastID:   minID + rand.Uint64N(maxID-minID), //nolint:gosec // no secret
		byID:     make(map[uint64]*session),
		byStream: make(map[lb.Stream]*session),
		past:     make(map[traffic]*byteCount),
		changed:  make(chan struct{}),
	}
}

func (g *registry) isClosed() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.closed
}

func (g *registry) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = true
}

// newID returns the id of a session that may be added later.
func (g *registry) newID() uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.lastID++
	return g.lastID
}

func (g *registry) add(s *session) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return proxy.ErrShutdown
	}
	g.byID[s.id] = s
	if s.before = g.byStream[s.request.Stream]; s.before != nil {
		s.before.after = s
	}
	g.byStream[s.request.Stream] = s
	return nil
}

// of yields the sessions of a stream. The lock is held.
func (g *registry) of(stream lb.Stream) iter.Seq[*session] {
	return func(yield func(*session) bool) {
		for s := g.byStream[stream]; s != nil && yield(s); s = s.before {
		}
	}
}

func (g *registry) remove(s *session) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if _, ok := g.byID[s.id]; !ok {
		return
	}
	delete(g.byID, s.id)
	if s.before != nil {
		s.before.after = s.after
	}
	switch {
	case s.after != nil:
		s.after.before = s.before
	case s.before != nil:
		g.byStream[s.request.Stream] = s.before
	default:
		delete(g.byStream, s.request.Stream)
	}
	s.before, s.after = nil, nil
	key := traffic{s.request.Kind, s.request.Direction()}
	if g.past[key] == nil {
		g.past[key] = &byteCount{}
	}
	g.past[key].in += s.in.Load()
	g.past[key].out += s.out.Load()
	close(g.changed)
	g.changed = make(chan struct{})
}

func (g *registry) left() (int, <-chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.byID), g.changed
}

func (g *registry) all() []*session {
	g.mu.Lock()
	defer g.mu.Unlock()
	sessions := make([]*session, 0, len(g.byID))
	for _, s := range g.byID {
		sessions = append(sessions, s)
	}
	return sessions
}

func (g *registry) list() []SessionInfo {
	sessions := g.all()
	infos := make([]SessionInfo, 0, len(sessions))
	for _, s := range sessions {
		infos = append(infos, s.info())
	}
	slices.SortFunc(infos, func(a, b SessionInfo) int {
		return cmp.Or(a.Started.Compare(b.Started), cmp.Compare(a.ID, b.ID))
	})
	return infos
}

func (g *registry) counts() (total int, byOrigin map[lb.OriginID]int) {
	byOrigin = make(map[lb.OriginID]int)
	sessions := g.all()
	for _, s := range sessions {
		byOrigin[s.Origin().ID]++
	}
	return len(sessions), byOrigin
}

func (g *registry) ofStream(stream lb.Stream) (count int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for range g.of(stream) {
		count++
	}
	return count
}

func (g *registry) endStream(stream lb.Stream, concerns func(lb.Lease) bool, reason error) {
	g.mu.Lock()
	var sessions []*session
	for s := range g.of(stream) {
		if !s.request.Shared { // the session that fetches the stream tells them
			sessions = append(sessions, s)
		}
	}
	g.mu.Unlock()
	for _, s := range sessions {
		if concerns(s.current()) {
			s.cancel(reason)
		}
	}
}

// endOrigins ends the sessions that were on origins when those were drained or removed,
// but for those that are spared.
func (g *registry) endOrigins(ended map[lb.OriginID]lb.Event, spared func(lb.Lease) bool) {
	for _, s := range g.all() {
		lease := s.current()
		event, ok := ended[lease.Origin.ID]
		switch {
		case !ok || lease.Placement.Generation > event.Generation || spared(lease):
		case event.Kind == lb.OriginDrained:
			s.cancel(proxy.ErrDrained)
		default:
			s.cancel(proxy.ErrRemoved)
		}
	}
}

func (g *registry) endAll(reason error) {
	for _, s := range g.all() {
		s.cancel(reason)
	}
}

func (g *registry) end(id uint64, reason error) bool {
	g.mu.Lock()
	s, ok := g.byID[id]
	g.mu.Unlock()
	if ok {
		s.cancel(reason)
	}
	return ok
}

// totals returns the bytes of all sessions ever and the number of those open.
func (g *registry) totals() map[traffic]byteCount {
	g.mu.Lock()
	defer g.mu.Unlock()
	totals := make(map[traffic]byteCount, len(g.past))
	for key, count := range g.past {
		totals[key] = *count
	}
	for _, s := range g.byID {
		key := traffic{s.request.Kind, s.request.Direction()}
		count := totals[key]
		count.in += s.in.Load()
		count.out += s.out.Load()
		count.sessions++
		totals[key] = count
	}
	return totals
}

// collector reads what sessions count by themselves, once a scrape.
type collector struct {
	sessions *registry
	ejected  *ejections

	open, bytes, ejectedOrigins *prometheus.Desc
}

func newCollector(sessions *registry, ejected *ejections) *collector {
	return &collector{
		sessions: sessions,
		ejected:  ejected,
		open: prometheus.NewDesc("srsx_sessions", "Media sessions open.",
			[]string{"kind", "direction"}, nil),
		bytes: prometheus.NewDesc("srsx_media_bytes_total", "Media bytes, in from publishers and out to players.",
			[]string{"kind", "direction"}, nil),
		ejectedOrigins: prometheus.NewDesc("srsx_ejected_origins", "Origins that get no new stream from this peer.",
			nil, nil),
	}
}

// Describe implements prometheus.Collector.
func (c *collector) Describe(descs chan<- *prometheus.Desc) {
	descs <- c.open
	descs <- c.bytes
	descs <- c.ejectedOrigins
}

// Collect implements prometheus.Collector.
func (c *collector) Collect(metrics chan<- prometheus.Metric) {
	in, out := make(map[string]int64), make(map[string]int64)
	for key, count := range c.sessions.totals() {
		metrics <- prometheus.MustNewConstMetric(c.open, prometheus.GaugeValue, float64(count.sessions), key.kind, key.direction)
		in[key.kind] += count.in
		out[key.kind] += count.out
	}
	for kind := range in {
		metrics <- prometheus.MustNewConstMetric(c.bytes, prometheus.CounterValue, float64(in[kind]), kind, "in")
		metrics <- prometheus.MustNewConstMetric(c.bytes, prometheus.CounterValue, float64(out[kind]), kind, "out")
	}
	metrics <- prometheus.MustNewConstMetric(c.ejectedOrigins, prometheus.GaugeValue, float64(len(c.ejected.all())))
}
