package choice_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"srsx/proxy/channel/choice"
)

const step = 100 * time.Millisecond

// desk runs a chooser on a fake clock.
type desk struct {
	choice.Chooser

	now    time.Time
	ranked []*choice.Input
	health []choice.Health
}

func newDesk(health ...choice.Health) *desk {
	d := &desk{now: time.Unix(1, 0), health: health}
	for range health {
		d.ranked = append(d.ranked, &choice.Input{CanStart: true})
	}
	return d
}

// pass returns the rank that is on air after some time, or -1.
func (d *desk) pass(duration time.Duration) int {
	for range duration / step {
		d.now = d.now.Add(step)
		for i, in := range d.ranked {
			in.Observe(d.now, d.health[i])
		}
		d.Choose(d.now, d.ranked)
	}
	return slices.Index(d.ranked, d.Current())
}

// timeToReturn lets the best input fail for a moment.
func (d *desk) timeToReturn() time.Duration {
	d.health[0] = choice.Failing
	d.pass(time.Second)
	d.health[0] = choice.Healthy
	d.pass(step)
	began := d.now
	for d.pass(step) != 0 && d.now.Sub(began) < time.Hour {
		continue
	}
	return d.now.Sub(began)
}

func TestProbationGrowsWithEachRelapseAndIsForgotten(t *testing.T) {
	d := newDesk(choice.Healthy, choice.Healthy)
	d.pass(time.Second)
	for _, want := range []float64{5, 10, 20, 40, 60, 60} {
		if got := d.timeToReturn(); got.Seconds() != want {
			t.Fatalf("it returned after %s; want %g s", got, want)
		}
	}
	d.pass(31 * time.Second)
	if got := d.timeToReturn(); got != choice.MinProbation {
		t.Errorf("after a steady time it returned after %s; want %s", got, choice.MinProbation)
	}
}

func TestUnknownInputDelaysOnlyAStart(t *testing.T) {
	d := newDesk(choice.Unknown, choice.Healthy, choice.Healthy)
	if got := d.pass(time.Second); got != -1 {
		t.Errorf("input %d started while a better one connects", got)
	}
	d.Put(d.now, d.ranked[1])
	d.health[1] = choice.Failing
	if got := d.pass(step); got != 2 {
		t.Errorf("after a failure input %d is on air; want 2", got)
	}
}

func TestGeneratedEvents(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 1))
		d := newDesk(choice.Healthy, choice.Healthy, choice.Healthy, choice.Healthy)
		d.pass(step)
		healthySince := make([]time.Time, len(d.ranked)) // zero: it has never failed
		flowedAt := d.now
		for range 1000 {
			for i, in := range d.ranked[:3] { // the last is a slate
				in.CanStart = random.IntN(20) == 0
				if random.IntN(40) == 0 {
					d.health[i] = choice.Healthy + choice.Failing - d.health[i]
					healthySince[i] = d.now
				}
			}
			before := slices.Index(d.ranked, d.Current())
			after := d.pass(step)
			wasHealthy := d.health[before] == choice.Healthy
			switch {
			case after == before:
			case d.health[after] != choice.Healthy || !d.ranked[after].CanStart:
				t.Fatalf("seed %d: input %d went on air, but cannot", seed, after)
			case wasHealthy && after > before:
				t.Fatalf("seed %d: healthy input %d was left for the worse %d", seed, before, after)
			case wasHealthy && d.now.Sub(healthySince[after]) < choice.MinProbation:
				t.Fatalf("seed %d: input %d returned too soon", seed, after)
			}
			if d.health[after] == choice.Healthy {
				flowedAt = d.now
			}
			if d.now.Sub(flowedAt) > choice.CoverAfter {
				t.Fatalf("seed %d: nothing healthy is on air, although there is a slate", seed)
			}
		}
		d.health[0] = choice.Healthy
		d.ranked[0].CanStart = true
		if got := d.pass(choice.MaxProbation + step); got != 0 {
			t.Fatalf("seed %d: in the end input %d is on air; want the best", seed, got)
		}
	}
}
