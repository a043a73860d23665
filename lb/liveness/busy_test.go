package liveness_test

import (
	"testing"
	"time"

	"srsx/lb"
)

// requireVerdict reports the origin a each second, as a peer does, and checks how long its verdict takes.
// Each probe fails after the delay. The origin then returns.
func (w *fixture) requireVerdict(delay time.Duration, report error, want time.Duration) {
	w.Helper()

	setDelay := func(d time.Duration) (isDown bool) {
		w.mu.Lock()
		defer w.mu.Unlock()

		w.slow = d

		return w.origin["a"].State == lb.Down
	}

	w.kill("a")
	began := time.Now()
	for !setDelay(delay) && time.Since(began) < time.Minute {
		w.tracker.Beat("b", time.Now())
		w.tracker.Suspect("a", report)
		w.after(time.Second)
	}

	if took := time.Since(began); took != want {
		w.Errorf("the verdict took %s; want %s", took, want)
	}

	setDelay(0)
	w.revive("a")
	w.after(3 * time.Second)
}

func TestWrongVerdictSlowsTheNextOneForAMinute(t *testing.T) {
	withTracker(t, func(w *fixture) {
		w.watch("a", "1", false)
		w.watch("b", "1", false)

		// Go runs simultaneous timers in any order. If a tick fell between the end of a probe and its verdict,
		// a further probe would start, and delay the origin's return.
		w.after(100 * time.Millisecond)

		for _, want := range []time.Duration{2 * time.Second, 4 * time.Second, 8 * time.Second, 8 * time.Second} {
			w.requireVerdict(time.Hour, lb.ErrStalled, want)
		}
		w.requireVerdict(0, errRefused, time.Second)

		w.after(time.Minute)
		w.requireVerdict(time.Hour, lb.ErrStalled, 2*time.Second)
	})
}

func TestLastOriginGetsMoreTimeOnlyIfItsHostAnswers(t *testing.T) {
	for report, want := range map[error]time.Duration{lb.ErrStalled: 8 * time.Second, errRefused: 2 * time.Second} {
		withTracker(t, func(w *fixture) {
			w.watch("a", "1", false)
			w.requireVerdict(time.Hour, report, want)
		})
	}
}
