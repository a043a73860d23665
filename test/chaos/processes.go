//go:build linux

package chaos

import (
	"context"
	"syscall"
	"testing"
	"time"
)

// KillLeader kills the leader.
func KillLeader() Nemesis {
	return Nemesis{Name: "kill -9 of the leader", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		return f.kill(tb, f.leader(tb))
	}}
}

// KillMajority kills a majority of the voters, including the leader.
func KillMajority() Nemesis {
	return Nemesis{Name: "kill -9 of a majority", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		voters := f.voters(tb)
		return f.kill(tb, voters[:len(voters)/2+1]...)
	}}
}

// KillAll kills all peers at once.
func KillAll() Nemesis {
	return Nemesis{Name: "kill -9 of all", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		return f.kill(tb, f.present()...)
	}}
}

// kill sends SIGKILL to peers. Calling end restarts them.
func (f *Fleet) kill(tb testing.TB, peers ...int) (end func()) {
	tb.Helper()
	f.markHarmed(peers...)
	f.markAway(peers...)
	for _, i := range peers {
		f.signal(i, syscall.SIGKILL)
	}
	return func() {
		for _, i := range peers {
			f.peer(i).Kill() // waits for the exit
			f.restart(tb, i)
		}
	}
}

// signal ignores errors because the peer may have exited.
func (f *Fleet) signal(i int, s syscall.Signal) { _ = syscall.Kill(f.peer(i).PID(), s) }

// RestartAll stops all peers gracefully and restarts them.
func RestartAll() Nemesis {
	return Nemesis{Name: "restart of all at once", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		all := f.present()
		f.markHarmed(all...)
		for _, i := range all {
			f.signal(i, syscall.SIGTERM)
		}
		for _, i := range all {
			f.awaitExit(tb, i)
			f.restart(tb, i)
		}
		return func() {}
	}}
}

// awaitExit waits for peer i to exit with status 0.
func (f *Fleet) awaitExit(tb testing.TB, i int) {
	tb.Helper()
	if code := f.peer(i).Code(tb, waitTimeout); code != 0 {
		f.violated("%s exited with status %d on a graceful stop", f.peer(i).Node, code)
	}
}

// PauseLeader suspends the leader with SIGSTOP.
func PauseLeader() Nemesis {
	return Nemesis{Name: "SIGSTOP of the leader", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		return f.pause(f.leader(tb))
	}}
}

// PauseFollower suspends a voting follower with SIGSTOP.
func PauseFollower() Nemesis {
	return Nemesis{Name: "SIGSTOP of a follower", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		return f.pause(f.voters(tb)[1])
	}}
}

// pause suspends a peer. Its sessions wait, and must lose nothing.
func (f *Fleet) pause(i int) (end func()) {
	f.markAway(i)
	f.signal(i, syscall.SIGSTOP)
	return func() {
		f.signal(i, syscall.SIGCONT)
		f.markPresent(i)
	}
}

// Starve lets the leader run a tenth of the time, as on an oversubscribed host.
func Starve() Nemesis {
	return Nemesis{Name: "CPU starvation of the leader", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		const period, share = 100 * time.Millisecond, 10 // the peer runs for period/share
		i := f.leader(tb)
		return inBackground(tb, func(ctx context.Context) {
			defer f.signal(i, syscall.SIGCONT)
			for ctx.Err() == nil {
				f.signal(i, syscall.SIGSTOP)
				time.Sleep(period - period/share)
				f.signal(i, syscall.SIGCONT)
				time.Sleep(period / share)
			}
		})
	}}
}
