package routing_test

import (
	"context"
	"io"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

func TestPublisherThatAShutdownEndsGetsTheGrace(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		publisher := f.publisher()
		player := f.player()
		f.router.End(f.router.Sessions()[0].ID, proxy.ErrShutdown)
		publisher.End(nil) // what the protocol sees does not count
		requireErr(t, "player", player.closedByOrigin(), nil)
		if waited := player.wait(); waited.Round(time.Second) != grace {
			t.Errorf("waited %s; want %s", waited, grace)
		}
	})
}

// publishElsewhere publishes the stream as another peer does. unpublish stands for the leader, which
// notices that the peer has gone.
func (f *fleet) publishElsewhere() (unpublish func()) {
	f.t.Helper()
	lease, err := f.balancer.Acquire(f.t.Context(), lb.Want{Stream: stream, Protocol: lb.RTMP, Publish: true})
	requireErr(f.t, "Acquire", err, nil)
	return func() { f.balancer.Release(lease) }
}

func TestGraceOutlastsThePublishersPeer(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		unpublish := f.publishElsewhere()
		player := f.player()
		time.AfterFunc(grace/2, unpublish)
		if waited := player.wait(); waited.Round(time.Second) != grace {
			t.Errorf("waited %s; want %s", waited, grace)
		}
	})
}

func TestPublisherAtAPeerThatHasLeftGetsTheGrace(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		unpublish := f.publishElsewhere()
		player := f.player()
		unpublish()
		for range 50 { // the peer serves its clients for a while
			player.Count(0, 1)
			time.Sleep(100 * time.Millisecond)
		}
		requireErr(t, "player", player.closedByOrigin(), nil)
		if waited := player.wait(); waited.Round(time.Second) != grace {
			t.Errorf("waited %s; want %s", waited, grace)
		}
		requireErr(t, "player after the grace", player.closedByOrigin(), io.EOF)
	})
}

func TestLastMediaAfterACleanUnpublishStartsNoGrace(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		publisher := f.publisher()
		player := f.player()
		publisher.End(nil)
		time.Sleep(100 * time.Millisecond)
		player.Count(0, 1)
		time.Sleep(3 * time.Second)
		requireErr(t, "player", player.closedByOrigin(), io.EOF)
	})
}

// A WHIP session ends with its origin. Its release must not look like an unpublish to the players.
func TestPlayersWaitForAPublisherThatCannotFailOver(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		publisher := f.open(proxy.Request{Publish: true})
		player := f.player()
		time.Sleep(300 * time.Millisecond)
		f.inflict(restart, player.Origin().ID)
		requireErr(t, "player", player.closedByOrigin(), nil)
		publisher.End(nil) // the encoder hangs up by itself
		if waited := player.wait(); waited.Round(time.Second) < grace {
			t.Errorf("waited %s; want at least %s", waited, grace)
		}
	})
}

// MediaMTX closes the players when the tracks of a second encoder have come.
func TestTakeoverByASlowEncoderIsNoKick(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		first := f.publisher()
		player := f.player()
		time.Sleep(5 * time.Second)

		f.publisher()
		time.Sleep(2 * time.Second)
		first.End(proxy.ErrOriginEnded)
		requireErr(t, "player at the takeover", player.closedByOrigin(), nil)

		time.Sleep(5 * time.Second)
		player.Count(0, 1)
		requireErr(t, "kick", player.closedByOrigin(), io.EOF)
	})
}

func TestCrashDoesNotUnpublishAPublisherThatCannotFailOver(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		publisher := f.open(proxy.Request{Publish: true})
		f.inflict(kill, publisher.Origin().ID)
		<-publisher.Context().Done()
		requireErr(t, "publisher", context.Cause(publisher.Context()), proxy.ErrOriginLost)
		publisher.End(nil)
		if p, _, _ := f.balancer.Lookup(stream); !p.Publishing {
			t.Error("the stream is unpublished; want it in its grace")
		}
	})
}

// withRendition runs a test with a player of a stream that was found at the origin a.
func withRendition(t *testing.T, test func(*testing.T, *fleet, *client)) {
	t.Helper()
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		requireErr(t, "Adopt", f.balancer.Adopt(t.Context(), "a", stream), nil)
		test(t, f, f.player())
	})
}

func TestPlayerFollowsARenditionOffADrainedOrigin(t *testing.T) {
	withRendition(t, func(t *testing.T, f *fleet, player *client) {
		t.Helper()
		requireErr(t, "Evacuate", f.balancer.Evacuate(t.Context(), "a", time.Time{}), nil)
		time.AfterFunc(2*time.Second, func() { _ = f.balancer.Disown(t.Context(), "a", stream) })
		requireErr(t, "player at the rendition's end", player.closedByOrigin(), nil)
		stop := player.AwaitPublisher(func() { t.Error("the player has stopped waiting") })
		defer stop()
		time.Sleep(2*grace + placeTimeout) // a transcoder is slow to start
		requireErr(t, "Adopt", f.balancer.Adopt(t.Context(), "c", stream), nil)
		time.Sleep(time.Second)
		requireErr(t, "Recover", player.Recover(t.Context(), player.Origin(), proxy.ErrOriginLost), nil)
		if at := player.Origin().ID; at != "c" {
			t.Errorf("player is at %s; want c", at)
		}
	})
}

func TestPlayerGivesUpOnARenditionThatDoesNotReturn(t *testing.T) {
	withRendition(t, func(t *testing.T, f *fleet, player *client) {
		t.Helper()
		requireErr(t, "Evacuate", f.balancer.Evacuate(t.Context(), "a", time.Time{}), nil)
		requireErr(t, "kick", player.closedByOrigin(), io.EOF)
		requireErr(t, "Disown", f.balancer.Disown(t.Context(), "a", stream), nil)
		const want = grace + placeTimeout + 10*time.Second
		if waited := player.wait(); waited.Round(time.Second) != want {
			t.Errorf("waited %s; want %s", waited, want)
		}
	})
}

func TestFoundStreamEndsAtOnceWithoutADrain(t *testing.T) {
	withRendition(t, func(t *testing.T, f *fleet, player *client) {
		t.Helper()
		time.AfterFunc(2*time.Second, func() { _ = f.balancer.Disown(t.Context(), "a", stream) })
		if waited := player.wait(); waited.Round(time.Second) != 2*time.Second {
			t.Errorf("waited %s; want 2 s, until discovery sees the end", waited)
		}
	})
}

func TestMirrorOfAPublisherThatAShutdownEndsGetsTheGrace(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		publisher := f.publisher()
		running := f.router.Running()[0]
		running.ID++
		mirror, err := f.router.Mirror(running, func(lb.Event) {})
		requireErr(t, "Mirror", err, nil)
		publisher.End(nil)
		f.router.CloseAll(proxy.ErrShutdown)
		mirror.Close()
		if p, _, _ := f.balancer.Lookup(stream); !p.Publishing {
			t.Error("the stream is unpublished; want it in its grace")
		}
	})
}

func TestInheritedGraceEndsAtItsTime(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		publisher := f.publisher()
		f.router.End(f.router.Sessions()[0].ID, proxy.ErrShutdown)
		publisher.End(nil)

		time.Sleep(grace / 2)
		f.router.InheritGraces(f.router.Graces())

		for _, want := range []bool{true, false} {
			time.Sleep(grace / 3)
			if p, _, _ := f.balancer.Lookup(stream); p.Publishing != want {
				t.Errorf("the stream is published: %t; want %t", p.Publishing, want)
			}
		}
	})
}
