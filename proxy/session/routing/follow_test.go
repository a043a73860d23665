package routing_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/test/kit/routertest"
)

func TestCrowdFailsOverToOneOrigin(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		crowd := []*client{f.publisher()}
		for range 50 {
			crowd = append(crowd, f.player())
		}
		fixed := f.open(proxy.Request{})
		dead := crowd[0].Origin().ID
		time.Sleep(3 * time.Second)
		if n := crowd[0].changes.Load() + crowd[1].changes.Load(); n != 0 {
			t.Errorf("%d calls at rest; want none", n)
		}
		f.inflict(kill, dead)
		began := time.Now()
		var all sync.WaitGroup
		for _, c := range crowd {
			all.Go(func() {
				if err := c.closedByOrigin(); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		for _, c := range crowd {
			if at := c.Origin().ID; at == dead || at != crowd[0].Origin().ID || time.Since(began) > 100*time.Millisecond {
				t.Fatalf("at %s after %s; want the publisher's new origin within 100 ms", at, time.Since(began))
			}
		}
		time.Sleep(2 * time.Second)
		requireErr(t, "session that cannot move", context.Cause(fixed.Context()), proxy.ErrOriginLost)
		if len(f.log.Lines("sessions moved", "reason=failover", "publishers=1 players=50")) != 1 {
			t.Errorf("log:\n%s\nwant one line for the crowd", &f.log)
		}
		if families, _ := f.metrics.Gather(); !strings.Contains(fmt.Sprint(families), `"failover"`) {
			t.Error("no metric counts the failover")
		}
		crowd[0].End(nil)
		if fmt.Sprint(f.hooks) != "[publish unpublish]" {
			t.Errorf("hooks heard %v; want one publisher", f.hooks)
		}
	})
}

func TestDeliberateCloseEndsSessionsAfterOneCheck(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		crowd := []*client{f.publisher(), f.player(), f.player()}
		time.Sleep(2300 * time.Millisecond)
		before := f.pingCount()
		var all sync.WaitGroup
		for _, c := range crowd {
			all.Go(func() {
				if err := c.closedByOrigin(); !errors.Is(err, io.EOF) {
					t.Errorf("Recover = %v; want the cause", err)
				}
			})
		}
		all.Wait()
		if f.pingCount() != before+1 {
			t.Errorf("%d checks; want 1", f.pingCount()-before)
		}
	})
}

func TestQuickRestartIsAFailure(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		publisher := f.publisher()
		slow := f.player()
		time.Sleep(100 * time.Millisecond) // before the first periodic check
		f.inflict(restart, publisher.Origin().ID)
		requireErr(t, "publisher", publisher.closedByOrigin(), nil)
		time.Sleep(3 * time.Second)
		requireErr(t, "player that notices late", slow.closedByOrigin(), nil)
		publisher.Count(1, 0)
		requireErr(t, "kick after the restart", publisher.closedByOrigin(), io.EOF)
	})
}

func TestOriginThatDropsIdleClientsHasNotRestarted(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		player := f.player()
		time.Sleep(10300 * time.Millisecond)
		f.inflict(restart, player.Origin().ID) // only the health check is connected
		time.Sleep(2 * time.Second)
		requireErr(t, "kick", player.closedByOrigin(), io.EOF)
		time.Sleep(8 * time.Second)
		f.mu.Lock()
		defer f.mu.Unlock()
		if n := len(f.conns[player.Origin().ID]); n != 3 {
			t.Errorf("%d connections; want the second renewed before the origin drops it", n)
		}
	})
}

// At a busy origin, some session always ends together with the idle connection.
func TestIdleLimitOfABusyOriginIsLearned(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		f.player()
		leaving := f.player()
		origin := leaving.Origin().ID

		time.Sleep(10300 * time.Millisecond)
		f.inflict(restart, origin) // only the health check is connected
		_ = leaving.closedByOrigin()
		time.Sleep(9 * time.Second)

		f.mu.Lock()
		defer f.mu.Unlock()
		if n := len(f.conns[origin]); n != 3 {
			t.Errorf("%d connections; want the second renewed before the origin drops it", n)
		}
	})
}

