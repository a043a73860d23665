//go:build linux

package chaos

import (
	"testing"
	"time"

	"srsx/test/origintest"
)

// RestartOrigins restarts the two media origins in turn, three times each.
func RestartOrigins() Nemesis {
	return Nemesis{Name: "origins restart in turns", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		f.markMediaHarmed()
		for i := range 6 {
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

// PauseOrigin suspends an origin, which later goes on with the connections that it had.
func PauseOrigin() Nemesis {
	return Nemesis{Name: "SIGSTOP of an origin", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		f.markMediaHarmed()
		f.media[0].Hang()
		return f.media[0].Resume
	}}
}
