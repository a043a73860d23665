//go:build linux

package netns

import (
	"fmt"
	"strings"
	"testing"
)

// A firewall has at most one rule set. A new set replaces the old one at once, and also applies to
// established connections.

// Cut drops all packets between the host and others, in both directions.
func (h *Host) Cut(tb testing.TB, others ...*Host) {
	tb.Helper()
	h.filter(tb, "ip saddr %s drop", "ip daddr %s drop", others)
}

// DropIncoming drops inbound packets from others. Outbound packets still pass.
func (h *Host) DropIncoming(tb testing.TB, others ...*Host) {
	tb.Helper()
	h.filter(tb, "ip saddr %s drop", "", others)
}

// Reset resets the host's connections to others, and answers every further TCP segment in either
// direction with a reset. UDP passes.
func (h *Host) Reset(tb testing.TB, others ...*Host) {
	tb.Helper()
	// Exempt resets, which pass through these chains too.
	const reject = "tcp flags & rst == 0 reject with tcp reset"
	h.filter(tb, "ip saddr %s "+reject, "ip daddr %s "+reject, others)
	for _, o := range others {
		configure(tb, o.space, "ss", "--tcp", "--kill", "dst", h.ip)
	}
}

// Lose drops a share, in percent, of the UDP packets that others send to the
// host, at random.
func (h *Host) Lose(tb testing.TB, percent int) {
	tb.Helper()
	h.load(tb, chain("input", fmt.Sprintf("iifname %s meta l4proto udp numgen random mod 100 < %d counter drop", device, percent), ""))
}

// LoseFrom drops a share, in percent, of all packets that others send to the host, at
// random.
func (h *Host) LoseFrom(tb testing.TB, percent int, others ...*Host) {
	tb.Helper()
	h.filter(tb, fmt.Sprintf("ip saddr %%s numgen random mod 100 < %d drop", percent), "", others)
}

// Lost returns how many packets Lose has dropped.
func (h *Host) Lost(tb testing.TB) (packets int) {
	tb.Helper()
	printed, err := run(h.space, "", "nft", "list", "table", "inet", "cut")
	if err != nil {
		tb.Fatalf("nft: %v: %s", err, printed)
	}
	_, count, found := strings.Cut(printed, "counter packets ")
	_, err = fmt.Sscanf(count, "%d", &packets)
	if err != nil || !found {
		tb.Fatalf("no counter in nft output: %s", printed)
	}
	return packets
}

// Heal lets everything pass again.
func (h *Host) Heal(tb testing.TB) {
	tb.Helper()
	h.filter(tb, "", "", nil)
}

func (h *Host) filter(tb testing.TB, in, out string, others []*Host) {
	tb.Helper()
	if len(others) == 0 {
		h.load(tb, "")
		return
	}
	addresses := make([]string, len(others))
	for i, o := range others {
		addresses[i] = o.ip
	}
	set := "{ " + strings.Join(addresses, ", ") + " }"
	h.load(tb, chain("input", in, set)+chain("output", out, set))
}

// load replaces the rules by chains, which may be none.
func (h *Host) load(tb testing.TB, chains string) {
	tb.Helper()
	rules := "table inet cut\ndelete table inet cut\n" // create it first, so that delete cannot fail
	if chains != "" {
		rules += "table inet cut {\n" + chains + "}\n"
	}
	if printed, err := run(h.space, rules, "nft", "-f", "-"); err != nil {
		tb.Fatalf("nft: %v: %s\n%s", err, printed, rules)
	}
}

// chain filters by one rule, in which %s stands for a set of addresses.
func chain(hook, rule, set string) string {
	if rule == "" {
		return ""
	}
	return fmt.Sprintf(" chain %s {\n  type filter hook %s priority 0\n  %s\n }\n", hook, hook, strings.ReplaceAll(rule, "%s", set))
}
