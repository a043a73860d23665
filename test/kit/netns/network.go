//go:build linux

// Package netns simulates hosts as network namespaces on a private Ethernet, with firewalls that
// can partition them. The test process stays in its own namespace, and opens sockets and starts
// programs on the hosts. It needs root, ip and nft. Nothing outlives the test, even after a crash.
package netns

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"srsx/test/kit/waittest"
)

// Network is a set of hosts on one isolated Ethernet.
type Network struct {
	lan   space // holds the bridge
	names string

	mu    sync.Mutex
	taken int // guarded by mu; addresses given out
	hosts int // guarded by mu
}

// New creates an empty network that lasts until the test ends.
func New(tb testing.TB) *Network {
	tb.Helper()
	n := &Network{lan: open(tb), names: filepath.Join(tb.TempDir(), "hosts")}
	n.Name(tb, "localhost", "127.0.0.1")
	configure(tb, n.lan, "ip", "link", "add", "lan", "up", "type", "bridge")
	return n
}

func open(tb testing.TB) space {
	tb.Helper()
	s, err := newSpace()
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = s.file.Close() })
	return s
}

// configure runs a program that sets up a namespace.
func configure(tb testing.TB, s space, program string, args ...string) {
	tb.Helper()
	if out, err := run(s, "", program, args...); err != nil {
		tb.Fatalf("%s %s: %v: %s", program, strings.Join(args, " "), err, out)
	}
}

func run(s space, stdin, program string, args ...string) (out string, err error) {
	path, err := exec.LookPath(program)
	if err != nil {
		path = "/usr/sbin/" + program // not in every user's PATH
	}
	cmd := exec.Command(path, args...) //nolint:noctx // ends at once
	cmd.Stdin = strings.NewReader(stdin)
	var printed []byte
	err = s.do(func() error {
		printed, err = cmd.CombinedOutput()
		return err
	})
	return string(printed), err
}

// Name makes all hosts resolve name to addresses, from now on, and to no others.
func (n *Network) Name(tb testing.TB, name string, addresses ...string) {
	tb.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	known, err := os.ReadFile(n.names)
	if err != nil && !os.IsNotExist(err) {
		tb.Fatal(err)
	}
	lines := slices.DeleteFunc(slices.Collect(strings.Lines(string(known))), func(line string) bool {
		return strings.HasSuffix(line, " "+name+"\n")
	})
	for _, address := range addresses {
		lines = append(lines, address+" "+name+"\n")
	}
	// Write in place: the hosts bind-mount this file over /etc/hosts.
	err = os.WriteFile(n.names, []byte(strings.Join(lines, "")), 0o600)
	if err != nil {
		tb.Fatal(err)
	}
}

// Host is a machine of a network, with one private address.
type Host struct {
	network *Network
	space   space
	port    string // the bridge's end of the veth pair
	ip      string
}

// Host adds a host to the network.
func (n *Network) Host(tb testing.TB) *Host {
	tb.Helper()
	h := &Host{network: n, space: open(tb)}
	n.mu.Lock()
	n.hosts++
	h.port = fmt.Sprintf("port%d", n.hosts)
	n.mu.Unlock()
	configure(tb, n.lan, "ip", "link", "add", h.port, "up", "master", "lan", "type", "veth",
		"peer", "name", device, "netns", h.space.path())
	configure(tb, h.space, "ip", "link", "set", "lo", "up")
	// Disable the IPv6 link-local address, so that the host has only one address.
	configure(tb, h.space, "ip", "link", "set", device, "addrgenmode", "none", "up")
	h.Move(tb)
	n.awaitPort(tb, h.port)
	return h
}

// awaitPort waits until the bridge forwards on a port. This can take a second, during which the
// bridge drops all frames.
func (n *Network) awaitPort(tb testing.TB, port string) {
	tb.Helper()
	waittest.Eventually(tb, "the bridge forwards on "+port, func() bool {
		out, err := run(n.lan, "", "bridge", "link", "show", "dev", port)
		if err != nil {
			tb.Fatalf("port of a new host: %v: %s", err, out)
		}
		return strings.Contains(out, "state forwarding")
	})
}

const device = "eth0"

// Move changes the host's address, as a new DHCP lease would. Existing connections die silently.
func (h *Host) Move(tb testing.TB) {
	tb.Helper()
	h.network.mu.Lock()
	h.network.taken++
	h.ip = fmt.Sprintf("10.77.0.%d", h.network.taken)
	h.network.mu.Unlock()
	configure(tb, h.space, "ip", "address", "flush", "dev", device)
	configure(tb, h.space, "ip", "address", "add", h.ip+"/24", "dev", device)
}

// Configure runs ip at the host, once for each line of arguments. $DEV is its Ethernet.
func (h *Host) Configure(tb testing.TB, lines ...string) {
	tb.Helper()
	for _, line := range lines {
		configure(tb, h.space, "ip", strings.Fields(strings.ReplaceAll(line, "$DEV", device))...)
	}
}

// SetIP replaces all addresses of the host with ip/24.
func (h *Host) SetIP(tb testing.TB, ip string) {
	tb.Helper()
	h.Configure(tb, "addr flush dev $DEV", "addr add "+ip+"/24 dev $DEV")
	h.ip = ip
}

// IP returns the address of the host.
func (h *Host) IP() string { return h.ip }

// Start starts cmd on the host, with the network's names as its /etc/hosts.
func (h *Host) Start(cmd *exec.Cmd) error {
	const own = `mount --bind "$0" /etc/hosts && exec "$@"`
	unshare, err := exec.LookPath("unshare")
	if err != nil {
		return err
	}
	cmd.Args = append([]string{"unshare", "--mount", "sh", "-c", own, h.network.names, cmd.Path}, cmd.Args[1:]...)
	cmd.Path = unshare
	return h.space.do(cmd.Start)
}

// DialContext connects from the host to addr, an IP and a port.
func (h *Host) DialContext(ctx context.Context, network, addr string) (conn net.Conn, err error) {
	err = h.space.do(func() error {
		conn, err = (&net.Dialer{}).DialContext(ctx, network, addr)
		return err
	})
	return conn, err
}

// Listen listens at the host.
func (h *Host) Listen(ctx context.Context, network, addr string) (ln net.Listener, err error) {
	err = h.space.do(func() error {
		ln, err = (&net.ListenConfig{}).Listen(ctx, network, addr)
		return err
	})
	return ln, err
}

// ListenPacket opens a UDP port at the host.
func (h *Host) ListenPacket(ctx context.Context, addr string) (conn net.PacketConn, err error) {
	err = h.space.do(func() error {
		conn, err = (&net.ListenConfig{}).ListenPacket(ctx, "udp", addr)
		return err
	})
	return conn, err
}

// At calls f on the host. Only sockets opened on f's own goroutine belong to the host.
func (h *Host) At(f func() error) error { return h.space.do(f) }
