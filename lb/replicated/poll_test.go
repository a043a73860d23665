package replicated_test

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/replicated"
)

// probeFixture is a cluster with one origin and fake probes.
type probeFixture struct {
	*testing.T

	peers []*peer

	mu          sync.Mutex
	unreachable map[int]bool // peers that cannot reach the origin
	probes      map[int]int  // by peer
}

func (w *probeFixture) probe(i int) func(context.Context, lb.Origin) error {
	return func(context.Context, lb.Origin) error {
		time.Sleep(probeTime)
		w.mu.Lock()
		defer w.mu.Unlock()
		w.probes[i]++
		if w.unreachable[i] {
			return errors.New("connection refused")
		}
		return nil
	}
}

func (w *probeFixture) setUnreachable(unreachable ...int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.unreachable)
	for _, i := range unreachable {
		w.unreachable[i] = true
	}
}

func (w *probeFixture) probed(i int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.probes[i]
}

const (
	originTTL = 30 * time.Second
	probeTime = 20 * time.Millisecond
)

// withProbes runs a test in a synctest bubble with n peers. The first one leads, and the last one
// receives the origin's heartbeats.
func withProbes(t *testing.T, n int, test func(w *probeFixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &probeFixture{T: t, unreachable: make(map[int]bool), probes: make(map[int]int)}
		w.peers = peers(t, n, func(i int, c *replicated.Config) {
			c.Probe = w.probe(i)
			c.TTL = originTTL
		})
		w.beat()
		test(w)
	})
}

func (w *probeFixture) beat() {
	w.Helper()
	o := lb.Origin{
		ID: "x", Incarnation: lb.Incarnation{Server: "x", PID: "1"}, IP: "10.0.0.1", Weight: lb.DefaultWeight,
		Endpoints: lb.Endpoints{RTMP: []string{"10.0.0.1:1935"}},
	}
	last := w.peers[len(w.peers)-1]
	if err := last.Register(w.Context(), lb.Registration{Origin: o}); err != nil {
		w.Fatal(err)
	}
}

// seenBy returns the origin's state at peer i.
func (w *probeFixture) seenBy(i int) lb.OriginState {
	o, _ := w.peers[i].Origin("x")
	return o.State
}

