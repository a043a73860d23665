package netloop

import (
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"srsx/test/kit/proxytest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

func receive[T any](t *testing.T, from <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-from:
	case <-time.After(proxytest.Timeout):
		t.Fatal("the loop did not wake up")
	}
	return value
}

// startPoller waits a number of times, and reports the number of events each time.
func startPoller(t *testing.T, times int, pause, timeout time.Duration) (*poller, <-chan int) {
	t.Helper()
	p, err := newPoller(5 * time.Millisecond)
	if err != nil {
		t.Fatal(err)
	}
	counts := make(chan int)
	go func() {
		defer p.close()
		for range times {
			counts <- len(p.wait(pause, timeout))
		}
	}()
	return p, counts
}

// Gaps of 0 to 10 ms cover both ways to sleep.
func TestEventsAreFoundAfterAnyGap(t *testing.T) {
	t.Parallel()
	const times = 300
	for _, pause := range []time.Duration{0, time.Millisecond} {
		p, counts := startPoller(t, times, pause, 0)
		for i := range times {
			time.Sleep(time.Duration(i%100) * 100 * time.Microsecond)
			p.wake()
			if n := receive(t, counts); n != 1 {
				t.Fatalf("%d events; want 1", n)
			}
		}
	}
}

func TestWaitTimesOut(t *testing.T) {
	if _, counts := startPoller(t, 1, 0, 20*time.Millisecond); receive(t, counts) != 0 {
		t.Error("got an event; want none")
	}
}

func TestRawSleepDoesNotBlockGarbageCollection(t *testing.T) {
	p, err := newPoller(time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer p.close()

	woken := make(chan bool)
	go func() { woken <- p.poll(time.Minute) }()

	runtime.GC()
	p.wake()

	if !receive(t, woken) {
		t.Error("the collection waited until the sleep had timed out")
	}
}

// The runtime signals a goroutine that has held its processor for 10 ms.
func TestSignalsDoNotShortenAPause(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(8)) // a poller never takes the last processor

	const pause = 5 * time.Millisecond
	p, err := newPoller(pause)
	if err != nil {
		t.Fatal(err)
	}
	defer p.close()

	for range 40 {
		p.wake()
		began := time.Now()
		p.wait(pause, 0)

		if took := time.Since(began); took < pause {
			t.Fatalf("a pause of %v ended after %v", pause, took)
		}
	}
}

func TestEventWhileParkingIsNotLost(t *testing.T) {
	const times, others = 20_000, 1000
	rawSleepers.Add(others) // forces the poller to park each time
	defer rawSleepers.Add(-others)
	p, counts := startPoller(t, times, 0, 0)
	for range times {
		for began, pause := time.Now(), rand.N(20*time.Microsecond); time.Since(began) < pause; {
		}
		p.wake()
		receive(t, counts)
	}
}
