package routing

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"srsx/lb"
)

// StreamTraffic is what the open sessions of one stream carry at this peer.
type StreamTraffic struct {
	Stream   lb.Stream
	Sessions int
	In, Out  int64 // bytes a second, from publishers and to players
}

// trafficInterval is the shortest time over which a rate is measured. Who asks
// more often gets the former answer.
const trafficInterval = time.Second

// meter measures what sessions carry between two questions, and costs nothing
// while nobody asks.
type meter struct {
	mu      sync.Mutex // guards what follows
	at      time.Time
	seen    map[uint64]byteCount // by session
	streams []StreamTraffic
}

// read returns the traffic of sessions, the busiest stream first.
func (m *meter) read(sessions []*session, now time.Time) []StreamTraffic {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.streams != nil && now.Sub(m.at) < trafficInterval {
		return m.streams
	}
	seen := make(map[uint64]byteCount, len(sessions))
	streams := make(map[lb.Stream]*StreamTraffic)
	for _, s := range sessions {
		before, since := m.seen[s.id], m.at
		if s.started.After(since) {
			since = s.started
		}
		count := byteCount{in: s.in.Load(), out: s.out.Load()}
		seen[s.id] = count
		of := streams[s.request.Stream]
		if of == nil {
			of = &StreamTraffic{Stream: s.request.Stream}
			streams[s.request.Stream] = of
		}
		of.Sessions++
		seconds := max(now.Sub(since), trafficInterval).Seconds()
		of.In += int64(float64(count.in-before.in) / seconds)
		of.Out += int64(float64(count.out-before.out) / seconds)
	}
	m.at, m.seen, m.streams = now, seen, make([]StreamTraffic, 0, len(streams))
	for _, of := range streams {
		m.streams = append(m.streams, *of)
	}
	slices.SortFunc(m.streams, func(a, b StreamTraffic) int {
		return cmp.Or(cmp.Compare(b.In+b.Out, a.In+a.Out), a.Stream.Compare(b.Stream))
	})
	return m.streams
}

// Traffic returns what each stream carries here, the busiest first: the mean since
// the last question, or since its sessions began. The result is shared: do not
// change it.
func (r *Router) Traffic() []StreamTraffic { return r.meter.read(r.sessions.all(), time.Now()) }
