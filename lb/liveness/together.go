package liveness

import (
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// Origins that share a switch or a disk fail together, and come back together. If their verdicts came one by
// one, all streams would move to the last that is up, or to the first that is back. So a verdict waits a moment
// for the others, and they are proposed at once. The verdict on a single origin does not wait.

const (
	// maxHold is how long a verdict waits, rounded up to a tick. Peers check their origins once a second.
	maxHold = time.Second
	// sameOutage is the longest time between the failures of origins that may come back together.
	sameOutage = 10 * time.Second
)

// heldVerdict is a transition that waits for the probes of other origins.
type heldVerdict struct {
	fsm.SetUp

	since  time.Time
	others []*watch
}

// suspectTheRest has all origins probed if half of them are reported at once. No peer checks an origin without
// streams, so it would otherwise miss their verdict and get all their streams. The caller holds Tracker.mu.
func (t *Tracker) suspectTheRest() {
	var up, accused int
	for _, w := range t.watched {
		if w.origin.State != fsm.Up {
			continue
		}

		up++
		if w.reported || w.isAccused {
			accused++
		}
	}

	if accused < 2 || 2*accused < up || time.Since(t.sweptAt) < sameOutage {
		return
	}

	t.sweptAt = time.Now()
	for _, w := range t.watched {
		if !w.down && !w.probing && !w.isHeld && w.suspect == nil {
			w.suspect = lb.ErrFailsWithOthers
		}
	}
}

// decide proposes a transition, now or together with those that it waits for.
func (t *Tracker) decide(c fsm.SetUp) {
	t.hold(c)
	t.proposeHeld()
}

func (t *Tracker) hold(c fsm.SetUp) {
	t.mu.Lock()
	defer t.mu.Unlock()

	own := t.watched[c.ID]
	if own == nil || own.isHeld {
		return
	}

	own.isHeld = true
	verdict := heldVerdict{SetUp: c, since: time.Now()}

	for _, w := range t.watched {
		mayFailToo := !c.Up && !w.down && w.probing
		mayReturnToo := c.Up && w.down && w.changed.Sub(own.changed).Abs() < sameOutage
		if w.isHeld || (!mayFailToo && !mayReturnToo) {
			continue
		}

		verdict.others = append(verdict.others, w)
		if mayReturnToo {
			w.isUrgent = true
			t.wake()
		}
	}

	t.held = append(t.held, verdict)
}

// isAwaiting reports whether another verdict may follow. A probe that began before an origin's return may
// still fail, so only a later one counts. The caller holds Tracker.mu.
func (v heldVerdict) isAwaiting() bool {
	return slices.ContainsFunc(v.others, func(w *watch) bool {
		return !w.isHeld && w.down == v.Up && (w.probing || w.isUrgent)
	})
}

// proposeHeld proposes the held verdicts if their wait is over.
func (t *Tracker) proposeHeld() {
	if due := t.takeHeld(); len(due) > 0 {
		t.propose(due...)
	}
}

func (t *Tracker) takeHeld() (due []fsm.SetUp) {
	t.mu.Lock()
	defer t.mu.Unlock()

	isSweeping := time.Since(t.sweptAt) < 2*ProbeTimeout+tick // its probes may have begun late, and a poll may follow each
	if slices.ContainsFunc(t.held, heldVerdict.isAwaiting) && (isSweeping || time.Since(t.held[0].since) < maxHold || t.awaitsBusyOrigins()) {
		return nil
	}

	for _, verdict := range t.held {
		due = append(due, verdict.SetUp)
		if w := t.watched[verdict.ID]; w != nil {
			w.isHeld = false
		}
	}

	t.held = nil

	return due
}
