//go:build linux

package chaos

import (
	"context"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
)

// What srsx status promises.
const (
	longestUnnoticed = 15 * time.Second // that a client suffers
	longestAlarm     = 2 * time.Minute  // after the repair
)

// askStatus runs srsx status at a peer that should answer.
func (f *Fleet) askStatus(tb testing.TB) (screen string, isFine bool) {
	present := f.present()
	if len(present) == 0 {
		return "no peer runs", false
	}

	out, errs, _ := f.peer(present[rand.IntN(len(present))]).CLI(tb, "status")

	return out + errs, strings.HasPrefix(out, "Everything is fine") || strings.HasPrefix(out, "No problem")
}

// witness compares srsx status with what the clients get.
type witness struct {
	tb        testing.TB
	fleet     *Fleet
	media     *media
	newcomers *newcomers
}

func (w witness) run(ctx context.Context) {
	for ; ctx.Err() == nil; wait(ctx, time.Second) {
		client, since := w.longestWait()
		waited := time.Since(since)
		if waited <= longestUnnoticed {
			continue
		}

		screen, isFine := w.fleet.askStatus(w.tb) //nolint:contextcheck // the command ends with the test
		_, stillSince := w.longestWait()
		if isFine && stillSince.Equal(since) {
			w.fleet.violated("%s has got nothing for %v, but status says:\n%s", client, waited, screen)
			return
		}
	}
}

// longestWait returns the client that has gone without service for the longest time.
func (w witness) longestWait() (client string, since time.Time) {
	client = "the player of a new stream"
	since = w.newcomers.lastAdmission()

	if refused := w.fleet.refusedSince.Load(); refused != nil && refused.Before(since) {
		client = "a new encoder"
		since = *refused
	}

	for _, p := range w.media.players {
		if at := p.snapshot().at; at.Before(since) {
			client = "a player of " + p.of.name
			since = at
		}
	}

	return client, since
}

// awaitFine records a violation unless the alarm ends in time.
func (f *Fleet) awaitFine(tb testing.TB, repaired time.Time) {
	for {
		screen, isFine := f.askStatus(tb)
		if isFine {
			tb.Logf("status is fine %v after the repair", time.Since(repaired).Round(time.Second))
			return
		}

		if time.Since(repaired) > longestAlarm {
			f.violated("%v after the repair, status says:\n%s", longestAlarm, screen)
			return
		}

		pause(tb, 2*time.Second)
	}
}

// EmptyPool lets an encoder publish to a pool without origins. All peers and origins are healthy, so only the
// refusals show the fault.
func EmptyPool() Nemesis {
	return Nemesis{Name: "a pool is empty", Duration: longestUnnoticed + 5*time.Second, Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		to := mediatest.Target{Addr: f.peer(0).RTMP, From: f.clientHost, App: srtApp} // only a soak has origins for it

		return inBackground(tb, func(ctx context.Context) {
			f.refusedSince.Store(new(time.Now()))
			defer f.refusedSince.Store(nil)

			for ; ctx.Err() == nil; wait(ctx, 2*time.Second) {
				c, err := connect(ctx, to, func(c *mediatest.Client) error { return c.Publish("cam") })
				if err == nil {
					c.Close()
					f.violated("an empty pool has taken a stream")
				}
			}
		})
	}}
}
