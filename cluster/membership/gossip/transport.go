package gossip

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"

	"srsx/lb/jobs"
)

const (
	// maxPacket bounds decompression. memberlist itself sends at most 1400 bytes.
	maxPacket = 2048
	// maxStream is more than the state of a thousand peers.
	maxStream = 2 << 20
	// Limits on concurrent inbound streams. A peer needs one for a few milliseconds.
	maxStreams        = 512
	maxStreamsPerHost = 64
	// maxUnknown streams from unknown hosts are judged at once. They take no room from members.
	maxUnknown = 128

	receiveBuffer = 2 << 20 // bytes; the kernel may grant less
)

// transport carries gossip over UDP and TCP on one port. Unlike memberlist's own, it drops foreign
// packets without logging, limits inbound streams and closes all streams on shutdown.
type transport struct {
	packets   *net.UDPConn
	streams   *net.TCPListener
	advertise netip.AddrPort
	prefix    string        // of every packet of this cluster
	hosts     hostCheck     // nil: a key protects all messages
	unknown   chan struct{} // has an entry for each stream that is being judged

	packetCh chan *memberlist.Packet
	streamCh chan net.Conn

	ctx    context.Context //nolint:containedctx // memberlist dials without one; ends with Shutdown
	cancel context.CancelFunc
	loops  sync.WaitGroup

	mu      sync.Mutex
	inbound map[netip.Addr]int // guarded by mu; streams by host
	total   int                // guarded by mu; inbound streams
}

var _ memberlist.NodeAwareTransport = (*transport)(nil)

// listen opens the gossip port for the cluster named label.
func listen(address, label string, advertise netip.Addr, hosts hostCheck) (*transport, error) {
	streams, packets, err := listenBoth(address)
	if err != nil {
		return nil, err
	}
	port := streams.Addr().(*net.TCPAddr).AddrPort().Port() //nolint:errcheck // the address of a TCP listener

	prefix, _ := memberlist.AddLabelHeaderToPacket(nil, label) // Open has checked its length

	ctx, cancel := context.WithCancel(context.Background())
	t := &transport{
		packets:   packets,
		streams:   streams,
		advertise: netip.AddrPortFrom(advertise, port),
		prefix:    string(prefix),
		hosts:     hosts,
		unknown:   make(chan struct{}, maxUnknown),
		packetCh:  make(chan *memberlist.Packet),
		streamCh:  make(chan net.Conn),
		ctx:       ctx,
		cancel:    cancel,
		inbound:   make(map[netip.Addr]int),
	}
	t.loops.Go(t.acceptStreams)
	t.loops.Go(t.readPackets)
	return t, nil
}

// listenBoth opens one port for TCP and UDP. With port 0 it retries if UDP's is taken.
func listenBoth(address string) (*net.TCPListener, *net.UDPConn, error) {
	const attempts = 10
	for attempt := 1; ; attempt++ {
		addr, err := net.ResolveTCPAddr("tcp", address)
		if err != nil {
			return nil, nil, fmt.Errorf("address %s: %w", address, err)
		}
		streams, err := net.ListenTCP("tcp", addr)
		if err != nil {
			return nil, nil, err
		}
		bound := streams.Addr().(*net.TCPAddr) //nolint:errcheck // the address of a TCP listener
		packets, err := net.ListenUDP("udp", &net.UDPAddr{IP: bound.IP, Port: bound.Port, Zone: bound.Zone})
		if err == nil {
			_ = packets.SetReadBuffer(receiveBuffer)
			return streams, packets, nil
		}
		_ = streams.Close()
		if addr.Port != 0 || attempt == attempts || !errors.Is(err, syscall.EADDRINUSE) {
			return nil, nil, err
		}
	}
}

func (t *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.advertise.Addr().AsSlice(), int(t.advertise.Port()), nil
}

func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return time.Time{}, err
	}
	_, err = t.packets.WriteToUDPAddrPort(b, to)
	return time.Now(), err
}

func (t *transport) WriteToAddress(b []byte, addr memberlist.Address) (time.Time, error) {
	return t.WriteTo(b, addr.Addr)
}

func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packetCh }

func (t *transport) StreamCh() <-chan net.Conn { return t.streamCh }

