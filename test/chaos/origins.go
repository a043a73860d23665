//go:build linux

package chaos

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
)

// RestartOrigins restarts the two media origins in turn, twice each. A fifth failure under a stream may pause
// it as a suspect, which test/simulation checks.
func RestartOrigins() Nemesis {
	return Nemesis{Name: "origins restart in turns", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		f.markMediaHarmed()
		for i := range 4 {
			f.media[i%len(f.media)].Restart(tb)
			pause(tb, time.Second)
		}
		return func() {}
	}}
}

// HangOrigins restarts an origin, which then accepts connections but ignores stream requests.
func HangOrigins() Nemesis {
	return Nemesis{Name: "an origin hangs after connect", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		f.markMediaHarmed()
		o := f.media[0]
		o.Behave(origintest.Script{SilentAt: origintest.AtStream})
		o.Restart(tb)
		return func() { o.Behave(origintest.Script{}) }
	}}
}

// IgnoreReturns is like [HangOrigins], but the origin is never down. So all its sessions come back to it.
func IgnoreReturns() Nemesis {
	return Nemesis{Name: "an origin drops its clients and ignores their return", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		f.markMediaHarmed()
		o := f.media[0]
		o.Behave(origintest.Script{SilentAt: origintest.AtStream})
		o.DropClients()
		return func() { o.Behave(origintest.Script{}) }
	}}
}

// PauseOrigin suspends an origin, which later goes on with the connections that it had.
func PauseOrigin() Nemesis {
	return Nemesis{Name: "SIGSTOP of an origin", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		f.markMediaHarmed()
		f.media[0].Hang()
		return f.media[0].Resume
	}}
}

// expectOrigin records a violation unless an origin gets one of the states. A forgotten one has "".
func (f *Fleet) expectOrigin(tb testing.TB, id string, states ...string) {
	tb.Helper()
	f.expect(waitTimeout, fmt.Sprintf("origin %s is one of %q", id, states), func() bool {
		return slices.Contains(states, f.peer(f.present()[0]).Origins(tb)[id].State)
	})
}

// RecreateOrigin restarts an origin with a new server id, as a container without a volume.
func RecreateOrigin() Nemesis {
	return Nemesis{Name: "an origin returns with a new id", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		f.markMediaHarmed()
		o := f.media[0]
		former := o.Server()
		o.Recreate(tb)
		return func() {
			f.expectOrigin(tb, o.Server(), "up")
			f.expectOrigin(tb, former, "down", "")
		}
	}}
}

// SilencePort lets an origin answer no new RTMP client, while its connections and heartbeats go on.
func SilencePort() Nemesis {
	return Nemesis{Name: "a port of an origin falls silent", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		f.markMediaHarmed()
		o := f.media[0]
		o.Behave(origintest.Script{SilentAt: origintest.AtAccept})
		f.expect(waitTimeout, "every stream takes new players again", func() bool { return f.playsAll(tb.Context()) })
		f.expectOrigin(tb, o.Server(), "down")
		return func() {
			o.Behave(origintest.Script{})
			f.expectOrigin(tb, o.Server(), "up")
		}
	}}
}

// playsAll reports whether a new player is accepted for each stream that carries media.
func (f *Fleet) playsAll(ctx context.Context) bool {
	var players errgroup.Group
	for i := range encoders {
		players.Go(func() error {
			at := mediatest.Target{Addr: f.peer(i % fleetSize).RTMP, From: f.clientHost, App: mediaApp}
			c, err := connect(ctx, at, func(c *mediatest.Client) error { return c.Play(fmt.Sprintf("cam%d", i)) })
			if err == nil {
				c.Close()
			}
			return err
		})
	}
	return players.Wait() == nil
}

// VanishOrigin lets the host of an origin drop all packets, as one that was deleted.
func VanishOrigin() Nemesis {
	return Nemesis{Name: "the host of an origin vanishes", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		f.markMediaHarmed()
		f.mediaHosts[0].Cut(tb, f.hosts...)
		f.media[0].Kill()
		f.expect(waitTimeout, "every stream takes new players again", func() bool { return f.playsAll(tb.Context()) })
		return func() {
			f.mediaHosts[0].Heal(tb)
			f.media[0].Restart(tb)
			f.expectOrigin(tb, f.media[0].Server(), "up")
		}
	}}
}

// CutOffOrigin cuts one peer off from one origin, which stays up for the others.
func CutOffOrigin() Nemesis {
	return Nemesis{Name: "one peer loses an origin", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		const lonely = fleetSize - 1 // no heartbeat goes to it
		f.markMediaHarmed()
		f.markHarmed(lonely)
		f.mediaHosts[0].Cut(tb, f.hosts[lonely])
		return func() {
			f.expectOrigin(tb, f.media[0].Server(), "up")
			f.mediaHosts[0].Heal(tb)
		}
	}}
}
