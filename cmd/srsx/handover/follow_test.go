package handover

import (
	"context"
	"errors"
	"io"
	"sync"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/test/kit/routertest"
	"srsx/test/kit/waittest"
)

func TestOldSessionFollowsItsStream(t *testing.T) {
	t.Parallel()
	old := start(t, nil)
	stream := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "s"}
	register := func(p process, id lb.OriginID) {
		if err := p.balancer.Register(t.Context(), lb.Registration{Origin: routertest.StaticOrigin(id, "127.0.0.1:1", "")}); err != nil {
			t.Fatal(err)
		}
	}
	register(old, "a")
	encoder, err := old.router.Open(t.Context(), proxy.Request{Stream: stream, Protocol: lb.RTMP, Kind: "rtmp", Publish: true, Movable: true})
	if err != nil {
		t.Fatal(err)
	}
	encoder.Watch(func() {
		for _, target := range encoder.Targets() {
			switch target.Role {
			case proxy.Joining:
				encoder.Joined(target.Origin, nil)
			case proxy.Leaving:
				encoder.Left(target.Origin)
			default:
			}
		}
	})
	next := restart(t, restart(t, old))
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _ = next.router.Run(t.Context()) })
	awaitAt := func(id lb.OriginID) {
		waittest.Eventually(t, "stream and mirror are at "+string(id), func() bool {
			p, _, _ := next.balancer.Lookup(stream)
			_, sessions := next.router.Counts()
			return p.Origin == id && p.Publishing && len(p.Copies) == 0 && sessions[id] == 1
		})
	}

	register(next, "b")
	err = next.balancer.Evacuate(t.Context(), "a", time.Time{})
	if err != nil {
		t.Fatal(err)
	}
	awaitAt("b")

	register(next, "c")
	err = encoder.Recover(t.Context(), encoder.Origin(), io.EOF)
	if err != nil {
		t.Fatal(err)
	}
	awaitAt("c")

	encoder.End(proxy.ErrPublisherLost)
	waittest.Eventually(t, "the mirror is gone and the grace runs", func() bool {
		return len(next.router.Sessions()) == 0 && next.placement(t, "s").Publishing
	})
}

func TestOldEncoderEndsWithItsShow(t *testing.T) {
	t.Parallel()

	old := start(t, nil)
	err := old.balancer.Register(t.Context(), lb.Registration{Origin: routertest.StaticOrigin("a", "127.0.0.1:1", "")})
	if err != nil {
		t.Fatal(err)
	}

	encoder := old.open(t, "private", true)
	defer encoder.End(nil)

	next := restart(t, old)
	err = encoder.ConfirmShow(t.Context())
	if err != nil {
		t.Fatalf("a further connection in the same show: %v", err)
	}

	next.shows.Begin(t.Context(), lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "private"}, "another")

	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _ = next.router.Run(t.Context()) })

	waittest.Eventually(t, "the encoder is ended", func() bool { return errors.Is(context.Cause(encoder.Context()), proxy.ErrNextShow) })
}

func TestReportsAreSentBeforeTheProcessExits(t *testing.T) {
	t.Parallel()
	exited, exit := context.WithCancel(t.Context())
	exit()
	reports := newOutbox[int]()
	reports.add(1)
	<-reports.wake // the exit has won the race with the signal
	var sent []int
	reports.run(exited, func(batch []int) { sent = append(sent, batch...) })
	if len(sent) != 1 {
		t.Errorf("sent %v; want the queued report", sent)
	}
}
