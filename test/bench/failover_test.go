//go:build full

package bench

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"srsx/test/kit/peertest"
)

// recoveryPause separates a peer's return from the next fault.
const recoveryPause = time.Second

// failover measures how long new streams wait when the leader ends.
func failover(b *testing.B, r *report) {
	f := startFleet(b)
	c := r.table("wait of a new stream")

	for _, fault := range []struct {
		what   string
		times  int
		limit  float64 // ms
		outage func() time.Duration
	}{
		{"the leader is killed", 9, 50, func() time.Duration { return f.terminate(b, syscall.SIGKILL) }},
		{"the leader shuts down", 3, 50, func() time.Duration { return f.terminate(b, syscall.SIGTERM) }},
		{"the leader freezes", 3, 1500, func() time.Duration { return f.halt(b) }},
	} {
		row := comparison{what: fmt.Sprintf("%s (%d rounds)", fault.what, fault.times), unit: "ms", wanted: []target{{limit: fault.limit}}}
		for range fault.times {
			time.Sleep(recoveryPause)
			row.record(relaySrsx, fault.outage().Seconds()*1000)
		}
		c.add(row)
	}
}

// terminate signals the leader, restarts it and returns the outage.
func (f *fleet) terminate(b *testing.B, s syscall.Signal) time.Duration {
	b.Helper()
	var lost *peertest.Peer
	longest := f.outage(b, func(leader *peertest.Peer) {
		lost = leader
		leader.Signal(b, s)
	}, 500*time.Millisecond)
	lost.Kill()
	f.restart(b, lost)
	return longest
}

// halt stops the leader's process for a while.
func (f *fleet) halt(b *testing.B) time.Duration {
	b.Helper()
	var halted *peertest.Peer
	longest := f.outage(b, func(leader *peertest.Peer) {
		halted = leader
		leader.Signal(b, syscall.SIGSTOP)
	}, 2500*time.Millisecond)
	halted.Signal(b, syscall.SIGCONT)
	f.settle(b)
	return longest
}
