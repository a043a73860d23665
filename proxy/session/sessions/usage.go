package sessions

import (
	"maps"
	"slices"
	"time"

	"srsx/lb"
)

// UsageMeter measures what a table's sessions take from the origins. It is not safe for concurrent use.
type UsageMeter struct {
	table *Table
	at    time.Time
	bytes map[uint64]int64 // by session, at that time
	rates map[lb.Stream]bitrates
}

// bitrates are moving averages in bytes a second, because key frames and HLS segments come in bursts.
type bitrates struct{ publisher, player float64 }

// NewUsageMeter returns a meter of a table.
func NewUsageMeter(t *Table) *UsageMeter { return &UsageMeter{table: t} }

// Read returns the usage of each stream, ordered by stream. The viewers of an edge count only as their pull,
// and a pull through another peer counts at that peer.
func (m *UsageMeter) Read() []lb.StreamUsage {
	now := time.Now()
	isEarly := now.Sub(m.at) < time.Second // too short for a rate, so the last ones stay
	bytes := make(map[uint64]int64, len(m.bytes))
	streams := make(map[lb.Stream]lb.StreamUsage, len(m.rates))
	for _, e := range m.table.All() {
		r := &e.Request
		if r.Shared || (r.Indirect && r.Movable) {
			continue
		}
		bytes[e.ID] = e.Bytes()
		before, seen := m.bytes[e.ID]
		since := e.Started
		if seen {
			since = m.at
		}
		rate := int64(float64(bytes[e.ID]-before) / max(now.Sub(since), time.Second).Seconds())
		u := streams[r.Stream]
		u.Stream = r.Stream
		u.Fixed = u.Fixed || !r.Movable
		u.NeedsKind = u.NeedsKind || r.Protocol != lb.RTMP
		switch {
		case r.Publish:
			u.Published = true
			u.Source = r.Protocol
			u.Received += rate
		case !r.Indirect:
			u.Players++
			u.Plays = u.Plays.With(r.Protocol)
			u.BoundToKind = u.BoundToKind || e.IsBoundToKind()
			u.PlaysHLS = u.PlaysHLS || e.PlaysHLS()
			u.Sent += rate
			if r.NeedsSeat() {
				u.Seats++
			}
		}
		streams[r.Stream] = u
	}

	if !isEarly {
		m.at = now
		m.bytes = bytes
	}
	list := slices.SortedFunc(maps.Values(streams), func(a, b lb.StreamUsage) int { return a.Stream.Compare(b.Stream) })
	m.smooth(list, isEarly)
	return list
}

// IsBoundToKind reports whether an origin of another product would probably cut the session. Only RTMP
// and HLS go on at all of them.
func (e *Entry) IsBoundToKind() bool {
	return !e.Request.Publish && e.Request.Protocol != lb.RTMP && !e.PlaysHLS()
}

// smooth averages the rate of one player and not the sum, so that a change of the audience shows at once.
func (m *UsageMeter) smooth(list []lb.StreamUsage, isEarly bool) { //nolint:revive // the flag is a fact about the reading
	average := func(before, now float64) float64 {
		const gain = 0.3
		if before == 0 {
			return now
		}
		if isEarly {
			return before
		}
		return before + gain*(now-before)
	}
	rates := make(map[lb.Stream]bitrates, len(m.rates))
	for i := range list {
		u := &list[i]
		var next bitrates
		if u.Published {
			next.publisher = average(m.rates[u.Stream].publisher, float64(u.Received))
		}
		if u.Players > 0 {
			next.player = average(m.rates[u.Stream].player, float64(u.Sent)/float64(u.Players))
		}
		if next != (bitrates{}) { // players may wait for many streams that have not begun
			rates[u.Stream] = next
		}
		u.Received = int64(next.publisher)
		u.Sent = int64(next.player * float64(u.Players))
	}
	m.rates = rates
}
