package gossip

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/test/kit/waittest"
)

func TestWhichHostsNeedNoKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := func(last byte) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, last}) }
		own, seed, late, member, moved, invited, stranger := host(1), host(2), host(3), host(4), host(5), host(6), host(7)

		names := map[string][]netip.Addr{"peers": {seed}, "guest": {invited}}
		g := &Gossip{roster: testRoster(), hosts: newHostList(), log: slog.New(slog.DiscardHandler), cfg: Config{
			Seeds: []string{"peers:7000"}, IsThisHost: func(addr netip.Addr) bool { return addr == own },
			lookup: func(_ context.Context, name string) ([]netip.Addr, error) { return names[name], nil },
		}}

		known := testPeer("known", g.roster)
		known.Gossip = netip.AddrPortFrom(member, 12027)
		g.roster.alive(known)
		g.hosts.invite([]string{"guest"})

		require := func(want bool, id string, hosts ...netip.Addr) {
			t.Helper()
			for _, addr := range hosts {
				if got := g.AdmitsPeer(t.Context(), addr, id); got != want {
					t.Errorf("AdmitsPeer(%v, %q) = %t; want %t", addr, id, got, want)
				}
			}
		}

		require(true, "", own, seed, member, invited)
		require(false, "", late, moved, stranger)
		require(false, "an unknown id", stranger)
		require(true, known.ID, moved)
		require(true, "", moved)

		names["peers"] = []netip.Addr{late}
		time.Sleep(joinPause)
		require(true, "", late)
		if got := g.RefusedHosts(); !slices.Equal(got, []netip.Addr{stranger}) {
			t.Errorf("RefusedHosts = %v; want only %v", got, stranger)
		}

		g.roster.depart(map[string]uint64{known.ID: known.Epoch})
		time.Sleep(inviteTTL + time.Second)
		require(false, known.ID, member)
		require(false, "", moved, seed, invited)
	})
}

// switchedHosts knows no host, and names all or none.
type switchedHosts struct {
	isOpen  atomic.Bool
	dropped atomic.Int32
}

func (*switchedHosts) isKnownHost(netip.Addr) bool { return false }

func (h *switchedHosts) isSeed(netip.Addr) bool {
	isOpen := h.isOpen.Load()
	if !isOpen {
		h.dropped.Add(1)
	}

	return isOpen
}

func (h *switchedHosts) AdmitsPeer(context.Context, netip.Addr, string) bool { return h.isOpen.Load() }

func TestStrangersReachMemberlistByNeitherUDPNorTCP(t *testing.T) {
	hosts := &switchedHosts{}
	tr, err := listen("127.0.0.1:0", "test", netip.MustParseAddr("127.0.0.1"), hosts)
	must(t, err)
	t.Cleanup(func() { _ = tr.Shutdown() })

	send := func(network, text string) net.Conn {
		conn, err := net.Dial(network, tr.advertise.String())
		must(t, err)
		t.Cleanup(func() { _ = conn.Close() })

		_, err = conn.Write([]byte(tr.prefix + text))
		must(t, err)

		return conn
	}

	send("udp", "stranger")
	waittest.Eventually(t, "the packet is judged", func() bool { return hosts.dropped.Load() == 1 })

	refused := send("tcp", "stranger")
	_ = refused.SetReadDeadline(time.Now().Add(time.Minute))
	if n, err := refused.Read(make([]byte, 1)); n > 0 || os.IsTimeout(err) {
		t.Fatalf("the stranger reads %d bytes, %v; want the end", n, err)
	}

	hosts.isOpen.Store(true)
	send("udp", "named")
	if packet := <-tr.PacketCh(); string(packet.Buf) != tr.prefix+"named" {
		t.Errorf("the first packet is %q", packet.Buf)
	}

	_ = send("tcp", "named").Close()
	stream := <-tr.StreamCh()
	defer stream.Close()
	if text, _ := io.ReadAll(stream); string(text) != tr.prefix+"named" {
		t.Errorf("the first stream is %q", text)
	}
}
