//go:build linux

package netns

import (
	"fmt"
	"testing"
)

// Narrow limits what the host sends, in bit/s. Like a modem, the link queues packets for up to 200 ms
// and drops the rest. It needs tc.
func (h *Host) Narrow(tb testing.TB, rate int) {
	tb.Helper()
	narrow(tb, h.space, device, rate)
}

// NarrowIncoming is [Host.Narrow] for what the host receives.
func (h *Host) NarrowIncoming(tb testing.TB, rate int) {
	tb.Helper()
	narrow(tb, h.network.lan, h.port, rate)
}

// LoseOutgoing drops a share, in percent, of the packets that the host sends, at random. They get lost on
// the wire, so the sender learns nothing from its own kernel.
func (h *Host) LoseOutgoing(tb testing.TB, percent int) {
	tb.Helper()
	const rules = "add table netdev %[1]s; add chain netdev %[1]s in { type filter hook ingress device %[1]s priority 0; }; " +
		"add rule netdev %[1]s in numgen random mod 100 < %[2]d drop"
	configure(tb, h.network.lan, "nft", fmt.Sprintf(rules, h.port, percent))
}

func narrow(tb testing.TB, s space, link string, rate int) {
	tb.Helper()
	configure(tb, s, "tc", "qdisc", "replace", "dev", link, "root", "tbf", "rate", fmt.Sprintf("%dbit", rate), "burst", "4000", "latency", "200ms")
}
