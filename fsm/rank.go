package fsm

import "time"

// IsFar reports whether a round trip leaves the site that has the nearest one. The margin covers the
// zones of a region, and the jitter of long paths. A round trip of 0 is unknown, which is not far: the
// first origin to be measured would otherwise get all streams.
func IsFar(roundTrip, nearest time.Duration) bool {
	const margin = 10 * time.Millisecond
	if nearest == 0 {
		return false
	}
	return roundTrip > nearest+nearest/2+margin
}

// Nearer returns the shorter of two round trips, of which each may be 0 for unknown.
func Nearer(a, b time.Duration) time.Duration {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// Drawback is a set of reasons why an eligible origin comes after others, whatever its score. Origins
// are ranked by its value, so a later reason outweighs all earlier ones.
type Drawback uint8

// The reasons of a [Drawback].
const (
	Busy Drawback = 1 << iota // see [IsBusy]
	Far                       // see [IsFar]
	Full                      // see [NearlyFull]
)

// rating is how an eligible origin compares for one stream.
type rating struct {
	score     float64
	fullness  float64
	tightest  Resource
	roundTrip time.Duration
	drawback  Drawback
	tieBreak  uint64 // a rendezvous hash, so that equal origins share the names
}

func (r *rating) beats(other *rating) bool {
	if r.drawback != other.drawback {
		return r.drawback < other.drawback
	}
	if r.score != other.score {
		return r.score < other.score
	}
	return r.tieBreak > other.tieBreak
}

// rivals sums up the eligible origins, because near and busy are relative to them.
type rivals struct {
	weight, weightedFullness float64
	fullest                  float64
	// The shortest round trips to an origin that has room, and to any.
	nearestWithRoom, nearest time.Duration
	farthest                 time.Duration
}

func (all *rivals) add(o *Origin, r *rating) {
	all.weight += float64(o.Weight)
	all.weightedFullness += r.fullness * float64(o.Weight)
	if r.fullness > all.fullest {
		all.fullest = r.fullness
	}
	all.nearest = Nearer(all.nearest, r.roundTrip)
	if r.fullness < NearlyFull {
		all.nearestWithRoom = Nearer(all.nearestWithRoom, r.roundTrip)
	}
	all.farthest = max(all.farthest, r.roundTrip)
}

// mayHaveDrawbacks is false in the usual case of one site with room, in which the scores alone decide.
func (all *rivals) mayHaveDrawbacks() bool {
	return all.fullest >= HalfFull || IsFar(all.farthest, all.nearest)
}

func (all *rivals) drawbackOf(r *rating) (d Drawback) {
	nearest := all.nearestWithRoom
	if r.fullness >= NearlyFull {
		d |= Full
		nearest = all.nearest
	}
	if IsFar(r.roundTrip, nearest) {
		d |= Far
	}
	if IsBusy(r.fullness, all.weightedFullness/all.weight) {
		d |= Busy
	}
	return d
}

// measure sets g to the load of an origin.
func (p *Policy) measure(o *originEntry, q *Query, g *Gauge) {
	g.load = Load{}
	if q.Load != nil {
		g.load = q.Load(o.ID)
	}

	g.attach(p, &o.Origin, o.placed.records.Len())
}

// rate scores an origin by its demand per weight, including the new stream. Streams count as soon as
// they are placed, so a burst spreads without waiting for a report. The origin's tightest resource or
// its host's CPU scales the demand by up to 2. It runs for each origin and stream, so it reuses g and r.
func (p *Policy) rate(o *originEntry, q *Query, g *Gauge, r *rating) {
	r.roundTrip = q.RoundTrips[o.ID]
	r.fullness, r.tightest = g.Fullness()
	strain := min(max(r.fullness, g.load.HostCPUPercent/100), 1)
	r.score = (g.expected() + q.demand) * (1 + strain) / (float64(o.Weight) * p.ramp(&o.Origin, q))
}

// ramp is the share of its weight that an origin has reached since it came up. It does not apply to
// streams that have to leave their origin: holding one origin back would pile them up on the others.
func (p *Policy) ramp(o *Origin, q *Query) float64 {
	const start = 0.1
	if p.SlowStart <= 0 || q.displaced {
		return 1
	}
	age := q.Now.Sub(o.UpSince)
	if age >= p.SlowStart {
		return 1
	}
	return max(start, float64(age)/float64(p.SlowStart))
}
