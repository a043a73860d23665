package lb

import (
	"context"
	"slices"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb/jobs"
)

// RoundTripMeter measures the round trip to host:port.
type RoundTripMeter func(ctx context.Context, endpoint string) (time.Duration, error)

const (
	// A path is measured at once and after secondSample, because the first packet may wait for ARP.
	// Then it is measured rarely: every peer measures every origin.
	secondSample   = 2 * time.Second
	sampleInterval = 5 * time.Minute
	sampleTimeout  = 2 * time.Second
	keptSamples    = 3  // the shortest counts, since queues only add time
	maxSampling    = 32 // concurrent measurements
)

// Distances keeps the round trips from this peer to some endpoints. It is safe for concurrent use.
type Distances struct {
	meter   RoundTripMeter
	changed func()
	slots   chan struct{} // semaphore

	mu    sync.Mutex
	paths map[string]*path // by endpoint; guarded by mu
}

type path struct {
	samples  []time.Duration // the latest last
	due      time.Time
	backoff  jobs.Backoff
	sampling bool
}

// NewDistances returns a table without endpoints. It calls changed when an endpoint has got its first round trip.
func NewDistances(meter RoundTripMeter, changed func()) *Distances {
	return &Distances{meter: meter, changed: changed, slots: make(chan struct{}, maxSampling)}
}

// To returns the round trip to an endpoint, or 0 if it is unknown.
func (d *Distances) To(endpoint string) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if p := d.paths[endpoint]; p != nil && len(p.samples) > 0 {
		return slices.Min(p.samples)
	}
	return 0
}

// Track starts the measurements that are due, as tasks of running, and forgets all other endpoints. Call
// it every few seconds. A single endpoint is not measured, because it leaves nothing to choose.
func (d *Distances) Track(ctx context.Context, running *sync.WaitGroup, endpoints []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	before := d.paths
	d.paths = make(map[string]*path, len(endpoints))
	for _, endpoint := range endpoints {
		d.paths[endpoint] = before[endpoint]
		if before[endpoint] == nil {
			d.paths[endpoint] = &path{backoff: jobs.Backoff{Min: secondSample, Max: sampleInterval}}
		}
	}
	if len(d.paths) < 2 {
		return
	}
	for endpoint, p := range d.paths {
		if !p.sampling && !time.Now().Before(p.due) {
			p.sampling = true
			running.Go(func() { d.sample(ctx, endpoint, p) })
		}
	}
}

func (d *Distances) sample(ctx context.Context, endpoint string, p *path) {
	d.slots <- struct{}{}
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	roundTrip, err := d.meter(ctx, endpoint)
	<-d.slots

	d.mu.Lock()
	p.sampling = false
	isFirst := err == nil && len(p.samples) == 0
	if err == nil {
		p.add(roundTrip)
	} else { // a failure says nothing about the distance, so earlier samples stay
		p.due = time.Now().Add(p.backoff.Next())
	}
	d.mu.Unlock()
	if isFirst {
		d.changed()
	}
}

func (p *path) add(roundTrip time.Duration) {
	p.samples = append(p.samples, max(roundTrip, time.Microsecond)) // 0 would mean unknown
	p.samples = p.samples[max(len(p.samples)-keptSamples, 0):]
	p.backoff.Reset()
	p.due = time.Now().Add(sampleInterval)
	if len(p.samples) == 1 {
		p.due = time.Now().Add(secondSample)
	}
}

// Nearest removes the items that are not in the nearest site, by [fsm.IsFar]. It leaves at least one
// of a list that is not empty, and reuses the list's memory.
func Nearest[T any](items []T, roundTrip func(T) time.Duration) []T {
	if len(items) < 2 {
		return items
	}
	trips := make([]time.Duration, len(items))
	var nearest time.Duration
	for i, item := range items {
		trips[i] = roundTrip(item)
		nearest = fsm.Nearer(nearest, trips[i])
	}
	near := items[:0]
	for i, item := range items {
		if !fsm.IsFar(trips[i], nearest) {
			near = append(near, item)
		}
	}
	return near
}
