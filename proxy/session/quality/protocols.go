package quality

import (
	"slices"

	"srsx/proxy/session/sessions"
)

const (
	// starvedAfter is the ticks without a byte after which a protocol delivers nothing. A new viewer of a
	// stream without sound may wait 10 s for a key frame.
	starvedAfter = 15
	// minCrowd is how many viewers of one protocol must be behind to show a fault of that protocol.
	minCrowd = 3
)

// delivery is what the viewers of one protocol get of a stream at this peer. An origin can fail one protocol
// alone, and a large audience of another would hide that.
type delivery struct {
	protocol string

	// Of the current tick.
	viewers, behind int32
	bytes           int64

	bytesBefore int64
	idle        uint16 // ticks in a row without a byte
}

type deliveries []delivery

// count adds a viewer to the current tick.
func (all *deliveries) count(e *sessions.Entry) {
	i := slices.IndexFunc(*all, func(d delivery) bool { return d.protocol == e.Request.Kind })
	if i < 0 {
		i = len(*all)
		*all = append(*all, delivery{protocol: e.Request.Kind})
	}

	d := &(*all)[i]
	d.viewers++
	d.bytes += e.Bytes()
	if e.Meter().Trend.IsBehind {
		d.behind++
	}
}

// judge ends a tick. Its finding counts only if the stream's source is steady.
func (all *deliveries) judge(peer string) (f Finding) {
	*all = slices.DeleteFunc(*all, func(d delivery) bool { return d.viewers == 0 })

	for i, d := range *all {
		d.idle = saturate(int(d.idle) + 1)
		if d.bytes != d.bytesBefore || d.mayRest() {
			d.idle = 0
		}

		switch {
		case d.idle >= starvedAfter:
			f = findingf(OriginSlow, "The encoder sends steadily, but the viewers by %s at %s have got nothing for %d s. Check that the origin serves the stream by that protocol.",
				d.protocol, peer, d.idle)
		case d.behind >= minCrowd && 2*d.behind > d.viewers:
			f = findingf(ViewersSlow, "%d of %d viewers by %s do not keep up, at %s. Look at what they share, such as that protocol's port and latency.",
				d.behind, d.viewers, d.protocol, peer)
		}

		(*all)[i] = delivery{protocol: d.protocol, bytesBefore: d.bytes, idle: d.idle}
	}

	return f
}

// mayRest reports whether the viewers themselves may be why they get nothing: their queues are full, their
// HLS sessions outlast them, or the only RTMP player has paused.
func (d *delivery) mayRest() bool {
	mayHavePaused := d.protocol == "rtmp" && d.viewers == 1 && d.bytes > 0

	return d.behind > 0 || d.protocol == "hls" || mayHavePaused
}
