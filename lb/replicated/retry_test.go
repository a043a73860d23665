package replicated_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
)

func TestAcquireRetriesPromptlyAfterElection(t *testing.T) {
	for outage, most := range map[time.Duration]time.Duration{
		time.Millisecond:      5 * time.Millisecond,
		20 * time.Millisecond: 40 * time.Millisecond,
		time.Second:           1070 * time.Millisecond,
	} {
		withProbes(t, 3, func(w *probeFixture) {
			asking := w.peers[1]
			asking.disconnect()
			time.AfterFunc(outage, asking.reconnect)
			began := time.Now()
			acquire(w.T, asking, want("new"))
			if took := time.Since(began); took > most {
				w.Errorf("placed after %v, without a leader for %v; want %v at most", took, outage, most)
			}
		})
	}
}

// Otherwise an origin that registers right after an election would have to wait for its next
// heartbeat.
func TestRequestWaitsForStartingLeader(t *testing.T) {
	withProbes(t, 3, func(w *probeFixture) {
		next := w.peers[0]
		next.SetLeader(false)
		synctest.Wait()
		registered := make(chan error, 1)
		go func() {
			o := lb.Origin{ID: "y", Incarnation: lb.Incarnation{Server: "y"}, IP: "10.0.0.2", Weight: lb.DefaultWeight}
			registered <- w.peers[1].Register(w.Context(), lb.Registration{Origin: o})
		}()
		synctest.Wait()
		next.SetLeader(true)
		if err := <-registered; err != nil {
			w.Errorf("Register = %v; want it to wait for the leader", err)
		}
	})
}

func TestRegisterRetriesDuringElection(t *testing.T) {
	withProbes(t, 3, func(w *probeFixture) {
		asked := w.peers[1]
		asked.disconnect()
		time.AfterFunc(500*time.Millisecond, asked.reconnect)
		o := lb.Origin{ID: "y", Incarnation: lb.Incarnation{Server: "y"}, IP: "10.0.0.2", Weight: lb.DefaultWeight}
		if err := asked.Register(w.Context(), lb.Registration{Origin: o}); err != nil {
			w.Errorf("Register = %v; want it repeated", err)
		}
	})
}

// If the deadline interrupts a retry, the client still gets the reason for the previous refusal.
func TestAcquireTimeoutReturnsLastRefusal(t *testing.T) {
	withProbes(t, 3, func(w *probeFixture) {
		asking := w.peers[1]
		if err := asking.Drain(w.Context(), "x", time.Time{}); err != nil {
			w.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(w.Context(), time.Second)
		defer cancel()
		time.AfterFunc(900*time.Millisecond, func() {
			asking.mute.Store(true)
			if err := w.peers[0].Ready(w.Context(), "x"); err != nil {
				w.Error(err)
			}
		})
		if _, err := asking.Acquire(ctx, want("new")); !errors.Is(err, lb.ErrNoOrigin) {
			w.Errorf("Acquire = %v; want that there was no origin", err)
		}
	})
}

func TestSettingsOfAnOriginOutliveAnElection(t *testing.T) {
	withProbes(t, 3, func(w *probeFixture) {
		asked := w.peers[1]

		for name, set := range map[string]func() error{
			"Drain":     func() error { return asked.Drain(w.Context(), "x", time.Time{}) },
			"Evacuate":  func() error { return asked.Evacuate(w.Context(), "x", time.Time{}) },
			"Ready":     func() error { return asked.Ready(w.Context(), "x") },
			"SetWeight": func() error { return asked.SetWeight(w.Context(), "x", 5) },
		} {
			asked.losesNext.Store(true)

			err := set()
			if err != nil {
				w.Errorf("%s = %v; want it repeated", name, err)
			}
		}
	})
}
