package gossip_test

import (
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"srsx/cluster/membership/gossip"
)

// network connects peers in memory, inside a synctest bubble, and can partition them.
type network struct {
	dials atomic.Int64 // streams that peers have tried to open

	mu       sync.Mutex
	lastPort uint16
	hosts    map[string]*host // by address
	group    map[string]int   // by address; only hosts of one group reach each other
}

func newNetwork(t *testing.T) *network {
	t.Helper()
	t.Cleanup(func() { time.Sleep(time.Minute) }) // let memberlist's probes time out
	return &network{lastPort: 1000, hosts: make(map[string]*host), group: make(map[string]int)}
}

// attach gives a peer a transport at its Listen address.
func (n *network) attach(cfg *gossip.Config) {
	n.mu.Lock()
	defer n.mu.Unlock()
	addr := netip.MustParseAddrPort(cfg.Listen)
	if addr.Port() == 0 {
		n.lastPort++
		addr = netip.AddrPortFrom(addr.Addr(), n.lastPort)
	}
	h := &host{
		network: n, addr: addr, closed: make(chan struct{}),
		packets: make(chan *memberlist.Packet), streams: make(chan net.Conn),
	}
	n.hosts[addr.String()] = h
	tune := cfg.Tuned()
	cfg.Tune(func(mc *memberlist.Config) {
		if tune != nil {
			tune(mc)
		}
		mc.Transport = h
	})
}

func (n *network) cut(group int, p *peer) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.group[p.Addr().String()] = group
}

func (n *network) heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.group)
}

// route returns nil if there is no path.
func (n *network) route(from *host, to string) *host {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.group[from.addr.String()] != n.group[to] {
		return nil
	}
	return n.hosts[to]
}

// host is a memberlist.Transport on a network.
type host struct {
	network *network
	addr    netip.AddrPort
	packets chan *memberlist.Packet
	streams chan net.Conn
	closed  chan struct{}
}

func (h *host) PacketCh() <-chan *memberlist.Packet { return h.packets }
func (h *host) StreamCh() <-chan net.Conn           { return h.streams }

func (h *host) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return h.addr.Addr().AsSlice(), int(h.addr.Port()), nil
}

func (h *host) WriteTo(b []byte, addr string) (time.Time, error) {
	if to := h.network.route(h, addr); to != nil {
		packet := &memberlist.Packet{Buf: slices.Clone(b), From: net.UDPAddrFromAddrPort(h.addr), Timestamp: time.Now()}
		go func() {
			select {
			case to.packets <- packet:
			case <-to.closed:
			}
		}()
	}
	return time.Now(), nil
}

func (h *host) DialTimeout(addr string, _ time.Duration) (net.Conn, error) {
	h.network.dials.Add(1)
	if to := h.network.route(h, addr); to != nil {
		near, far := net.Pipe()
		select {
		case to.streams <- far:
			return near, nil
		case <-to.closed:
		}
	}
	return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
}

func (h *host) Shutdown() error {
	close(h.closed)
	return nil
}
