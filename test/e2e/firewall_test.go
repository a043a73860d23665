//go:build full && linux

package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/netns"
	"srsx/test/kit/waittest"
)

// A firewall between one peer and the leader causes no change of leader, because the third peer
// still reaches it. The blocked peer places streams again once the firewall is gone.
func TestFirewallDoesNotDeposeTheLeader(t *testing.T) {
	t.Parallel()
	// With default timeouts, a leader with one reachable follower steps down if either stalls for
	// 250 ms.
	h := startHosted(t, 3, "-raft-multiplier", "2")
	h.register(t, "o1", 0)
	leader := h.leader(t, 0)
	barred := h.others(leader)[0]
	witness := h.others(leader)[1]
	encoders := append(startEncoders(t, h.live(barred), "b", 2), startEncoders(t, h.live(leader), "l", 2)...)
	awaitPublishing(t, encoders)
	viewers := append(startViewers(t, h.live(barred), "l", 2), startViewers(t, h.live(witness), "b", 2)...)
	requireNoLoss(t, viewers, 5)
	steady := []int{leader, witness}
	before := make(map[int]int)
	for _, i := range steady {
		before[i] = len(leaderships(t, h.peers[i]))
	}

	l := h.hosts[leader]
	b := h.hosts[barred]
	w := h.hosts[witness]
	for _, barrier := range []struct {
		name  string
		raise func()
		lasts time.Duration
	}{
		// The first barrier outlasts the pause between the elections that a peer starts when the
		// leader's process seems dead. The others outlast the election timeout.
		{"reset", func() { b.Reset(t, l) }, 12 * time.Second},
		{"inbound blocked", func() { b.DropIncoming(t, l, w) }, 8 * time.Second},
		{"outbound blocked", func() { l.DropIncoming(t, b); w.DropIncoming(t, b) }, 8 * time.Second},
		{"inbound from the leader blocked", func() { b.DropIncoming(t, l) }, 8 * time.Second},
		{"not heard by the leader", func() { l.DropIncoming(t, b) }, 8 * time.Second},
	} {
		barrier.raise()
		h.placeFor(t, barrier.lasts, steady)
		if h.placesWithin(t, barred, time.Second) {
			t.Errorf("%s: the peer places streams; want it cut off", barrier.name)
		}
		for _, host := range h.hosts {
			host.Heal(t)
		}
		healed := time.Now()
		waittest.Within(t, 30*time.Second, barrier.name+" is over", func() bool {
			_, err := h.place(t, barred)
			return err == nil
		})
		t.Logf("%s: the peer placed again after %v", barrier.name, time.Since(healed).Round(time.Millisecond))
		requireNoLoss(t, viewers, 10)
		for _, i := range steady {
			if said := leaderships(t, h.peers[i]); len(said) != before[i] {
				t.Errorf("%s: leaders at %s: %v; want none after the first %d", barrier.name, h.peers[i].Node, said, before[i])
				before[i] = len(said)
			}
		}
	}
	h.awaitMembers(t, 3)
	if now := h.leader(t, barred); now != leader {
		t.Errorf("leader = %s; want %s still", h.peers[now].Node, h.peers[leader].Node)
	}
	requireUncut(t, encoders)
}

// placesWithin reports whether a peer places a new stream within the timeout.
func (h *hosted) placesWithin(t *testing.T, i int, timeout time.Duration) bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	c, err := mediatest.Dial(ctx, h.live(i))
	if err != nil {
		return false
	}
	defer c.Close()
	return c.Publish(fmt.Sprintf("new%d", h.placed.Add(1))) == nil
}

// placeFor places new streams through peers for some time, one after the other.
func (h *hosted) placeFor(t *testing.T, lasts time.Duration, through []int) {
	t.Helper()
	pace := time.NewTicker(50 * time.Millisecond)
	defer pace.Stop()
	for until := time.Now().Add(lasts); time.Now().Before(until); <-pace.C {
		for _, i := range through {
			if name, err := h.place(t, i); err != nil {
				t.Errorf("%s through %s = %v; want it placed", name, h.peers[i].Node, err)
			}
		}
	}
}

// The UDP flood rules in docs/reference/security.md drop one address's excess packets and none from another.
func TestTheFirewallOfTheDocsEndsAFlood(t *testing.T) {
	t.Parallel()
	heavy(t)
	rules := textsOf(t, "docs/reference/security.md", func(b block) bool { return strings.HasPrefix(b.text, "table inet media {") })[0]
	lan := netns.New(t)
	peer := lan.Host(t)
	flooder := lan.Host(t)
	other := lan.Host(t)
	// Count packets before and after the rules.
	count := func(name, priority string) string {
		return " chain " + name + " {\n  type filter hook input priority " + priority + "\n" +
			"  ip saddr " + flooder.IP() + " counter\n  ip saddr " + other.IP() + " counter\n }\n"
	}
	nft(t, peer, rules+"table inet count {\n"+count("before", "-10")+count("after", "10")+"}\n")
	port, err := peer.ListenPacket(t.Context(), peer.IP()+":20080") // never read: the rules apply first
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = port.Close() }()
	send := func(from *netns.Host, length, times int) {
		conn, err := from.DialContext(t.Context(), "udp", port.LocalAddr().String())
		if err != nil {
			t.Error(err)
			return
		}
		defer conn.Close()
		enableGSO(t, conn)
		for range times {
			_, _ = conn.Write(make([]byte, length))
		}
	}
	ended := make(chan struct{})
	var flooding sync.WaitGroup
	defer flooding.Wait()
	defer close(ended)
	flooding.Go(func() {
		for {
			select {
			case <-ended:
				return
			default:
				send(flooder, 60_000, 100)
			}
		}
	})
	counted := regexp.MustCompile(`ip saddr (\S+) counter packets (\d+)`)
	passed := func(chain string, from *netns.Host) (packets int) {
		for _, m := range counted.FindAllStringSubmatch(nft(t, peer, "list chain inet count "+chain), -1) {
			if m[1] == from.IP() {
				packets, _ = strconv.Atoi(m[2])
			}
		}
		return packets
	}
	waittest.Within(t, time.Minute, "the flood is cut", func() bool {
		before := passed("before", flooder) // read first, so the second counter includes these packets
		return before > passed("after", flooder)
	})
	const few = 50
	send(other, 1000, few)
	waittest.Within(t, 10*time.Second, "all of the other arrives", func() bool { return passed("after", other) == few })
}

// enableGSO sends each write as one segmented packet. With fragments, a busy host barely exceeds
// the rate limit.
func enableGSO(t *testing.T, conn net.Conn) {
	t.Helper()
	const size = 1400                             // bytes of each
	raw, err := conn.(*net.UDPConn).SyscallConn() //nolint:errcheck // the type is known
	if err == nil {
		var failed error
		err = errors.Join(raw.Control(func(fd uintptr) {
			failed = unix.SetsockoptInt(int(fd), unix.IPPROTO_UDP, unix.UDP_SEGMENT, size)
		}), failed)
	}
	if err != nil {
		t.Error(err)
	}
}

// nft runs commands at a host and returns what they print.
func nft(t *testing.T, at *netns.Host, commands string) string {
	t.Helper()
	var printed strings.Builder
	cmd := exec.Command(toolPath(t, "nft"), "-f", "-")
	cmd.Stdin = strings.NewReader(commands)
	cmd.Stdout = &printed
	cmd.Stderr = &printed
	err := at.Start(cmd)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		t.Fatalf("nft: %v: %s\n%s", err, &printed, commands)
	}
	return printed.String()
}
