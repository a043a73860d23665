package liveness_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/liveness"
)

var errSeenDead = errors.New("seen dead")

// fakePoll returns a preset verdict of the other peers.
type fakePoll struct {
	mu      sync.Mutex
	asked   int
	verdict error
}

func (o *fakePoll) poll(context.Context, lb.Origin) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.asked++
	return o.verdict
}

func (o *fakePoll) setVerdict(err error) { o.mu.Lock(); defer o.mu.Unlock(); o.verdict = err }
func (o *fakePoll) count() int           { o.mu.Lock(); defer o.mu.Unlock(); return o.asked }

func (w *fixture) now(id lb.OriginID) lb.Origin {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.origin[id]
}

// withPoll runs a test in which the tracker polls other peers.
func withPoll(t *testing.T, test func(w *fixture, o *fakePoll)) {
	t.Helper()
	o := &fakePoll{verdict: liveness.ErrInconclusive}
	withTracker(t, func(w *fixture) { test(w, o) }, o.poll)
}

func TestPollDecidesOnSuspect(t *testing.T) {
	withPoll(t, func(w *fixture, o *fakePoll) {
		w.watch("a", "1", false)
		w.tracker.Suspect("a", errors.New("dial refused"))
		w.after(time.Second)
		w.expect()
		o.setVerdict(errSeenDead)
		w.tracker.Suspect("a", errors.New("dial refused"))
		w.after(4 * time.Second)
		w.expect() // not so soon again, since this peer reaches it
		w.after(2 * time.Second)
		w.expect("5s a down: dial refused; seen dead")
		if w.probed("a") != 1 {
			w.Errorf("probed %d times from here; want once, while polls were paused", w.probed("a"))
		}
		w.after(10 * time.Second)
		w.expect("5s a down: dial refused; seen dead")
		o.setVerdict(nil)
		w.after(5 * time.Second)
		if a := w.now("a"); a.State != lb.Up {
			w.Errorf("the origin is %s after all see it alive; want up", a.State)
		}
	})
}

func TestPollRunsOnlyAfterLocalProbeFails(t *testing.T) {
	withPoll(t, func(w *fixture, o *fakePoll) {
		w.watch("a", "1", false)
		w.after(3 * ttl)
		if n := o.count(); n != 0 {
			w.Errorf("polled %d times of an origin that answers; want never", n)
		}
		w.kill("a")
		w.after(2*ttl + time.Second)
		w.expect()
		if n := o.count(); n < 10 || n > 13 {
			w.Errorf("polled %d times in a minute of doubt; want once in 5 s", n)
		}
		o.setVerdict(errSeenDead)
		w.after(ttl + time.Second)
		if a := w.now("a"); a.State != lb.Down {
			w.Errorf("the origin is %s; want down", a.State)
		}
	})
}

func TestUnprobeableOriginGoesDownOnlyBySilence(t *testing.T) {
	test := func(w *fixture) {
		w.watch("a", "1", false)
		w.mu.Lock()
		w.dead["a"] = lb.ErrNothingToProbe
		w.mu.Unlock()
		w.beat("a", 20*time.Second)
		w.tracker.Suspect("a", errors.New("dial timed out"))
		w.after(ttl - 11*time.Second)
		w.expect()
		w.after(2 * time.Second)
		w.expect("40s a down: silent for 30s; no TCP endpoint to probe")
		w.after(time.Minute)
		w.tracker.Beat("a", time.Now())
		if a := w.now("a"); a.State != lb.Up {
			w.Errorf("the origin is %s after a heartbeat; want up", a.State)
		}
	}
	t.Run("alone", func(t *testing.T) { withTracker(t, test) })
	t.Run("with others", func(t *testing.T) {
		withPoll(t, func(w *fixture, _ *fakePoll) { test(w) })
	})
}

func TestHeartbeatOlderThanFailureIsIgnored(t *testing.T) {
	withTracker(t, func(w *fixture) {
		w.watch("a", "1", false)
		w.kill("a")
		w.tracker.Suspect("a", errors.New("dial refused"))
		w.after(time.Second)
		w.tracker.Beat("a", time.Now().Add(-2*time.Second)) // reported late by another peer
		synctest.Wait()
		w.expect("0s a down: dial refused; connection refused")
	})
}

// A host that reboots raises a false alarm as its origin closes the sessions, and is silent a moment later.
func TestFalseAlarmDelaysNoVerdictByAWholeProbe(t *testing.T) {
	others := &fakePoll{verdict: liveness.ErrInconclusive}
	firstEnds := sync.OnceValue(func() time.Time { return time.Now().Add(liveness.ProbeTimeout) })

	poll := func(ctx context.Context, o lb.Origin) error {
		err := others.poll(ctx, o)
		if errors.Is(err, errSeenDead) {
			time.Sleep(time.Until(firstEnds()))
		}

		return err
	}

	withTracker(t, func(w *fixture) {
		w.watch("a", "1", false)
		w.tracker.Suspect("a", errors.New("session broken"))
		w.after(time.Second)

		w.mu.Lock()
		w.slow = time.Hour
		w.mu.Unlock()
		others.setVerdict(errSeenDead)

		w.tracker.Suspect("a", errors.New("no answer"))
		w.after(liveness.ProbeTimeout * 3 / 2)

		if a := w.now("a"); a.State != lb.Down {
			w.Errorf("the origin is %s; want down after one probe's time and a little more", a.State)
		}

		w.after(liveness.ProbeTimeout) // for a poll that is late
	}, poll)
}
