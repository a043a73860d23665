package liveness

import (
	"context"
	"errors"
	"slices"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
)

// A busy origin is as silent as a dead one, but only for a while. So silence may need several probes in a row:
// after a verdict that proved wrong, and if the streams would have no better place. A closed port never does.

const (
	// falseAlarmTime is how soon the same process must be back for its verdict to count as a mistake.
	falseAlarmTime = 20 * time.Second
	// stallMemory is how long a report of [lb.ErrStalled] shows that silent origins may only be busy. Peers repeat it with each ping.
	stallMemory = 2 * ProbeTimeout
	// slowProbe is far more than a healthy origin, or a closed port, needs to answer.
	slowProbe = ProbeTimeout / 4
)

// evaluatePatiently repeats evaluate while an origin is silent, and may only be busy.
func (t *Tracker) evaluatePatiently(ctx context.Context, task probeTask) error {
	if task.origin.State == lb.Down {
		return t.evaluate(ctx, task)
	}

	for probes := 1; ; probes++ {
		began := time.Now()
		err := t.evaluate(ctx, task)

		isAlive := err == nil || errors.Is(err, ErrInconclusive)
		if isAlive && probes > 1 {
			t.renewPatience(task.origin.ID)
		}

		if isAlive || time.Since(began) < slowProbe || !t.toleratesSilence(task.origin.ID, probes) {
			return err
		}

		task.contested = true // so that the voters probe at the same time as this peer
	}
}

func (t *Tracker) renewPatience(id lb.OriginID) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if w := t.watched[id]; w != nil {
		w.patience.Renew(time.Now())
	}
}

// toleratesSilence reports whether an origin gets another probe after so many without an answer.
func (t *Tracker) toleratesSilence(id lb.OriginID, probes int) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	w := t.watched[id]
	if w == nil {
		return false
	}

	w.silentAt = time.Now()
	if time.Since(t.stalledAt) < stallMemory && !t.hasSubstitute() {
		return probes < jobs.MaxPatience
	}

	return probes < w.patience.Factor(time.Now())
}

// hasSubstitute reports whether some origin takes streams, and is not in doubt. The caller holds Tracker.mu.
func (t *Tracker) hasSubstitute() bool {
	for _, w := range t.watched {
		if w.origin.State == lb.Up && !w.isHeld && !w.probing {
			return true
		}
	}

	return false
}

// awaitsBusyOrigins reports whether the origins that would get all streams are silent too, and have more probes
// to come. Verdicts then wait for theirs. The caller holds Tracker.mu.
func (t *Tracker) awaitsBusyOrigins() bool {
	bringsUp := func(v heldVerdict) bool { return v.Up }
	if t.hasSubstitute() || slices.ContainsFunc(t.held, bringsUp) {
		return false
	}

	for _, w := range t.watched {
		if w.probing && w.silentAt.After(w.Seen) && time.Since(w.silentAt) < stallMemory {
			return true
		}
	}

	return false
}