func (t *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	dialer := net.Dialer{Timeout: timeout}
	conn, err := dialer.DialContext(t.ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	return t.newStream(conn, 0, func() {}), nil
}

func (t *transport) DialAddressTimeout(addr memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return t.DialTimeout(addr.Addr, timeout)
}

func (t *transport) Shutdown() error {
	t.cancel()
	_ = t.streams.Close()
	_ = t.packets.Close()
	t.loops.Wait()
	return nil
}

func (t *transport) readPackets() {
	buf := make([]byte, maxPacket+1)
	for {
		n, from, err := t.packets.ReadFromUDPAddrPort(buf)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil || n > maxPacket || n <= len(t.prefix) || string(buf[:len(t.prefix)]) != t.prefix {
			continue
		}

		if !t.takesPacketsOf(from.Addr().Unmap()) {
			continue
		}

		packet := &memberlist.Packet{
			Buf:       safePacket(buf[:len(t.prefix)], buf[len(t.prefix):n]),
			From:      net.UDPAddrFromAddrPort(netip.AddrPortFrom(from.Addr().Unmap(), from.Port())),
			Timestamp: time.Now(),
		}
		select {
		case t.packetCh <- packet:
		case <-t.ctx.Done():
			return
		}
	}
}

// takesPacketsOf notes no refusal, because the sender of a packet is easy to forge.
func (t *transport) takesPacketsOf(host netip.Addr) bool {
	return t.hosts == nil || t.hosts.isKnownHost(host) || t.hosts.isSeed(host)
}

func (t *transport) acceptStreams() {
	for t.ctx.Err() == nil {
		conn, err := t.streams.AcceptTCP()
		if err != nil {
			jobs.Sleep(t.ctx, acceptPause) // probably out of descriptors
			continue
		}
		host := conn.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap() //nolint:errcheck // the peer of a TCP connection
		if t.hosts == nil || t.hosts.isKnownHost(host) {
			t.deliver(conn, host, nil)
			continue
		}

		select {
		case t.unknown <- struct{}{}:
			go t.judge(conn, host) // Shutdown must not wait for DNS
		default:
			_ = conn.Close()
		}
	}
}

// judge delivers the stream of an unknown host, or closes it without a word. It first reads the cluster's name, so
// that a port scan is not reported as a refused peer.
func (t *transport) judge(conn *net.TCPConn, host netip.Addr) {
	defer func() { <-t.unknown }()

	label := make([]byte, len(t.prefix))
	_ = conn.SetReadDeadline(time.Now().Add(labelTimeout)) // memberlist sets its own
	_, err := io.ReadFull(conn, label)

	isPeer := err == nil && string(label) == t.prefix
	if !isPeer || !t.hosts.AdmitsPeer(t.ctx, host, "") {
		_ = conn.Close()
		return
	}

	t.deliver(conn, host, label)
}

// deliver passes a stream to memberlist, unless a limit is reached. ahead are the bytes that were read from it.
func (t *transport) deliver(conn *net.TCPConn, host netip.Addr, ahead []byte) {
	if !t.acquire(host) {
		_ = conn.Close()
		return
	}

	inbound := t.newStream(conn, len(t.prefix), func() { t.release(host) })
	inbound.source = io.MultiReader(bytes.NewReader(ahead), conn)

	select {
	case t.streamCh <- inbound:
	case <-t.ctx.Done():
	}
}

func (t *transport) acquire(host netip.Addr) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.total >= maxStreams || t.inbound[host] >= maxStreamsPerHost {
		return false
	}
	t.total++
	t.inbound[host]++
	return true
}

func (t *transport) release(host netip.Addr) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.total--
	t.inbound[host]--
	if t.inbound[host] == 0 {
		delete(t.inbound, host)
	}
}

// stream is a connection that reads at most maxStream bytes and closes with the transport.
type stream struct {
	net.Conn
	source  io.Reader // Conn, after any bytes that were read ahead
	head    streamHead
	left    int         // bytes; one reader at a time
	stop    func() bool // detaches it from the transport; true only once
	release func()
}

func (t *transport) newStream(conn net.Conn, labelSize int, release func()) *stream {
	stop := context.AfterFunc(t.ctx, func() { _ = conn.Close() })
	return &stream{Conn: conn, source: conn, head: streamHead{labelSize: labelSize}, left: maxStream, stop: stop, release: release}
}

var errStreamTooLong = errors.New("gossip stream is too long")

func (c *stream) Read(b []byte) (int, error) {
	if c.left <= 0 {
		return 0, errStreamTooLong
	}
	n, err := c.source.Read(b[:min(len(b), c.left)])
	c.left -= n

	if refusal := c.head.check(b[:n]); refusal != nil {
		return 0, refusal
	}

	return n, err
}

func (c *stream) Close() error {
	if c.stop() {
		c.release()
	}
	return c.Conn.Close()
}
