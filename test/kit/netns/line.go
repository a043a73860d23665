//go:build linux

package netns

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"
)

// Line is a long way between two groups of hosts. It passes through this process, because not every kernel
// has netem.
type Line struct{ outages atomic.Int32 }

// Down drops all packets until up is called. Outages may overlap.
func (l *Line) Down() (up func()) {
	l.outages.Add(1)
	return func() { l.outages.Add(-1) }
}

// Connect routes the packets between two groups over a line, until the test ends. All other packets stay
// on the Ethernet.
func Connect(tb testing.TB, near, far []*Host, with Conditions) *Line {
	tb.Helper()

	var running sync.WaitGroup
	tb.Cleanup(running.Wait) // after the tunnels have closed

	tunnels := make(map[netip.Addr]*os.File)
	for _, h := range near {
		tunnels[netip.MustParseAddr(h.ip)] = h.tunnelTo(tb, far)
	}

	for _, h := range far {
		tunnels[netip.MustParseAddr(h.ip)] = h.tunnelTo(tb, near)
	}

	if with.RoundTrip > 0 {
		for _, h := range slices.Concat(near, far) {
			h.enlargeSendBuffers(tb)
		}
	}

	l := &Line{}
	for _, from := range tunnels {
		w := newWire(with, func(p packet) {
			_, _ = tunnels[p.destination()].Write(p) // a line may lose it
		})
		running.Go(func() { w.deliver(tb.Context()) })
		running.Go(func() { l.read(from, w) })
	}

	return l
}

// read puts a host's packets on its wire, until the tunnel is closed.
func (l *Line) read(from *os.File, to *wire) {
	const mtu = 1500

	for buffer := make(packet, mtu); ; {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}

		if l.outages.Load() == 0 && buffer[:n].isIPv4() {
			to.send(slices.Clone(buffer[:n]))
		}
	}
}

// tunnelTo returns a TUN device that gets what the host sends to others.
func (h *Host) tunnelTo(tb testing.TB, others []*Host) *os.File {
	tb.Helper()

	var tunnel *os.File
	err := h.space.do(func() (err error) {
		tunnel, err = openTunnel()
		return err
	})
	if err != nil {
		tb.Fatalf("open a TUN device: %v", err)
	}

	tb.Cleanup(func() { _ = tunnel.Close() })

	// The queue holds the bursts that come while this process has no core.
	h.Configure(tb, "link set "+tunnel.Name()+" addrgenmode none txqueuelen 20000 up")
	for _, other := range others {
		h.Configure(tb, fmt.Sprintf("route add %s dev %s src %s %s", other.ip, tunnel.Name(), h.ip, congestionControl()))
	}

	return tunnel
}

// enlargeSendBuffers lets TCP use 16 MB. With Linux's 4 MB, each loss stops a sender of 25 Mbit/s at 300 ms.
func (h *Host) enlargeSendBuffers(tb testing.TB) {
	tb.Helper()

	err := h.space.do(func() error { return os.WriteFile("/proc/sys/net/ipv4/tcp_wmem", []byte("4096 16384 16777216"), 0o600) })
	if err != nil {
		tb.Fatal(err)
	}
}

// congestionControl returns the option of a route that selects BBR, if the kernel has it. With CUBIC, a long
// line with loss carries only a few Mbit/s.
func congestionControl() string {
	available, _ := os.ReadFile("/proc/sys/net/ipv4/tcp_available_congestion_control")
	if !slices.Contains(strings.Fields(string(available)), "bbr") {
		return ""
	}

	return "congctl bbr"
}

// openTunnel returns a file that has the name of its new device.
func openTunnel() (*os.File, error) {
	request, err := unix.NewIfreq("line%d")
	if err != nil {
		return nil, err
	}

	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}

	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
	if err != nil {
		_ = unix.Close(fd)
		return nil, err
	}

	return os.NewFile(uintptr(fd), request.Name()), nil
}
