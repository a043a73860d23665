package replicated_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/test/kit/lbtest"
)

func publisher(name string) lb.Want {
	return lb.Want{Stream: want(name).Stream, Publish: true, Movable: true}
}

func twoCopies() fsm.Policy { return fsm.Policy{Rules: []fsm.Rule{{Match: "*/*/*", Copies: 2}}} }

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// moveFixture has three peers. The second one publishes a stream on x, and y is empty.
type moveFixture struct {
	*testing.T
	all    []*peer
	lease  lb.Lease
	stream lb.Stream
}

func withPublisher(t *testing.T, w lb.Want, test func(f moveFixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		all := peers(t, 3)
		registerOrigins(t, all[0].Balancer, "x")
		l := acquire(t, all[1], w)
		registerOrigins(t, all[0].Balancer, "y")
		test(moveFixture{t, all, l, w.Stream})
	})
}

func (f moveFixture) expectAfter(d time.Duration, origins string) {
	f.Helper()
	after(d)
	if got := lbtest.OriginsOf(f.all[0].Balancer, f.stream); got != origins {
		f.Fatalf("the stream is on %q; want %q", got, origins)
	}
}

func (f moveFixture) evacuate() {
	f.Helper()
	must(f.T, f.all[2].Evacuate(f.Context(), "x", time.Time{}))
}

func TestDrainAndEndedFeedMoveNothing(t *testing.T) {
	withPublisher(t, publisher("s"), func(f moveFixture) {
		f.all[1].FeedStarted(f.lease, "x")
		f.all[1].FeedEnded(f.lease, "x", io.EOF)
		must(f.T, f.all[0].Adopt(f.Context(), "y", want("found").Stream), f.all[0].Drain(f.Context(), "x", time.Time{}))
		f.expectAfter(time.Minute, "x")
	})
}

func TestFixedPublisherAtAnotherPeerIsMoved(t *testing.T) {
	withPublisher(t, lb.Want{Stream: want("s").Stream, Publish: true}, func(f moveFixture) {
		must(f.T, f.all[2].Move(f.Context(), f.stream, "y"))
		f.expectAfter(0, "y")
		if len(f.all[1].Endings()) != 1 {
			f.Error("the publisher was not told to reconnect")
		}
	})
}

func TestMoveBackCancelsAMove(t *testing.T) {
	withPublisher(t, publisher("s"), func(f moveFixture) {
		ctx, cancel := context.WithTimeout(f.Context(), time.Second)
		defer cancel()
		must(f.T, f.all[2].Move(ctx, f.stream, "y"))
		f.expectAfter(0, "x y:joining")
		must(f.T, f.all[2].Move(f.Context(), f.stream, "x"))
		f.expectAfter(0, "x")
	})
}

func TestMoveEndsWhenThePublishersPeerDies(t *testing.T) {
	withPublisher(t, publisher("s"), func(f moveFixture) {
		f.evacuate()
		f.expectAfter(time.Second, "x y:joining")
		f.all[1].disconnect()
		f.expectAfter(12*time.Second, "y")
	})
}

func TestNextLeaderEnforcesTheDeadlines(t *testing.T) {
	withPublisher(t, publisher("s"), func(f moveFixture) {
		if err := f.all[2].Move(f.Context(), f.stream, "y"); !errors.Is(err, lb.ErrConflict) {
			f.Errorf("Move without a key frame = %v; want ErrConflict", err)
		}
		f.evacuate()
		f.all[0].SetLeader(true) // a new term
		f.expectAfter(time.Second, "x y:joining")
		f.all[1].disconnect()
		f.all[1].FeedStarted(f.lease, "y")
		after(time.Second)
		f.all[1].reconnect()
		f.expectAfter(time.Second, "y x:leaving")
		f.all[0].SetLeader(true)
		f.expectAfter(lb.LeaveTimeout, "y")
	})
}

