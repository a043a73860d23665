package liveness_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/liveness"
)

const ttl = 30 * time.Second

var errRefused = errors.New("connection refused")

// fixture is a tracker with fake origins in a synctest bubble. It applies each proposed transition
// immediately.
type fixture struct {
	*testing.T

	tracker *liveness.Tracker
	start   time.Time

	mu          sync.Mutex
	dead        map[lb.OriginID]error // probe errors
	slow        time.Duration         // how long each probe takes
	origin      map[lb.OriginID]lb.Origin
	transitions []string // "12s a down: reason"
	probes      map[lb.OriginID]int
}

// withTracker runs a test with a running tracker and an optional poll.
func withTracker(t *testing.T, test func(w *fixture), poll ...liveness.Prober) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &fixture{
			T: t, start: time.Now(), dead: map[lb.OriginID]error{}, origin: map[lb.OriginID]lb.Origin{}, probes: map[lb.OriginID]int{},
		}
		config := liveness.Config{TTL: ttl, Probe: w.probe}
		for _, p := range poll {
			config.Poll = p
		}
		w.tracker = liveness.New(w.propose, config)
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { w.tracker.Run(ctx) })
		defer running.Wait()
		defer cancel()
		test(w)
	})
}

func (w *fixture) probe(ctx context.Context, o lb.Origin) error {
	w.mu.Lock()
	w.probes[o.ID]++
	slow := w.slow
	err := w.dead[o.ID]
	w.mu.Unlock()
	select {
	case <-time.After(slow):
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (w *fixture) propose(transitions ...fsm.SetUp) {
	for _, c := range transitions {
		if c.Up {
			w.setUp(c.ID, c.Incarnation, lb.DecodeVerdict(c.Reason).Text)
		} else {
			w.setDown(c.ID, c.Incarnation, lb.DecodeVerdict(c.Reason).Text)
		}
	}
}

func (w *fixture) setUp(id lb.OriginID, inc lb.Incarnation, reason string) {
	w.agree(id, inc, lb.Up, "up: "+reason)
}

func (w *fixture) setDown(id lb.OriginID, inc lb.Incarnation, reason string) {
	w.agree(id, inc, lb.Down, "down: "+reason)
}

func (w *fixture) agree(id lb.OriginID, inc lb.Incarnation, state lb.OriginState, transition string) {
	w.mu.Lock()
	o, known := w.origin[id]
	agreed := known && o.Incarnation == inc && o.State != state
	if agreed {
		o.State = state
		w.origin[id] = o
	} else {
		transition += ", which is no transition"
	}
	w.transitions = append(w.transitions, fmt.Sprintf("%s %s %s", time.Since(w.start).Truncate(time.Second), id, transition))
	w.mu.Unlock()
	if agreed {
		w.tracker.Watch(o)
	}
}

// watch adds an incarnation of an origin that is up.
func (w *fixture) watch(id, pid string, static bool) {
	o := lb.Origin{ID: lb.OriginID(id), Incarnation: lb.Incarnation{Server: id, PID: pid}, Static: static}
	w.mu.Lock()
	w.origin[o.ID] = o
	w.mu.Unlock()
	w.tracker.Watch(o)
}

func (w *fixture) kill(id lb.OriginID)   { w.mu.Lock(); defer w.mu.Unlock(); w.dead[id] = errRefused }
func (w *fixture) revive(id lb.OriginID) { w.mu.Lock(); defer w.mu.Unlock(); delete(w.dead, id) }

// beat sends a heartbeat now and then every ten seconds for d.
func (w *fixture) beat(id lb.OriginID, d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		w.tracker.Beat(id, time.Now())
		time.Sleep(10 * time.Second)
	}
}

func (w *fixture) after(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (w *fixture) expect(want ...string) {
	w.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.Equal(w.transitions, want) {
		w.Errorf("transitions = %q; want %q", w.transitions, want)
	}
}

func (w *fixture) probed(id lb.OriginID) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.probes[id]
}

func TestSilentDeadOriginGoesDown(t *testing.T) {
	withTracker(t, func(w *fixture) {
		w.watch("a", "1", false)
		w.kill("a")
		w.beat("a", 60*time.Second) // the last one after 50 s
		w.after(19 * time.Second)
		w.expect()
		w.after(2 * time.Second)
		w.expect("1m20s a down: silent for 30s; connection refused")
	})
}

func TestSilentOriginThatAnswersStaysUp(t *testing.T) {
	withTracker(t, func(w *fixture) {
		w.watch("a", "1", false)
		w.after(5 * time.Minute)
		w.expect()
		if n := w.probed("a"); n < 9 || n > 10 {
			w.Errorf("probed %d times in 5 minutes of silence; want once a TTL", n)
		}
	})
}

func TestBeatingOriginIsNotProbed(t *testing.T) {
	withTracker(t, func(w *fixture) {
		w.watch("a", "1", false)
		w.beat("a", 5*time.Minute)
		if n := w.probed("a"); n != 0 {
			w.Errorf("probed %d times; want not at all", n)
		}
		if last := w.tracker.Of("a").Beat; time.Since(last) != 10*time.Second {
			w.Errorf("last beat %s ago; want 10s", time.Since(last))
		}
	})
}

func TestSuspectIsProbedAtOnce(t *testing.T) {
	withTracker(t, func(w *fixture) {
		w.watch("dead", "1", false)
		w.watch("alive", "1", false)
		w.kill("dead")
		w.tracker.Suspect("dead", errors.New("dial refused"))
		w.tracker.Suspect("alive", errors.New("dial refused"))
		w.tracker.Suspect("unknown", errors.New("dial refused"))
		w.after(time.Second)
		w.expect("0s dead down: dial refused; connection refused")
		if n := w.probed("alive"); n != 1 {
			w.Errorf("a suspect that answers was probed %d times; want once", n)
		}
	})
}

func TestProbeThatTakesTooLongFails(t *testing.T) {
	withTracker(t, func(w *fixture) {
		w.watch("a", "1", false)
		w.slow = time.Hour
		w.tracker.Suspect("a", errors.New("dial timed out"))
		w.after(time.Second)
		w.tracker.Suspect("a", errors.New("dial timed out")) // while the first is on its way
		w.after(500 * time.Millisecond)
		if n := w.probed("a"); n != 1 {
			w.Errorf("%d probes are under way; want one at a time", n)
		}
		w.after(3 * time.Second)
		w.expect("2s a down: dial timed out; context deadline exceeded")
	})
}

func TestDownOriginComesBackByAProbe(t *testing.T) {
	withTracker(t, func(w *fixture) {
		w.watch("a", "1", false)
		w.kill("a")
		w.tracker.Suspect("a", errors.New("dial refused"))
		w.after(time.Minute)
		// 0.5, 1, 2, 4 and then every 5 seconds.
		if n := w.probed("a"); n < 12 || n > 16 {
			w.Errorf("probed %d times in its first minute down; want ever less often, to once in 5 s", n)
		}
		w.revive("a")
		w.after(6 * time.Second)
		w.mu.Lock()
		transitions := len(w.transitions)
		w.mu.Unlock()
		if transitions != 2 || w.origin["a"].State != lb.Up {
			w.Errorf("%d transitions, state %s; want down and up again", transitions, w.origin["a"].State)
		}
		before := w.probed("a")
		w.after(ttl - 7*time.Second)
		if n := w.probed("a") - before; n != 0 {
			w.Errorf("probed %d times after it was back; want none before it is silent again", n)
		}
	})
}

func TestDownOriginComesBackByAHeartbeat(t *testing.T) {
	withTracker(t, func(w *fixture) {
		w.watch("a", "1", false)
		w.kill("a")
		w.tracker.Suspect("a", errors.New("dial refused"))
		w.after(3 * time.Second)
		w.tracker.Beat("a", time.Now())
		w.expect("0s a down: dial refused; connection refused", "3s a up: heartbeat")
	})
}

// Each transition is proposed once, and promptly.
func TestFlappingOriginIsFollowed(t *testing.T) {
	withTracker(t, func(w *fixture) {
		w.watch("a", "1", false)
		for range 20 {
			w.kill("a")
			w.tracker.Suspect("a", errors.New("dial refused"))
			w.after(500 * time.Millisecond)
			w.revive("a")
			w.after(1500 * time.Millisecond)
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		if len(w.transitions) != 40 {
			w.Errorf("%d transitions; want 20 down and 20 up: %q", len(w.transitions), w.transitions)
		}
		for i, transition := range w.transitions {
			if want := []string{" a down: ", " a up: "}[i%2]; !strings.Contains(transition, want) {
				w.Errorf("transition %d = %q; want%s", i, transition, want)
			}
		}
	})
}

func TestStaticOriginIsProbedInTime(t *testing.T) {
	withTracker(t, func(w *fixture) {
		w.watch("s", "", true)
		w.after(time.Minute)
		if n := w.probed("s"); n < 5 || n > 6 {
			w.Errorf("probed %d times in a minute; want three times a TTL: it sends no heartbeat", n)
		}
		w.kill("s")
		w.after(11 * time.Second)
		w.mu.Lock()
		down := w.origin["s"].State == lb.Down
		w.mu.Unlock()
		if !down {
			w.Error("a dead static origin is up a third of the TTL later")
		}
		w.revive("s")
		w.after(6 * time.Second)
		w.mu.Lock()
		if w.origin["s"].State != lb.Up {
			w.Error("a static origin that answers again is down")
		}
		w.mu.Unlock()
	})
}

// A probe of the old incarnation that is still running must not affect the new one.
func TestNewIncarnationResetsLiveness(t *testing.T) {
	withTracker(t, func(w *fixture) {
		w.watch("a", "1", false)
		w.kill("a")
		w.slow = time.Second
		w.tracker.Suspect("a", errors.New("dial refused"))
		w.after(500 * time.Millisecond) // the probe is under way
		w.revive("a")
		w.watch("a", "2", false)
		w.after(ttl - 2*time.Second)
		w.expect()
		w.kill("a")
		w.tracker.Suspect("a", errors.New("dial refused"))
		w.after(2 * time.Second)
		w.expect("29s a down: dial refused; connection refused")
		w.watch("a", "3", false)
		w.beat("a", 20*time.Second)
		w.expect("29s a down: dial refused; connection refused")
	})
}

func TestOriginBroughtUpElsewhereGetsFullTTL(t *testing.T) {
	withTracker(t, func(w *fixture) {
		w.watch("a", "1", false)
		w.kill("a") // as seen from here
		w.setDown("a", w.origin["a"].Incarnation, "by others")
		w.after(10 * time.Minute)
		w.setUp("a", w.origin["a"].Incarnation, "by others")
		w.after(ttl - time.Second)
		w.expect("0s a down: by others", "10m0s a up: by others")
		w.after(2 * time.Second)
		w.expect("0s a down: by others", "10m0s a up: by others", "10m30s a down: silent for 30s; connection refused")
	})
}

func TestForgottenOriginIsNotProbed(t *testing.T) {
	withTracker(t, func(w *fixture) {
		w.watch("a", "1", false)
		w.kill("a")
		w.slow = time.Second
		w.tracker.Suspect("a", errors.New("dial refused"))
		w.after(500 * time.Millisecond)
		w.tracker.Forget("a") // while the probe is under way
		w.tracker.Beat("a", time.Now())
		w.after(time.Hour)
		w.expect()
		if n := w.probed("a"); n != 1 {
			w.Errorf("probed %d times; want once, before it was forgotten", n)
		}
		if !w.tracker.Of("a").Beat.IsZero() {
			w.Error("a forgotten origin has a last beat")
		}
	})
}

func TestRunEndsWithItsProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &fixture{T: t, start: time.Now(), slow: time.Hour, dead: map[lb.OriginID]error{}, origin: map[lb.OriginID]lb.Origin{}, probes: map[lb.OriginID]int{}}
		w.tracker = liveness.New(w.propose, liveness.Config{Probe: w.probe})
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan struct{})
		go func() { w.tracker.Run(ctx); close(ended) }()
		w.watch("a", "1", false)
		w.tracker.Suspect("a", errors.New("dial refused"))
		w.after(time.Second)
		cancel()
		synctest.Wait()
		select {
		case <-ended:
		default:
			t.Error("Run goes on after its context ended")
		}
		w.expect() // a canceled probe is inconclusive
	})
}

func TestVerdictWaitsForTheProbesOfAllOrigins(t *testing.T) {
	withTracker(t, func(w *fixture) {
		w.slow = time.Hour
		for _, id := range []string{"a", "b", "c"} {
			w.watch(id, "1", false)
		}

		w.after(time.Second)
		w.tracker.Suspect("a", errors.New("hangs"))
		w.after(liveness.ProbeTimeout * 9 / 10)
		w.tracker.Suspect("b", errors.New("hangs"))

		w.after(liveness.ProbeTimeout - time.Millisecond)
		w.expect()

		w.after(time.Millisecond)
		if len(w.transitions) != 3 {
			w.Errorf("got %q; want three verdicts", w.transitions)
		}
	})
}
