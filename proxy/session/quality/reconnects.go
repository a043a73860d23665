package quality

import (
	"maps"
	"time"

	"srsx/lb"
)

const (
	// reconnectGap is the longest absence of an encoder that counts as a reconnect. A connection that lasts
	// as long ends the series.
	reconnectGap = time.Minute
	// manyReconnects in one series are trouble. A single one may be a change of the encoder's settings.
	manyReconnects = 2
)

// reconnects follows the streams whose encoder has left lately, because each connection by itself may look
// healthy. It holds up to maxEnded streams.
type reconnects map[lb.Stream]reconnectSeries

type reconnectSeries struct {
	count       int
	origin      lb.OriginID // of the last connection
	first, last time.Time   // at which the encoder left or returned
}

// left notes the end of a source, which may be nil.
func (r reconnects) left(s *source, now time.Time) {
	if s == nil || s.isPull {
		return
	}

	series, known := r[s.entry.Request.Stream]
	if !known && len(r) >= maxEnded {
		return
	}

	if !known {
		series.first = now
	}

	series.origin = s.entry.Origin().ID
	series.last = now
	r[s.entry.Request.Stream] = series
}

// returned notes a new source. An encoder that cannot move reconnects with each change of origins, which is
// not its fault.
func (r reconnects) returned(s *source, now time.Time) {
	series, known := r[s.entry.Request.Stream]
	if !known || s.isPull || series.origin != s.entry.Origin().ID {
		return
	}

	series.count++
	series.last = now
	r[s.entry.Request.Stream] = series
}

func (r reconnects) expire(now time.Time) {
	maps.DeleteFunc(r, func(_ lb.Stream, series reconnectSeries) bool { return now.Sub(series.last) > reconnectGap })
}

func (r reconnects) judge(name lb.Stream, now time.Time) Finding {
	series := r[name]
	if series.count < manyReconnects {
		return Finding{}
	}

	return findingf(CannotTell, "The encoder has reconnected %d times in %.0f s. Look at its log and its network, and at the reasons of \"session ended\" in the peer's log.",
		series.count, now.Sub(series.first).Seconds())
}