func TestRefusedPublisherIsNotOfferedAround(t *testing.T) {
	withPublisher(t, publisher("s"), func(f moveFixture) {
		registerOrigins(f.T, f.all[0].Balancer, "z")
		f.evacuate()
		var asked []lb.OriginID
		for range 60 {
			after(time.Second)
			if p, _, _ := f.all[1].Lookup(f.stream); len(p.Copies) > 0 {
				asked = append(asked, p.Copies[0].Origin)
				f.all[1].FeedEnded(f.lease, p.Copies[0].Origin, lb.ErrRefused)
			}
		}
		f.expectAfter(0, "x")
		if len(asked) != 3 || len(slices.Compact(slices.Clone(asked))) != 1 {
			f.Errorf("asked %v in a minute; want one origin three times", asked)
		}
	})
}

func TestDrainGoesPastAnOriginWithAnotherPassphrase(t *testing.T) {
	withPublisher(t, publisher("s"), func(f moveFixture) {
		f.evacuate()
		f.expectAfter(time.Second, "x y:joining")
		registerOrigins(f.T, f.all[0].Balancer, "z")

		f.all[1].FeedEnded(f.lease, "y", lb.ErrPassphrase)
		f.expectAfter(12*time.Second, "x z:joining")
	})
}

func TestCopiesSurviveASecondPublisherAndARestore(t *testing.T) {
	withPublisher(t, publisher("s"), func(f moveFixture) {
		var backup bytes.Buffer
		f.all[0].View(func(s *fsm.State) { _, _ = s.Snapshot().WriteTo(&backup) })
		f.all[1].SetPolicy(twoCopies())
		f.expectAfter(time.Second, "x y:joining")
		f.all[1].FeedStarted(f.lease, "y")
		second := acquire(f.T, f.all[2], lb.Want{Stream: f.stream, Publish: true})
		after(time.Second)
		f.all[2].Release(second)
		f.expectAfter(5*time.Second, "x y:live")
		f.all[0].log.restore(f.T, backup.Bytes())
		f.expectAfter(5*time.Second, "x y:live")
		f.all[1].FeedEnded(f.lease, "x", io.EOF)
		f.expectAfter(time.Second, "y x:joining")
	})
}

func TestFoundStreamEndsOnlyForAnAcceptedPublisher(t *testing.T) {
	withPublisher(t, want("s"), func(f moveFixture) {
		must(f.T, f.all[0].Adopt(f.Context(), "x", f.stream))
		f.all[1].disconnect() // the peer of a player
		refused := acquire(f.T, f.all[2], publisher("s"))
		after(time.Second)
		f.all[2].Release(refused)
		after(2 * time.Minute)
		if p, _, _ := f.all[0].Lookup(f.stream); !p.Found() || !p.Publishing {
			f.Errorf("placement = %+v; want it found and published", p)
		}
		acquire(f.T, f.all[2], publisher("s"))
		after(3 * time.Second)
		if p, _, _ := f.all[0].Lookup(f.stream); p.Found() || !p.Publishing {
			f.Errorf("placement = %+v; want it published through srsx", p)
		}
	})
}

func TestCrowdIsPacedAndSpread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := peers(t, 2)
		registerOrigins(t, all[0].Balancer, "x")
		for i := range 1000 {
			acquire(t, all[i%2], publisher(strconv.Itoa(i)))
		}
		registerOrigins(t, all[0].Balancer, "y", "z")
		must(t, all[0].Evacuate(t.Context(), "x", time.Time{}))
		for _, step := range []struct{ seconds, least, most int }{{2, 50, 100}, {15, 490, 510}} {
			after(time.Duration(step.seconds) * time.Second)
			for _, o := range all[0].Origins()[1:] {
				if o.Streams < step.least || o.Streams > step.most {
					t.Errorf("%s has %d streams; want %+v", o.ID, o.Streams, step)
				}
			}
		}
	})
}