func TestPublisherAloneNoticesAHungOrigin(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		publisher := f.publisher()
		hung := publisher.Origin()
		time.Sleep(2300 * time.Millisecond)
		f.inflict(hang, hung.ID)
		time.Sleep(4 * time.Second)
		if publisher.changes.Load() == 0 || publisher.Targets().Role(hung.ID) != proxy.Gone {
			t.Fatal("the publisher was not told within 4 s")
		}
		began := time.Now()
		requireErr(t, "Recover", publisher.Recover(t.Context(), hung, proxy.ErrOriginLost), nil)
		if publisher.Origin().ID == hung.ID || time.Since(began) > 0 {
			t.Errorf("at %s after %s; want another origin at once", publisher.Origin().ID, time.Since(began))
		}
	})
}

// An origin may come back at once and pass its checks, but answer no request for a stream.
func TestSessionsLeaveAnOriginThatDoesNotAnswerTheirReturn(t *testing.T) {
	const stepTimeout = 10 * time.Second // longer than the place timeout

	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		publisher := f.publisher()
		player := f.player()
		mute := publisher.Origin()
		requireErr(t, "the publisher's return", publisher.Recover(t.Context(), mute, proxy.ErrOriginLost), nil)
		requireErr(t, "the player's return", player.Recover(t.Context(), mute, proxy.ErrOriginLost), nil)

		time.Sleep(stepTimeout)
		requireErr(t, "the publisher", publisher.Recover(t.Context(), mute, os.ErrDeadlineExceeded), nil)
		requireErr(t, "the player", player.Recover(t.Context(), mute, proxy.ErrOriginLost), nil)

		next := publisher.Origin()
		if next.ID == mute.ID || player.Origin().ID != next.ID {
			t.Fatalf("at %s and %s; want both at another origin than %s", next.ID, player.Origin().ID, mute.ID)
		}

		// If no origin answers, the publisher does not go round for ever.
		time.Sleep(stepTimeout)
		requireErr(t, "the second origin", publisher.Recover(t.Context(), next, os.ErrDeadlineExceeded), nil)
		time.Sleep(stepTimeout)
		requireErr(t, "the end", publisher.Recover(t.Context(), next, os.ErrDeadlineExceeded), proxy.ErrOriginLost)
	})
}

func TestRestartJustAfterAFailoverIsNoKick(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		publisher := f.publisher()
		time.Sleep(1100 * time.Millisecond) // just after a periodic check

		f.inflict(kill, publisher.Origin().ID)
		requireErr(t, "the failover", publisher.closedByOrigin(), nil)
		time.Sleep(50 * time.Millisecond)

		f.inflict(restart, publisher.Origin().ID)
		requireErr(t, "the restart", publisher.closedByOrigin(), nil)
	})
}

func TestPublisherOutlivesTheOldIDOfItsOrigin(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		publisher := f.publisher()
		old := publisher.Origin()
		time.Sleep(1500 * time.Millisecond) // between two periodic checks

		f.inflict(restart, old.ID)
		requireErr(t, "the return", publisher.closedByOrigin(), nil)

		renamed := routertest.StaticOrigin("new", old.Endpoints.RTMP[0], "")
		requireErr(t, "Register", f.balancer.Register(t.Context(), lb.Registration{Origin: renamed}), nil)
		requireErr(t, "Remove", f.balancer.Remove(t.Context(), old.ID), nil)
		time.Sleep(50 * time.Millisecond)

		requireErr(t, "the session", publisher.Context().Err(), nil)
		if publisher.Targets().Role(old.ID) != proxy.Gone {
			t.Error("the publisher is not told to leave the old id")
		}
		requireErr(t, "Recover", publisher.Recover(t.Context(), old, proxy.ErrOriginLost), nil)
	})
}

func TestPlayerThatNeverDialsNoticesAHungOrigin(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		player := f.player()
		f.inflict(hang, player.Origin().ID)
		time.Sleep(5 * time.Second)
		if player.changes.Load() == 0 {
			t.Error("the player was not told")
		}
	})
}

func TestFailoverDoesNotEjectARestartingOrigin(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		publisher := f.publisher()
		f.inflict(kill, publisher.Origin().ID)
		requireErr(t, "Recover", publisher.closedByOrigin(), nil)
		if ejected := f.router.Ejected(); len(ejected) > 0 {
			t.Errorf("ejected %v; want the origin usable as soon as it is up", ejected)
		}
	})
}

func TestRecoverGivesUpAtThePlaceTimeout(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		publisher := f.publisher()
		f.inflict(kill, "a", "b", "c")
		for _, o := range f.balancer.Origins() {
			f.balancer.Suspect(o.ID, io.EOF)
		}
		began := time.Now()
		requireErr(t, "Recover", publisher.closedByOrigin(), lb.ErrNoOrigin)
		if time.Since(began) != placeTimeout {
			t.Errorf("gave up after %s; want %s", time.Since(began), placeTimeout)
		}
	})
}

