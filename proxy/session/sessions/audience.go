package sessions

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// rateMemory is the time constant of a stream's average rate. It spans key frames and HLS segments.
const rateMemory = 10 * time.Second

// AudienceMeter measures what an edge's viewers take. The zero value is ready, and safe for concurrent use.
type AudienceMeter struct {
	mu       sync.Mutex // guards the fields below
	at       time.Time
	sent     map[uint64]int64 // bytes at that time, by session
	byStream map[lb.Stream]audience
}

// audience has a stream's players, and fading sums of what they got and for how long.
type audience struct {
	players        int
	bytes, seconds float64
}

// Read returns the usage of some sessions without its limits, and their streams, the largest audience first.
//
// The bandwidth is the players times the average rate of one, so that a change of the audience shows at once.
// assumedRate, in bytes a second, stands in during a stream's first second.
func (m *AudienceMeter) Read(all []*Entry, now time.Time, assumedRate int64) (usage lb.EdgeUsage, pulls []lb.EdgePull) {
	m.mu.Lock()
	defer m.mu.Unlock()

	m.advance(all, now)

	usage.Sessions = slotsOf(all)
	for _, e := range all {
		if e.Request.Publish && e.Request.Kind != proxy.KindChannel {
			usage.Publishers++
		}
	}

	for stream, a := range m.byStream {
		pull := lb.EdgePull{Stream: stream.Short(), Viewers: a.players}
		rate := assumedRate
		if a.seconds >= 1 {
			rate = int64(a.bytes / a.seconds)
			pull.Rate = rate
		}

		usage.Viewers += a.players
		usage.Bandwidth += rate * int64(a.players)
		pulls = append(pulls, pull)
	}

	slices.SortFunc(pulls, func(a, b lb.EdgePull) int { return cmp.Or(b.Viewers-a.Viewers, cmp.Compare(a.Stream, b.Stream)) })

	return usage, pulls
}

func (m *AudienceMeter) advance(all []*Entry, now time.Time) {
	elapsed := max(now.Sub(m.at).Seconds(), 0)
	fading := math.Exp(-elapsed / rateMemory.Seconds())
	sent := make(map[uint64]int64, len(m.sent))
	byStream := make(map[lb.Stream]audience, len(m.byStream))

	for _, e := range all {
		if e.Request.Publish || e.Request.Kind == proxy.KindChannel {
			continue
		}

		a, isCounted := byStream[e.Request.Stream]
		if !isCounted {
			before := m.byStream[e.Request.Stream]
			a = audience{bytes: before.bytes * fading, seconds: before.seconds * fading}
		}

		if !e.IsPull() {
			a.players++
			sent[e.ID] = e.out.Load()

			// The first bytes are left out, because they come from the cache at once.
			if before := m.sent[e.ID]; before > 0 {
				a.bytes += float64(sent[e.ID] - before)
				a.seconds += elapsed
			} else if age := now.Sub(e.Started); age > rateMemory { // no reading since its start, or no media
				a.bytes += float64(sent[e.ID]) / age.Seconds()
				a.seconds++
			}
		}

		byStream[e.Request.Stream] = a
	}

	m.at = now
	m.sent = sent
	m.byStream = byStream
}

// PublishedRates returns the mean bytes a second of each encoder, by the short name of its stream.
func (t *Table) PublishedRates() map[string]int64 {
	rates := make(map[string]int64)
	for _, e := range t.All() {
		if e.Request.Publish && time.Since(e.Started) > 2*time.Second {
			rates[e.Request.Stream.Short()] = int64(float64(e.in.Load()) / time.Since(e.Started).Seconds())
		}
	}

	return rates
}

// slotsOf counts sessions as their limit does.
func slotsOf(all []*Entry) (slots int) {
	shared := make(map[*proxy.Slot]bool)
	for _, e := range all {
		if e.Request.Slot == nil {
			slots++
		} else {
			shared[e.Request.Slot] = true
		}
	}

	return slots + len(shared)
}
