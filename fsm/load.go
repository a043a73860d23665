package fsm

import "cmp"

// Usage is what sessions take from an origin, or the most that the origin can give.
type Usage struct {
	Connections float64
	Bandwidth   float64 // bytes a second, in and out
}

// Plus returns the sum of two usages.
func (u Usage) Plus(v Usage) Usage {
	return Usage{u.Connections + v.Connections, u.Bandwidth + v.Bandwidth}
}

// Times returns u multiplied by n, which may be negative.
func (u Usage) Times(n float64) Usage { return Usage{u.Connections * n, u.Bandwidth * n} }

// Scale makes the usages of a fleet comparable. The zero value counts each stream as one connection.
type Scale struct {
	// Typical is the number of connections that a stream counts for until its audience is known.
	Typical float64
	// Bitrate is the mean bandwidth of a connection, in bytes a second.
	Bitrate float64
	// CPUCost is the CPU that one unit of [Scale.Demand] takes on the fleet's origins, in percent.
	CPUCost float64
	// Peers is the number of peers, which all check the origins.
	Peers int
}

// minBitrate is 1 Mbit/s. Thinner connections cost an origin more by their number than by their bytes.
const minBitrate = 125_000

// Demand returns a usage as a number of average connections: the real number, or the number that
// would have its bandwidth, whichever is more.
func (s Scale) Demand(u Usage) float64 {
	bitrate := float64(minBitrate)
	if s.Bitrate > bitrate {
		bitrate = s.Bitrate
	}
	if u.Bandwidth > u.Connections*bitrate { // unlike max, this usually needs no division
		return u.Bandwidth / bitrate
	}
	return u.Connections
}

// Load is what the leader knows of an origin beyond the state. It is not replicated. With the zero
// value, only the number of streams counts.
type Load struct {
	Pending  int   // streams assigned to it but not yet applied
	Idle     int   // placed streams without a publisher
	Seats    int   // players that the peers may have there; counted only under a stated limit
	Measured int   // placed or pending streams that Usage covers
	Usage    Usage // of these streams, summed over all peers
	// Expected is the number of further connections that its young streams will probably get.
	Expected float64

	// What the origin has reported. Zero means unknown.
	CPUPercent     float64 // 100 is all that its process can use
	HostCPUPercent float64 // of the machine
	Connections    float64 // with those that do not come through a peer
	MaxConnections float64 // the default of its kind; [Policy.Limits] overrides it
	// Shifted is the usage that has been placed on it since that report, less what has moved away.
	Shifted Usage
}

// Limits has the most that origins can carry. Zero means unknown.
type Limits struct {
	Default  Usage
	ByOrigin map[string]Usage // by server id or device id
}

func (l *Limits) of(o *Origin) Usage {
	if len(l.ByOrigin) == 0 {
		return l.Default
	}
	own := cmp.Or(l.ByOrigin[string(o.ID)], l.ByOrigin[o.DeviceID])
	return Usage{cmp.Or(own.Connections, l.Default.Connections), cmp.Or(own.Bandwidth, l.Default.Bandwidth)}
}

// Resource is something that an origin can run out of.
type Resource string

// The resources, as the API names them.
const (
	CPU         Resource = "cpu"
	Connections Resource = "connections"
	Bandwidth   Resource = "bandwidth"
	Streams     Resource = "streams"
)

// Gauge reads the load of one origin.
type Gauge struct {
	Streams int   // placed and pending
	Limit   Usage // zero: unknown

	stated     Usage // the part of Limit that is no guess
	load       Load
	scale      Scale
	unmeasured float64 // streams
}

// Gauge returns the gauge of an origin that has a number of placed streams.
func (p *Policy) Gauge(o *Origin, streams int, load Load, scale Scale) Gauge {
	g := Gauge{load: load, scale: scale}
	g.attach(p, o, streams)
	return g
}