func TestDrainMovesSessionsWithAnOverlap(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		publisher := f.publisher()
		player := f.player()
		fixed := f.open(proxy.Request{})
		old := publisher.Origin().ID
		requireErr(t, "Evacuate", f.balancer.Evacuate(t.Context(), old, time.Time{}), nil)
		next := publisher.target(t, proxy.Joining)
		if len(player.Targets()) != 1 || fixed.Context().Err() != nil {
			t.Fatal("players must stay until the next origin has the stream")
		}
		publisher.Joined(next, nil)
		player.Joined(player.target(t, proxy.Joining), nil)
		requireErr(t, "session that cannot move", context.Cause(fixed.Context()), proxy.ErrMoved)
		publisher.Left(publisher.target(t, proxy.Leaving))
		synctest.Wait()
		_, sessions := f.router.Counts()
		if status, _ := f.balancer.Origin(old); status.Streams != 0 || sessions[next.ID] != 2 {
			t.Errorf("%d streams left, sessions at %v; want both at %s", status.Streams, sessions, next.ID)
		}
	})
}

// A drain may try the same origin again before the player has looked at its targets.
func TestPlayerReturnsFromAnOriginThatHasLostItsFeed(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		publisher := f.publisher()
		player := f.player()
		old := publisher.Origin().ID
		requireErr(t, "Evacuate", f.balancer.Evacuate(t.Context(), old, time.Time{}), nil)

		next := publisher.target(t, proxy.Joining)
		publisher.Joined(next, nil)
		player.Joined(player.target(t, proxy.Joining), nil)

		for _, o := range f.balancer.Origins() {
			if o.ID != old && o.ID != next.ID {
				requireErr(t, "Remove", f.balancer.Remove(t.Context(), o.ID), nil)
			}
		}

		time.Sleep(10 * time.Second)
		publisher.Joined(next, os.ErrDeadlineExceeded)
		publisher.target(t, proxy.Joining)

		requireErr(t, "Recover", player.closedByOrigin(), nil)
		if at := player.Origin().ID; at != old {
			t.Errorf("the player is at %s; want %s, which still has the stream", at, old)
		}
	})
}

func TestPlayersSpreadOverCopiesAndSurviveOne(t *testing.T) {
	withFleet(t, 2, func(t *testing.T, f *fleet) {
		t.Helper()
		publisher := f.publisher()
		first := publisher.Origin().ID
		second := publisher.target(t, proxy.Joining)
		publisher.Joined(second, nil)
		synctest.Wait()
		byOrigin := make(map[lb.OriginID]*client)
		for range 40 {
			c := f.player()
			byOrigin[c.Origin().ID] = c
		}
		for range 4 {
			if f.open(proxy.Request{Kind: "hls"}).Origin().ID != first || f.open(proxy.Request{Origin: second.ID}).Origin().ID != second.ID {
				t.Fatal("want HLS at the primary, and a connected client at its own copy")
			}
		}
		if len(byOrigin) != 2 {
			t.Fatalf("players use %d origins; want 2", len(byOrigin))
		}
		f.inflict(kill, first)
		began := time.Now()
		for _, c := range []*client{byOrigin[first], publisher} {
			requireErr(t, "Recover", c.closedByOrigin(), nil)
			if c.Origin().ID != second.ID || time.Since(began) > 0 {
				t.Errorf("at %s after %s; want the copy at once", c.Origin().ID, time.Since(began))
			}
		}
		publisher.target(t, proxy.Joining)
	})
}

func TestPlayersTakeTheCopyBeforeTheOriginIsDeclaredDown(t *testing.T) {
	withFleet(t, 2, func(t *testing.T, f *fleet) {
		t.Helper()
		publisher := f.publisher()
		publisher.Joined(publisher.target(t, proxy.Joining), nil)
		synctest.Wait()
		player := f.player()
		time.Sleep(300 * time.Millisecond) // between two periodic checks
		dead := player.Origin().ID
		isDown := func() bool {
			synctest.Wait()
			status, _ := f.balancer.Origin(dead)
			return status.State == lb.Down
		}
		f.inflict(kill, dead)
		requireErr(t, "Recover", player.closedByOrigin(), nil)
		if player.Origin().ID == dead || isDown() {
			t.Errorf("player at %s, %s is down: %t; want the player to move first", player.Origin().ID, dead, isDown())
		}
		time.Sleep(proxy.PlayersFirst)
		if !isDown() {
			t.Errorf("%s is still up after %s", dead, proxy.PlayersFirst)
		}
	})
}