// after advances the clock and waits for background work.
func after(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestMajorityDecidesThatOriginIsDown(t *testing.T) {
	for name, c := range map[string]struct {
		voters      int
		unreachable []int // 0 leads
		suspected   int   // the reporting peer
		want        lb.OriginState
	}{
		"a peer alone":              {1, []int{0}, 0, lb.Down},
		"the leader only":           {3, []int{0}, 0, lb.Up},
		"a follower only":           {3, []int{2}, 2, lb.Up},
		"the leader and a follower": {3, []int{0, 1}, 1, lb.Down},
		"all but the leader":        {3, []int{1, 2}, 1, lb.Down},
		"two of five":               {5, []int{0, 4}, 4, lb.Up},
		"half of them":              {4, []int{0, 1}, 0, lb.Up},
	} {
		t.Run(name, func(t *testing.T) {
			withProbes(t, c.voters, func(w *probeFixture) {
				w.setUnreachable(c.unreachable...)
				w.peers[c.suspected].Suspect("x", errors.New("dial refused"))
				after(time.Second)
				for i := range w.peers {
					if got := w.seenBy(i); got != c.want {
						w.Errorf("peer %d: the origin is %s; want %s", i, got, c.want)
					}
				}
			})
		})
	}
}

func TestOriginThatOnlyTheLeaderCannotReachStaysUp(t *testing.T) {
	withProbes(t, 3, func(w *probeFixture) {
		w.setUnreachable(0)
		events, cancel := w.peers[0].Events()
		defer cancel()
		// Silence, a suspicion and a heartbeat must all cause no event.
		after(3 * originTTL)
		w.peers[0].Suspect("x", errors.New("dial refused"))
		after(10 * time.Second)
		w.beat()
		after(10 * time.Second)
		select {
		case e := <-events:
			w.Errorf("event %s of %s: %s; want none", e.Kind, e.Origin, e.Reason)
		default:
		}
		if w.probed(1) == 0 || w.probed(2) == 0 {
			w.Error("the others were not asked")
		}
	})
}

func TestSilentOriginUnreachableByMajorityGoesDown(t *testing.T) {
	withProbes(t, 3, func(w *probeFixture) {
		w.setUnreachable(0, 1)
		after(originTTL - 2*time.Second)
		if got := w.seenBy(2); got != lb.Up {
			w.Fatalf("the origin is %s before its TTL has passed; want up", got)
		}
		after(4 * time.Second)
		if got := w.seenBy(2); got != lb.Down {
			w.Errorf("the origin is %s; want down", got)
		}
	})
}

func TestPollsAreRateLimited(t *testing.T) {
	withProbes(t, 3, func(w *probeFixture) {
		w.setUnreachable(1) // its dials keep failing
		for range 600 {
			w.peers[1].Suspect("x", errors.New("dial refused"))
			after(100 * time.Millisecond)
		}
		if n := w.probed(2); n < 10 || n > 14 {
			w.Errorf("a voter was asked %d times in a minute; want once in 5 s", n)
		}
		w.setUnreachable(0, 1, 2)
		after(6 * time.Second) // the last suspicion was not forgotten
		if got := w.seenBy(2); got != lb.Down {
			w.Errorf("the origin is %s; want down", got)
		}
	})
}

func TestOnlyLeaderProbesHealthySilentOrigin(t *testing.T) {
	withProbes(t, 3, func(w *probeFixture) {
		after(5 * originTTL)
		if w.probed(0) < 4 || w.probed(1) > 0 || w.probed(2) > 0 {
			w.Errorf("probed %d, %d and %d times; want the leader alone to look once a TTL", w.probed(0), w.probed(1), w.probed(2))
		}
	})
}

func TestOriginIsBackWhenAMajorityReachesIt(t *testing.T) {
	withProbes(t, 3, func(w *probeFixture) {
		w.setUnreachable(0, 1, 2)
		w.peers[0].Suspect("x", errors.New("dial refused"))
		after(2 * time.Second)
		w.setUnreachable(1, 2)
		after(20 * time.Second)
		if got := w.seenBy(1); got != lb.Down {
			w.Errorf("the origin is %s though only the leader reaches it; want down", got)
		}
		w.setUnreachable(0)
		after(6 * time.Second)
		if got := w.seenBy(1); got != lb.Up {
			w.Errorf("the origin is %s though only the leader does not reach it; want up", got)
		}
	})
}

func TestUnreachableVoterDoesNotCount(t *testing.T) {
	withProbes(t, 3, func(w *probeFixture) {
		w.setUnreachable(0, 1, 2)
		w.peers[1].disconnect()
		w.peers[2].disconnect()
		w.peers[0].Suspect("x", errors.New("dial refused"))
		after(10 * time.Second)
		if got := w.seenBy(0); got != lb.Up {
			w.Errorf("a leader alone found the origin %s; want up, as before", got)
		}
	})
}

func TestDownReasonMentionsMajority(t *testing.T) {
	withProbes(t, 3, func(w *probeFixture) {
		w.setUnreachable(0, 1, 2)
		events, cancel := w.peers[2].Events()
		defer cancel()
		after(originTTL + time.Second)
		const want = "silent for 30s; connection refused; a majority of the voters does not reach it"
		if e := <-events; e.Kind != lb.OriginDown || e.Reason != want {
			w.Errorf("event %s, %q; want %s, %q", e.Kind, e.Reason, lb.OriginDown, want)
		}
	})
}

func TestReplacingLiveIncarnationNeedsMajority(t *testing.T) {
	withProbes(t, 3, func(w *probeFixture) {
		w.setUnreachable(0)
		second := lb.Origin{
			ID: "x", Incarnation: lb.Incarnation{Server: "x", PID: "2"}, IP: "10.0.0.2",
			Endpoints: lb.Endpoints{RTMP: []string{"10.0.0.2:1935"}},
		}
		if err := w.peers[2].Register(w.Context(), lb.Registration{Origin: second}); !errors.Is(err, lb.ErrDuplicateOrigin) {
			w.Errorf("Register of a second run = %v; want ErrDuplicateOrigin", err)
		}
		w.setUnreachable(0, 1)
		if err := w.peers[2].Register(w.Context(), lb.Registration{Origin: second}); err != nil {
			w.Errorf("Register after the first run is dead = %v", err)
		}
	})
}

func TestConcurrentPollsAreCoalesced(t *testing.T) {
	withProbes(t, 3, func(w *probeFixture) {
		var asking sync.WaitGroup
		for pid := range 50 {
			other := lb.Origin{
				ID: "x", Incarnation: lb.Incarnation{Server: "x", PID: strconv.Itoa(2 + pid)}, IP: "10.0.0.2",
				Endpoints: lb.Endpoints{RTMP: []string{"10.0.0.2:1935"}},
			}
			asking.Go(func() {
				if err := w.peers[pid%3].Register(w.Context(), lb.Registration{Origin: other}); !errors.Is(err, lb.ErrDuplicateOrigin) {
					w.Errorf("Register of another run = %v; want ErrDuplicateOrigin", err)
				}
			})
		}
		asking.Wait()
		if n := w.probed(1); n != 1 {
			w.Errorf("a voter was asked %d times at once; want once", n)
		}
	})
}

func TestVoterValidatesRequest(t *testing.T) {
	withProbes(t, 3, func(w *probeFixture) {
		w.setUnreachable(1)
		for request, want := range map[string]bool{
			`{"Origin":"x","Incarnation":{"Server":"x","PID":"1"}}`:              true,
			`{"Origin":"x","Incarnation":{"Server":"x","PID":"1"},"Alive":true}`: false,
			`{"Origin":"x","Incarnation":{"Server":"x","PID":"2"}}`:              false, // another run
			`{"Origin":"y","Incarnation":{"Server":"x","PID":"1"}}`:              false,
			`{"Origin":`: false,
			``:           false,
		} {
			if got := w.peers[1].group.AnswerAsVoter(w.Context(), "", []byte(request)); got != want {
				w.Errorf("AnswerAsVoter(%s) = %t; want %t", request, got, want)
			}
		}
		ended, cancel := context.WithCancel(w.Context())
		cancel()
		if w.peers[1].group.AnswerAsVoter(ended, "", []byte(`{"Origin":"x","Incarnation":{"Server":"x","PID":"1"}}`)) {
			w.Error("a probe that was cut off found the origin dead")
		}
	})
}

// Peers report every broken connection, so false alarms are common.
func TestCrashAfterFalseAlarmIsDetectedAtOnce(t *testing.T) {
	for _, alarms := range []int{1, 7, 150} {
		withProbes(t, 3, func(w *probeFixture) {
			for range alarms {
				w.peers[1].Suspect("x", errors.New("connection closed"))
				after(25 * time.Millisecond)
			}
			w.setUnreachable(0, 1, 2)
			w.peers[1].Suspect("x", errors.New("connection reset"))
			after(200 * time.Millisecond)
			if got := w.seenBy(1); got != lb.Down {
				w.Errorf("200 ms after a crash that followed %d false alarms the origin is %s; want down", alarms, got)
			}
		})
	}
}
