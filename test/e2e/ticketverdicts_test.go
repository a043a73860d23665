//go:build full && linux

package e2e

import (
	"slices"
	"time"

	"srsx/test/kit/waittest"
)

// sameTrouble is how far apart two setbacks of twins may be and still have one cause. It covers a wait of
// -place-timeout, and that of a new show for a silent peer.
const sameTrouble = 12 * time.Second

// twins are two clients that make the same moves: one with valid credentials, and one at the open stream.
type twins struct {
	seat // only of viewers

	guarded *diary
	open    *diary
}

// compare requires new frames of a performer at each guarded client whose twin gets them.
func (e *evening) compare(when, performer string) {
	since := time.Now()
	isControlDark := func(pair twins) bool { return !pair.open.hasGot(performer, since) }
	waittest.Poll(controlPatience, func() bool { return !slices.ContainsFunc(e.receivers(), isControlDark) })

	isBehind := func(pair twins) bool {
		if isControlDark(pair) || pair.guarded.isExcused(time.Now()) {
			return false
		}

		return !pair.guarded.hasGot(performer, since)
	}
	waittest.Poll(waittest.Timeout, func() bool { return !slices.ContainsFunc(e.receivers(), isBehind) })

	served := 0
	for _, pair := range e.receivers() {
		if !pair.open.hasGot(performer, time.Now().Add(-controlPatience)) {
			continue
		}

		served++
		if isBehind(pair) {
			e.t.Errorf("%s, only the twin gets %s: %s", when, performer, pair.guarded)
		}
	}

	e.t.Logf("%s %s, %d of %d controls get %s", clockOf(time.Now()), when, served, len(e.receivers()), performer)
}

// requireAllServed ends the test unless all valid clients get new frames of a performer, at both streams.
func (e *evening) requireAllServed(when, performer string) {
	since := time.Now()

	var dark []*diary
	for _, pair := range e.receivers() {
		dark = append(dark, pair.open, pair.guarded)
	}

	waittest.Poll(time.Minute, func() bool {
		dark = slices.DeleteFunc(dark, func(d *diary) bool { return d.hasGot(performer, since) })

		return len(dark) == 0
	})

	for _, d := range dark {
		e.t.Errorf("%s, no frame of %s: %s", when, performer, d)
	}

	if len(dark) > 0 {
		e.t.FailNow()
	}
}

// requireGuestsStay checks that the guests still have the show that they were admitted to.
func (e *evening) requireGuestsStay() {
	since := time.Now()
	isDark := func(guest *diary) bool { return !guest.hasGot("anna", since) }
	waittest.Poll(waittest.Timeout, func() bool { return !slices.ContainsFunc(e.guests, isDark) })

	for _, guest := range e.guests {
		if isDark(guest) || len(guest.setbacksSoFar()) > 0 {
			e.t.Errorf("the death of a third peer has disturbed a guest: %s", guest)
		}
	}
}

// awaitGuestsAttempts lets each guest try the healthy fleet, by its address and by the link that it has kept.
func (e *evening) awaitGuestsAttempts() {
	const attempts = 3

	var before []int
	for _, guest := range e.guests {
		before = append(before, guest.attemptsSoFar())
	}

	for i, guest := range e.guests {
		waittest.Eventually(e.t, guest.name+" is turned away", func() bool {
			return guest.attemptsSoFar() >= before[i]+attempts || guest.hasGot("bella", time.Time{})
		})
	}
}

// judgeDiaries checks both halves of the rule for the whole evening.
func (e *evening) judgeDiaries() {
	for _, guest := range e.guests {
		if guest.hasGot("bella", time.Time{}) {
			e.t.Errorf("a guest got the next show without a ticket: %s", guest)
		}
	}

	for _, pair := range slices.Concat(e.encoders, e.viewers) {
		setbacks := pair.guarded.setbacksSoFar()
		if i := slices.IndexFunc(setbacks, pair.isUnfair); i >= 0 {
			e.t.Errorf("a valid client fared worse than its twin at %s\n%s\n%s", setbacks[i], pair.guarded, pair.open)
		}
	}
}

// isUnfair reports whether the guarded client had a setback that its twin was spared.
func (p twins) isUnfair(s setback) bool {
	if p.guarded.isExcused(s.at) {
		return false
	}

	if s.isForbidden() {
		return true
	}

	return !slices.ContainsFunc(p.open.setbacksSoFar(), func(other setback) bool { return other.at.Sub(s.at).Abs() < sameTrouble })
}
