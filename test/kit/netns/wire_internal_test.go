//go:build linux

package netns

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestWireDelaysLosesAndLimits(t *testing.T) {
	const sent = 10_000 // of 1,000 bits each

	for name, c := range map[string]struct {
		Conditions

		after       time.Duration
		least, most int64
	}{
		"on the way": {Conditions{RoundTrip: time.Second}, 490 * time.Millisecond, 0, 0},
		"arrived":    {Conditions{RoundTrip: time.Second, TCPLoss: 100}, 510 * time.Millisecond, sent, sent},
		"loss":       {Conditions{UDPLoss: 50}, time.Second, 4500, 5500},
		"rate":       {Conditions{Rate: 1e6}, 102 * time.Millisecond, 100, 100},
		"full queue": {Conditions{Rate: 1e6}, time.Second, 201, 201},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var arrived atomic.Int64
				w := newWire(c.Conditions, func(packet) { arrived.Add(1) })
				go w.deliver(t.Context())
				t.Cleanup(func() { time.Sleep(2 * resolution) })

				for range sent {
					w.send(make(packet, 125))
				}

				time.Sleep(c.after)
				if got := arrived.Load(); got < c.least || got > c.most {
					t.Errorf("%d packets have arrived; want %d to %d", got, c.least, c.most)
				}
			})
		})
	}
}
