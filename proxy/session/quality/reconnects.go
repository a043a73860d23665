package quality

import (
	"maps"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
)

// manyReconnects in one series are trouble. A single one may be a change of the encoder's settings.
const manyReconnects = 2

// reconnects follows the streams whose encoder has left lately, because each connection by itself may look
// healthy. It holds up to maxEnded streams.
type reconnects map[lb.Stream]reconnectSeries

type reconnectSeries struct {
	count       int
	first, last time.Time // at which the encoder left
}

// noteEnd counts the end of a source, which may be nil. The other peers hear of a short connection, since
// a load balancer may send the next one to any of them.
func (m *Monitor) noteEnd(s *source, now time.Time) {
	if s == nil || s.isPull || s.rate == 0 {
		return
	}

	// An encoder that cannot move reconnects with each change of origins, which is not its fault.
	name := s.entry.Request.Stream
	if p, placed := m.config.Placement(name); placed && p.StateOn(s.entry.Origin().ID) == lb.Absent {
		return
	}

	m.reconnects.left(name, now)

	isShort := now.Sub(s.entry.Started) < reconnectGap
	if isShort && m.config.Ask != nil && len(m.news.Streams) < maxAsked {
		m.news.Streams = append(m.news.Streams, name)
		jobs.Signal(m.wake)
	}
}

func (r reconnects) left(name lb.Stream, now time.Time) {
	series, known := r[name]
	if !known && len(r) >= maxEnded {
		return
	}

	if !known {
		series.first = now
	}

	series.count++
	series.last = now
	r[name] = series
}

func (r reconnects) expire(now time.Time) {
	maps.DeleteFunc(r, func(_ lb.Stream, series reconnectSeries) bool { return now.Sub(series.last) > reconnectGap })
}

// judge is for a stream that has a publisher.
func (r reconnects) judge(name lb.Stream, now time.Time) Finding {
	series := r[name]
	if series.count < manyReconnects {
		return Finding{}
	}

	return findingf(CannotTell, "The encoder has reconnected %d times in %.0f s. Look at its log and its network, and at the reasons of \"session ended\" in the peer's log.",
		series.count, now.Sub(series.first).Seconds())
}
