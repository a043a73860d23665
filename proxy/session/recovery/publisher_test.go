package recovery_test

import (
	"testing"
	"time"

	"srsx/proxy"
	"srsx/proxy/session/recovery"
)

// An encoder that reconnects during a failover leaves its stream unpublished for a moment.
func TestUnpublishEndsTheWaitOnlyAfterTheFailoverHasBroughtMedia(t *testing.T) {
	for newBytes, want := range map[int64]time.Duration{0: 10 * time.Second, 1: 0} {
		w := newWorld(recovery.Lost)
		failing(w)
		w.machine.Next(&w.Snapshot, nil)

		placedOnB(w)
		atB(w)
		w.Observe()

		w.Bytes += newBytes
		unpublished(w)
		w.Observe()

		if waited := w.awaitPublisher().Round(time.Second); waited != want {
			t.Errorf("with %d new bytes, the player waited %s; want %s", newBytes, waited, want)
		}
	}
}

// The encoder's line may be down while its origin fails. It is still connected, and TCP will deliver its media.
func TestPlayerOutwaitsAnOutageOfTheEncodersLine(t *testing.T) {
	w := newWorld(recovery.Lost)
	failing(w)
	w.machine.Next(&w.Snapshot, nil)

	placedOnB(w)
	atB(w)
	w.Observe()

	if waited := w.awaitPublisher().Round(time.Second); waited != 40*time.Second {
		t.Errorf("the player waited %s; want 30 s for TCP and 10 s for a key frame", waited)
	}
}

// An encoder is lost, returns at another peer, and is lost again. The first grace ends during the second.
func TestPlayerOutlastsTheEndOfAnEarlierGrace(t *testing.T) {
	for _, state := range []recovery.State{recovery.Closed, recovery.Awaiting} {
		w := newWorld(state)
		w.Observe()

		unpublished(w)
		w.Observe()

		for correctedAt := w.Now.Add(200 * time.Millisecond); w.Now.Before(correctedAt); {
			action := w.machine.Next(&w.Snapshot, nil)[0]
			if action.Kind != recovery.Wait {
				t.Fatalf("%s: the player does %s before the other peer can publish the stream again", state, action.Kind)
			}

			w.Now = action.Until
		}
	}
}

// An encoder that leaves an origin which has ignored it may do so long after the player's last media.
func TestPlayerWaitsForAPublisherThatLeavesLate(t *testing.T) {
	w := newWorld(recovery.Awaiting)
	placedOnB(w)

	leavesAt := w.Now.Add(w.Grace + w.PlaceTimeout)
	for w.Now.Before(leavesAt.Add(w.PlaceTimeout / 2)) {
		if !w.Now.Before(leavesAt) {
			unpublished(w)
		}
		w.Observe()

		action := w.machine.Next(&w.Snapshot, nil)[0]
		if action.Kind != recovery.Wait {
			t.Fatalf("the player gives up %v after its publisher has left", w.Now.Sub(leavesAt))
		}

		w.Now = action.Until
	}
}

// awaitPublisher returns how long the player waits before it asks the peers, or ends.
func (w *world) awaitPublisher() time.Duration {
	began := w.Now
	w.machine = recovery.Machine{State: recovery.Awaiting}

	for {
		action := w.machine.Next(&w.Snapshot, nil)[0]
		if action.Kind != recovery.Wait {
			return w.Now.Sub(began)
		}

		w.Now = action.Until
	}
}

func TestKickedEncoderHasNoGraceAfterAFailureOfItsOrigin(t *testing.T) {
	now := time.Now()
	s := recovery.Snapshot{Started: now.Add(-time.Minute), Bytes: 1, Memory: &recovery.Memory{}, Own: recovery.Origin{FailedAt: now}}

	if !s.DeservesGrace(nil) {
		t.Error("an encoder that hangs up has no grace")
	}
	if s.DeservesGrace(proxy.ErrShowEnded) {
		t.Error("an encoder whose show was ended has a grace")
	}
}