// flickering hides the copies from one lookup, as when a dead origin loses its copy and gets a new one.
type flickering struct {
	lb.Balancer
	hide atomic.Bool
}

func (b *flickering) Lookup(s lb.Stream) (lb.Placement, lb.Origin, bool) {
	p, primary, placed := b.Balancer.Lookup(s)
	if b.hide.Swap(false) {
		p.Copies = nil
	}
	return p, primary, placed
}

func TestCopyThatComesBackIsNoKick(t *testing.T) {
	withFleet(t, 2, func(t *testing.T, f *fleet) {
		t.Helper()
		publisher := f.publisher()
		second := publisher.target(t, proxy.Joining)
		publisher.Joined(second, nil)
		time.Sleep(300 * time.Millisecond) // between two periodic checks
		balancer := &flickering{Balancer: f.balancer}
		f.router.SetBalancer(balancer)
		f.inflict(kill, second.ID)
		balancer.hide.Store(true)
		requireErr(t, "Recover", publisher.Recover(t.Context(), second, io.EOF), nil)
	})
}

func TestPlayersWaitOnlyForALostPublisher(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		publisher := f.publisher()
		player := f.player()
		publisher.End(proxy.ErrPublisherLost)
		requireErr(t, "player during the grace", player.closedByOrigin(), nil)
		if waited := player.wait(); waited.Round(time.Second) != grace {
			t.Errorf("waited %s; want %s", waited, grace)
		}
		f.publisher().End(proxy.ErrPublisherLost)
		f.publisher().End(nil)
		requireErr(t, "player after an unpublish", player.closedByOrigin(), io.EOF)
		if waited := player.wait(); waited > 100*time.Millisecond {
			t.Errorf("waited %s after an unpublish; want 100 ms", waited)
		}
	})
}

func TestEncoderReplacesOnlyASilentOne(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		first := f.publisher()
		time.AfterFunc(2*time.Second, func() { first.Count(1, 0) })
		f.publisher().End(proxy.ErrRefused)
		requireErr(t, "publisher that sends", first.Context().Err(), nil)
		began := time.Now()
		f.publisher()
		if time.Since(began) > 3500*time.Millisecond {
			t.Errorf("got in after %s; want 3 s of silence to be enough", time.Since(began))
		}
		requireErr(t, "silent publisher", context.Cause(first.Context()), proxy.ErrReplaced)
		isUnpublish := func(e lb.Event) bool { return e.Kind == lb.StreamUnpublish }
		if slices.Contains(f.hooks, "unpublish") || slices.ContainsFunc(f.balancer.History(stream), isUnpublish) {
			t.Errorf("hooks heard %v; want the stream to stay published", f.hooks)
		}
	})
}

func TestPublisherThatTheOriginTimesOutIsLost(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		publisher := f.publisher()
		player := f.player()
		time.Sleep(5 * time.Second)
		requireErr(t, "publisher", publisher.closedByOrigin(), io.EOF)
		requireErr(t, "player", player.closedByOrigin(), nil)
	})
}

// overtaken runs a function after the first Acquire, before its caller sees the lease.
type overtaken struct {
	lb.Balancer
	meanwhile func()
}

func (b *overtaken) Acquire(ctx context.Context, w lb.Want) (lb.Lease, error) {
	defer b.meanwhile()
	return b.Balancer.Acquire(ctx, w)
}

func (*overtaken) Suspect(lb.OriginID, error) {}

func TestPublisherFollowsPlayersThatFailOverFirst(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		publisher := f.publisher()
		dead := publisher.Origin().ID
		f.router.SetBalancer(&overtaken{f.balancer, sync.OnceFunc(func() {
			f.balancer.Suspect(dead, io.EOF)
			time.Sleep(time.Millisecond)
			_, err := f.balancer.Acquire(t.Context(), lb.Want{Stream: stream, Protocol: lb.RTMP})
			requireErr(t, "player", err, nil)
		})})
		f.inflict(kill, dead)
		requireErr(t, "publisher", publisher.closedByOrigin(), nil)
	})
}