// attach completes a gauge that has its load and scale.
func (g *Gauge) attach(p *Policy, o *Origin, streams int) {
	g.Streams = streams + g.load.Pending
	g.stated = p.Limits.of(o)
	g.Limit = g.stated
	if g.Limit.Connections == 0 {
		g.Limit.Connections = g.load.MaxConnections
	}
	g.unmeasured = float64(max(g.Streams-g.load.Measured, 0))
}

// Shift accounts for streams that would come to the origin, or leave it if both arguments are negative.
func (g *Gauge) Shift(streams int, usage Usage) {
	g.Streams += streams
	g.load.Usage = g.load.Usage.Plus(usage)
	g.load.Shifted = g.load.Shifted.Plus(usage)
}

// Demand is the [Scale.Demand] of the origin's streams now.
func (g *Gauge) Demand() float64 {
	return g.scale.Demand(g.load.Usage.Plus(Usage{Connections: g.unmeasured}))
}

// expected is Demand, with a typical audience for the streams that are too young to have their own.
// Without that, all streams that start together would go to the same origin.
func (g *Gauge) expected() float64 {
	each := max(g.scale.Typical, 1)
	coming := g.unmeasured*each + g.load.Expected
	return g.scale.Demand(g.load.Usage.Plus(Usage{coming, coming * g.scale.Bitrate}))
}

// Used returns how much of a resource the origin uses, and its limit, which is 0 if unknown.
func (g *Gauge) Used(r Resource) (used, limit float64) {
	switch r {
	case CPU:
		return g.cpu()
	case Connections:
		return g.connections(), g.Limit.Connections
	case Bandwidth:
		return g.load.Usage.Bandwidth, g.Limit.Bandwidth
	default:
		return 0, 0
	}
}

func (g *Gauge) connections() float64 {
	return max(g.load.Usage.Connections+g.unmeasured, g.load.Connections+g.load.Shifted.Connections)
}

// cpu corrects the last report by the demand that has come or gone since. So a burst of streams does not
// all go to the origin that was idle at its last heartbeat. A small change costs what the origin's other
// streams cost, and a large one what they cost in the fleet.
func (g *Gauge) cpu() (percent, limit float64) {
	const idleDemand = 10 // an origin without streams uses about as much CPU as this many connections
	if g.load.CPUPercent <= 0 {
		return 0, 0
	}
	percent = min(g.load.CPUPercent, 100)
	if g.load.Shifted == (Usage{}) {
		return percent, 100
	}
	usage := g.load.Usage.Plus(Usage{Connections: g.unmeasured})
	reported := g.scale.Demand(usage.Plus(g.load.Shifted.Times(-1)))
	change := g.scale.Demand(usage) - reported
	growth := max(change, 0)
	cost := (percent + growth*g.scale.CPUCost) / (reported + idleDemand + growth)
	return percent + change*cost, 100
}

// Fullness returns the origin's tightest resource, and the share of it that is in use. That may exceed 1.
// The resource is empty if no limit is known.
func (g *Gauge) Fullness() (share float64, tightest Resource) {
	consider := func(r Resource, used, limit float64) {
		if limit > 0 && used >= share*limit {
			share = used / limit
			tightest = r
		}
	}
	percent, limit := g.cpu()
	consider(CPU, percent, limit)
	consider(Connections, g.connections(), g.Limit.Connections)
	consider(Bandwidth, g.load.Usage.Bandwidth, g.Limit.Bandwidth)
	return share, tightest
}

// Marks of [Gauge.Fullness].
const (
	// NearlyFull is where an origin gets a stream only if all others are as full. SRS starts to drop
	// work at this share of its core; see circuit_breaker in its full.conf.
	NearlyFull = 0.9
	// HalfFull is where fullness starts to count before weights.
	HalfFull = 0.5
)

// IsBusy reports whether an origin is at least half full, and clearly fuller than the mean of its rivals.
func IsBusy(fullness, mean float64) bool { return fullness >= HalfFull && fullness > 1.1*mean }
