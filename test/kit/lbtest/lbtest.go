// Package lbtest is the contract test suite of lb.Balancer.
package lbtest

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/liveness"
	"srsx/test/kit/waittest"
)

const (
	// timeout allows for a busy machine and for placements to expire.
	timeout = time.Minute
	// refusalTimeout is short, because a refused Acquire waits until its deadline.
	refusalTimeout = 500 * time.Millisecond
)

// subject is the balancer under test, with a source of origins that it can probe.
type subject struct {
	lb.Balancer
	newOrigin func(t *testing.T, id string) (o lb.Origin, kill func())
}

// Run runs the contract in real time, with real probes. open returns a balancer
// without origins; Run closes it.
func Run(t *testing.T, open func(t *testing.T) lb.Balancer) {
	forEachTest(t, func(t *testing.T, test contractTest) { test.run(t, subject{open(t), Origin}) })
}

// RunWithFakeClock runs each test in a synctest bubble. The balancer must use probe.
func RunWithFakeClock(t *testing.T, open func(t *testing.T, probe liveness.Prober) lb.Balancer) {
	forEachTest(t, func(t *testing.T, test contractTest) {
		synctest.Test(t, func(t *testing.T) {
			var origins fakeOrigins
			test.run(t, subject{open(t, origins.probe), origins.start})
		})
	})
}

type contractTest func(*testing.T, subject)

func (test contractTest) run(t *testing.T, b subject) {
	t.Cleanup(func() { _ = b.Close() })
	test(t, b)
}

func forEachTest(t *testing.T, run func(*testing.T, contractTest)) {
	for name, test := range map[string]contractTest{
		"FirstPlacementWins":                  firstPlacementWins,
		"BurstIsBalanced":                     burstIsBalanced,
		"WeightsDivideTheStreams":             weightsDivideTheStreams,
		"StateReturnsToZero":                  stateReturnsToZero,
		"ViewerHoldsAfterPublisherLeft":       viewerHoldsAfterPublisherLeft,
		"InheritedSessionHolds":               inheritedSessionHolds,
		"AcquireWaitsForAnOrigin":             acquireWaitsForAnOrigin,
		"NoOriginNamesTheReasons":             noOriginNamesTheReasons,
		"AvoidKeepsPlacedStreams":             avoidKeepsPlacedStreams,
		"AbandonUndoesOnlyUnsharedPlacement":  abandonUndoesOnlyUnsharedPlacement,
		"DownOriginsStreamIsReplaced":         downOriginsStreamIsReplaced,
		"NewIncarnationLosesItsPlacements":    newIncarnationLosesItsPlacements,
		"SessionOnRestartedOriginKeepsStream": sessionOnRestartedOriginKeepsStream,
		"LiveServerIDIsNotTakenOver":          liveServerIDIsNotTakenOver,
		"DrainTakesNoNewStreams":              drainTakesNoNewStreams,
		"MoveAndForgetAreReported":            moveAndForgetAreReported,
		"ListReturnsPages":                    listReturnsPages,
		"CapsHold":                            capsHold,
		"PlanAgreesWithDrain":                 planAgreesWithDrain,
		"ExplainAgreesWithAcquire":            explainAgreesWithAcquire,
		"UnknownNamesAreNotFound":             unknownNamesAreNotFound,
		"CloseEndsEverything":                 closeEndsEverything,
		"MoveOverlaps":                        moveOverlaps,
		"RefusedMoveKeepsTheStream":           refusedMoveKeepsTheStream,
		"MoveEndsFixedPublisher":              moveEndsFixedPublisher,
		"MoveOutlivesItsPublisher":            moveOutlivesItsPublisher,
		"EvacuationSpreadsStreams":            evacuationSpreadsStreams,
		"EvacuationWaitsForAnOrigin":          evacuationWaitsForAnOrigin,
		"DeadlineProtectsFixedSessions":       deadlineProtectsFixedSessions,
		"CopiesSharePlayers":                  copiesSharePlayers,
		"CopyTakesOverAndIsRepaired":          copyTakesOverAndIsRepaired,
		"FailedFeedIsReplaced":                failedFeedIsReplaced,
		"ItemsAreComparedAndSet":              itemsAreComparedAndSet,
		"RebalanceFillsANewOrigin":            rebalanceFillsANewOrigin,
		"RebalanceSparesFixedClient":          rebalanceSparesAClientThatCannotMove,
		"CapacityFollowsTheAudience":          capacityFollowsTheAudience,
		"NearComesBeforeFar":                  nearComesBeforeFar,
		"FoundStreamsAreHeld":                 foundStreamsAreHeld,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(t, test)
		})
	}
}

// Origin returns an origin on a loopback port and a function that kills it.
func Origin(t *testing.T, id string) (lb.Origin, func()) {
	t.Helper()
	ln, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must(t, err)
	var accepting sync.WaitGroup
	accepting.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			_ = conn.Close()
		}
	})

	stop := func() {
		syscall.ForkLock.RLock() // a forked child would keep the port open until it runs its program
		_ = ln.Close()
		syscall.ForkLock.RUnlock()

		accepting.Wait()
	}
	t.Cleanup(stop)
	return originAt(id, ln.Addr().String()), stop
}

func originAt(id, addr string) lb.Origin {
	return lb.Origin{
		ID:          lb.OriginID(id),
		Incarnation: lb.Incarnation{Server: id, Service: "s1", PID: "1"},
		IP:          "127.0.0.1",
		Endpoints:   lb.Endpoints{RTMP: []string{addr}},
		Weight:      lb.DefaultWeight,
	}
}

// fakeOrigins are origins without sockets.
type fakeOrigins struct {
	count int
	dead  sync.Map // by address
}

func (f *fakeOrigins) start(_ *testing.T, id string) (o lb.Origin, kill func()) {
	f.count++
	addr := "origin.invalid:" + strconv.Itoa(f.count)
	return originAt(id, addr), func() { f.dead.Store(addr, true) }
}

func (f *fakeOrigins) probe(_ context.Context, o lb.Origin) error {
	if _, dead := f.dead.Load(o.Endpoints.RTMP[0]); dead {
		return errors.New("connection refused")
	}
	return nil
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func register(t *testing.T, b subject, o lb.Origin) {
	t.Helper()
	must(t, b.Register(t.Context(), lb.Registration{Origin: o}))
}

func addOrigins(t *testing.T, b subject, ids ...string) {
	t.Helper()
	for _, id := range ids {
		o, _ := b.newOrigin(t, id)
		register(t, b, o)
	}
}

func stream(name string) lb.Stream {
	return lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name}
}

func want(name string) lb.Want { return lb.Want{Stream: stream(name), Protocol: lb.RTMP} }

func acquire(t *testing.T, b subject, w lb.Want) lb.Lease {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	l, err := b.Acquire(ctx, w)
	if err != nil {
		t.Fatalf("Acquire(%s): %v", w.Stream, err)
	}
	return l
}

// refusal returns why a stream is not placed. It retries if a busy machine made Acquire time out
// before the decision.
func refusal(t *testing.T, b subject, w lb.Want) (err error) {
	t.Helper()
	waittest.Eventually(t, "a decision on "+w.Stream.Name, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), refusalTimeout)
		defer cancel()
		_, err = b.Acquire(ctx, w)
		return !errors.Is(err, lb.ErrUndecided)
	})
	return err
}
