package load

import (
	"maps"
	"math"
	"slices"

	"srsx/fsm"
	"srsx/lb"
)

// maxPools bounds the pools of a [lb.Capacity], because every peer exports them as metrics.
const maxPools = 100

// Origin is an origin with the gauge of its load.
type Origin struct {
	lb.Origin
	fsm.Gauge
}

// Capacity sums up the origins by pool. The pool of all origins comes first, then those that the rules
// name, then the other labels.
func Capacity(origins []Origin, rules []fsm.Rule) lb.Capacity {
	members := make(map[string][]*Origin)
	c := lb.Capacity{Origins: make([]lb.OriginLoad, len(origins))}
	for i := range origins {
		o := &origins[i]
		c.Origins[i] = describe(o)
		members[lb.AllOrigins] = append(members[lb.AllOrigins], o)
		for _, label := range o.Labels {
			if label != lb.AllOrigins {
				members[label] = append(members[label], o)
			}
		}
	}
	names := []string{lb.AllOrigins}
	for _, r := range rules {
		names = append(names, r.Pool, r.Backup)
	}
	listed := map[string]bool{"": true}
	for _, name := range append(names, slices.Sorted(maps.Keys(members))...) {
		if !listed[name] && len(c.Pools) < maxPools {
			listed[name] = true
			c.Pools = append(c.Pools, sumUp(name, members[name]))
		}
	}
	return c
}

func describe(o *Origin) lb.OriginLoad {
	described := lb.OriginLoad{ID: o.ID, Name: o.Name(), State: o.State.String(), Streams: o.Streams}
	if o.State == lb.Down {
		return described
	}
	fullness, tightest := o.Fullness()
	if streams, limit := used(o, fsm.Streams); limit > 0 && streams/limit >= fullness {
		fullness = streams / limit
		tightest = fsm.Streams
	}
	described.Fullness = round(fullness)
	hasAllStreams := o.MaxStreams > 0 && o.Streams >= int(o.MaxStreams)
	described.Full = o.TakesStreams() && (o.Room() <= 0 || hasAllStreams)
	described.Tightest = string(tightest)
	cpu, _ := o.Used(fsm.CPU)
	described.CPUPercent = round(cpu)
	connections, maxConnections := o.Used(fsm.Connections)
	described.Connections = int64(math.Round(connections))
	described.MaxConnections = int64(maxConnections)
	bandwidth, maxBandwidth := o.Used(fsm.Bandwidth)
	described.Bandwidth = int64(max(bandwidth, 0))
	described.MaxBandwidth = int64(maxBandwidth)
	return described
}

func used(o *Origin, r fsm.Resource) (amount, limit float64) {
	if r == fsm.Streams {
		return float64(o.Streams), float64(o.MaxStreams)
	}
	return o.Used(r)
}

func sumUp(name string, members []*Origin) lb.Pool {
	pool := lb.Pool{Name: name}
	members = slices.DeleteFunc(members, func(o *Origin) bool { return o.State == lb.Down })
	for _, o := range members {
		pool.Streams += o.Streams
		if o.TakesStreams() {
			pool.Origins++
		}
	}
	if pool.Origins == 0 {
		return lb.Pool{Name: name, Streams: pool.Streams, Fullness: 1, Tightest: "origins", FullnessAfterLoss: 1}
	}
	for _, r := range []fsm.Resource{fsm.CPU, fsm.Connections, fsm.Bandwidth, fsm.Streams} {
		amount, capacity, largest := total(members, r)
		if capacity == 0 {
			continue
		}
		if amount/capacity >= pool.Fullness {
			pool.Fullness = amount / capacity
			pool.Tightest = string(r)
		}
		if pool.Origins > 1 {
			pool.FullnessAfterLoss = max(pool.FullnessAfterLoss, amount/(capacity-largest))
		}
	}
	if pool.Origins == 1 {
		pool.FullnessAfterLoss = max(pool.Fullness, 1)
	}
	pool.CanLoseOrigin = pool.Origins > 1 && pool.FullnessAfterLoss <= 1
	pool.Fullness = round(pool.Fullness)
	pool.FullnessAfterLoss = round(pool.FullnessAfterLoss)
	return pool
}

// total returns how much of a resource a pool uses, how much it has, and how much of that its largest origin has.
// An origin whose limit is unknown counts as an average one. The capacity is 0 if none is known, and if an
// origin has no max_streams, since that means no cap.
func total(members []*Origin, r fsm.Resource) (amount, capacity, largest float64) {
	var takers, known float64
	for _, o := range members {
		own, limit := used(o, r)
		amount += max(own, 0)
		if !o.TakesStreams() {
			continue
		}
		takers++
		if limit > 0 {
			known++
			capacity += limit
			largest = max(largest, limit)
		}
	}
	uncapped := r == fsm.Streams && known < takers
	if known == 0 || uncapped {
		return 0, 0, 0
	}
	if r == fsm.CPU { // the peers count the other resources, but only an origin knows its CPU
		amount *= takers / known
	}
	return amount, capacity * takers / known, largest
}

func round(x float64) float64 { return math.Round(x*1000) / 1000 }
