package quality

import (
	"slices"
	"time"

	"srsx/proxy"
	"srsx/proxy/meter"
	"srsx/proxy/session/sessions"
)

const (
	// starvedAfter is the ticks without media after which a protocol delivers nothing. A new viewer of a
	// stream without sound may wait 10 s for a key frame.
	starvedAfter = 15
	// minCrowd is how many viewers of one protocol must be behind to show a fault of that protocol.
	minCrowd = 3
)

// delivery is what the viewers of one protocol get of a stream at this peer. An origin can fail one protocol
// alone, and a large audience of another would hide that.
type delivery struct {
	protocol proxy.Kind

	// Of the current tick.
	viewers, behind int32
	isFed, waits    bool // at least one of them

	idle uint16 // ticks in a row in which viewers waited, and none was fed
}

type deliveries []delivery

// count adds a viewer to the current tick.
func (all *deliveries) count(e *sessions.Entry, now time.Time) {
	i := slices.IndexFunc(*all, func(d delivery) bool { return d.protocol == e.Request.Kind })
	if i < 0 {
		i = len(*all)
		*all = append(*all, delivery{protocol: e.Request.Kind})
	}

	d := &(*all)[i]
	d.viewers++
	if e.Meter().Trend.IsBehind {
		d.behind++
	}

	supply := e.Meter().Trend.Supply
	waitsForStart := awaitsFirstByte(e) && now.Sub(e.Started) >= minPause && !d.protocol.IsPolled() // whose sessions outlast them
	d.isFed = d.isFed || supply == meter.Fed
	d.waits = d.waits || supply == meter.Waiting || waitsForStart
}

func awaitsFirstByte(e *sessions.Entry) bool { return e.Bytes() == 0 && !e.Meter().IsResting() }

// supplyOf compares a viewer's reading with its last one.
func supplyOf(t *meter.Trend, r *viewerReading) meter.Supply {
	hasMore := r.Written != t.Written
	if r.Link.Datagrams { // the bytes include handshakes and keepalives
		hasMore = r.Link.Packets != t.Packets
	}

	switch {
	case r.Link.Stale:
		return meter.Waiting
	case r.Link.Resting:
		return meter.Resting
	case hasMore:
		return meter.Fed
	case r.Link.Backlog > 0, r.Link.Blocked:
		return meter.Resting
	default:
		return meter.Waiting
	}
}

// judge ends a tick. Its finding counts only if the stream's source is steady.
func (all *deliveries) judge(peer string) (f Finding) {
	*all = slices.DeleteFunc(*all, func(d delivery) bool { return d.viewers == 0 })

	for i, d := range *all {
		d.idle = saturate(int(d.idle) + 1)
		if d.isFed || !d.waits {
			d.idle = 0
		}

		switch {
		case d.idle >= starvedAfter && d.protocol.IsPolled():
			f = findingf(OriginSlow, "The encoder sends steadily, but the viewers by hls at %s have waited for segments for over %d s. Check the origin's disk and network, and that the encoder sends key frames.",
				peer, d.idle)
		case d.idle >= starvedAfter:
			f = findingf(OriginSlow, "The encoder sends steadily, but the viewers by %s at %s have got no media for %d s. Check that the origin serves the stream by that protocol.",
				d.protocol, peer, d.idle)
		case d.behind >= minCrowd && 2*d.behind > d.viewers:
			f = findingf(ViewersSlow, "%d of %d viewers by %s do not keep up, at %s. Look at what they share, such as that protocol's port and latency.",
				d.behind, d.viewers, d.protocol, peer)
		}

		(*all)[i] = delivery{protocol: d.protocol, idle: d.idle}
	}

	return f
}
