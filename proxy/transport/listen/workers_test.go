package listen_test

import (
	"net"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy/transport/listen"
)

func TestWorkersAreReusedUntilTheyAreIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const busy = 100 // far more than the goroutines that other tests leave
		var served atomic.Int32
		workers := listen.NewWorkers(func(net.Conn) {
			time.Sleep(100 * time.Millisecond)
			served.Add(1)
		})
		before := runtime.NumGoroutine()
		crowd := func() {
			for range busy {
				workers.Go(nil)
			}
		}
		for round := range 3 {
			crowd()
			time.Sleep(101 * time.Millisecond)
			if n := runtime.NumGoroutine() - before; int(served.Load()) != (round+1)*busy || n < busy/2 || n > busy*3/2 {
				t.Fatalf("round %d: %d served, %d goroutines; want the same %d for each round", round, served.Load(), n, busy)
			}
		}
		time.Sleep(2 * time.Second)
		if n := runtime.NumGoroutine() - before; n > busy/2 {
			t.Errorf("%d goroutines at rest; want none", n)
		}
		crowd()
		workers.Close()
		if served.Load() != 4*busy {
			t.Errorf("Close returned after %d of %d connections", served.Load(), 4*busy)
		}
	})
}
