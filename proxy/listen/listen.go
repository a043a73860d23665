package listen

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	proxyproto "github.com/pires/go-proxyproto"
	"golang.org/x/time/rate"

	"srsx/proxy/identify"
	"srsx/proxy/ratelimit"
)

// Config says whom a listener serves. Zero values mean the defaults, a
// negative limit none.
type Config struct {
	Name    string            // in errors, logs and metrics: rtmp, http, ...
	Trusted identify.Networks // may send a PROXY protocol header, version 1 or 2

	// TLS lets clients encrypt: Accept returns a *tls.Conn for one that does, before its
	// handshake. nil: none can.
	TLS     *tls.Config
	OnlyTLS bool // each has to

	MaxConns int // open at once; default 50000
	// MaxConnsPerAddr is for each address that connects to us; default 10000.
	// It does not hold for trusted ones: they speak for many clients.
	MaxConnsPerAddr int
	// New ones each second, with bursts of five seconds' worth; default 20000, and
	// 2000 for each address, trusted ones aside.
	ConnRate, ConnRatePerAddr float64
	// Exempt names more addresses that speak for many clients; see [ratelimit.Limits]. Default: none.
	Exempt func(netip.Addr) bool

	// HeaderTimeout is how long a trusted peer may take for the first byte and
	// the header, and with TLS any client for the first byte; default 10 s. A trusted
	// one that sends no header is a client itself.
	HeaderTimeout time.Duration
	// Open opens the socket at host:port; default: a new one.
	Open func(ctx context.Context, addr string) (net.Listener, error)

	Log     *slog.Logger // default: none
	Metrics *Metrics     // default: registered nowhere
}

func (c Config) withDefaults() Config {
	c.MaxConns = cmp.Or(c.MaxConns, 50_000)
	c.MaxConnsPerAddr = cmp.Or(c.MaxConnsPerAddr, 10_000)
	c.ConnRate = cmp.Or(c.ConnRate, 20_000)
	c.ConnRatePerAddr = cmp.Or(c.ConnRatePerAddr, 2000)
	if c.HeaderTimeout <= 0 {
		c.HeaderTimeout = 10 * time.Second
	}
	if c.Open == nil {
		c.Open = OpenTCP
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Metrics == nil {
		c.Metrics = NewMetrics(nil)
	}
	return c
}

// OpenTCP opens a port as [Listen] does.
func OpenTCP(ctx context.Context, addr string) (net.Listener, error) {
	config := noticing()
	return config.Listen(ctx, "tcp", addr)
}

// TCP opens a TCP listener for clients. addr is host:port or a port alone.
// Its connections' RemoteAddr is the real client; from a trusted network it
// may wait for the PROXY header, so ask in the connection's own goroutine.
// Accept returns an error only when the listener is closed or the system
// took it away. The error of Listen reads "listen rtmp 0.0.0.0:1935: address already in use".
func TCP(ctx context.Context, addr string, config Config) (net.Listener, error) {
	config = config.withDefaults()
	if !strings.Contains(addr, ":") {
		addr = ":" + addr
	}
	tcp, err := config.Open(ctx, addr)
	if err != nil {
		return nil, fmt.Errorf("listen %s %s: %w", config.Name, addr, bareError(err))
	}
	ln := &listener{
		Listener: tcp,
		config:   config,
		done:     make(chan struct{}),
		byAddr:   make(map[netip.Addr]int),
		rate:     ratelimit.NewBucket(config.ConnRate, ratelimit.SessionBurst),
		rates:    ratelimit.NewBuckets(config.ConnRatePerAddr, ratelimit.SessionBurst),
	}
	switch {
	case config.TLS == nil:
		return ln, nil
	case config.OnlyTLS:
		return encrypted{ln, config.TLS}, nil
	default:
		return newMixed(ln, config.TLS, config.HeaderTimeout), nil
	}
}

// UDP opens a UDP port for clients; addr and the error are as for Listen.
func UDP(ctx context.Context, addr, name string) (*net.UDPConn, error) {
	if !strings.Contains(addr, ":") {
		addr = ":" + addr
	}
	packets, err := (&net.ListenConfig{}).ListenPacket(ctx, "udp", addr)
	if err != nil {
		return nil, fmt.Errorf("listen %s %s: %w", name, addr, bareError(err))
	}
	conn, ok := packets.(*net.UDPConn)
	if !ok {
		_ = packets.Close()
		return nil, fmt.Errorf("listen %s %s: no UDP", name, addr)
	}
	return conn, nil
}

// bareError is the system's own words without "listen tcp ...: bind:".
func bareError(err error) error {
	if opErr := (*net.OpError)(nil); errors.As(err, &opErr) {
		err = opErr.Err
	}
	if callErr := (*os.SyscallError)(nil); errors.As(err, &callErr) {
		err = callErr.Err
	}
	return err
}

// KeepAlive finds a peer that vanished while nothing is sent to it, such as a
// publisher: 15 s of silence, then three probes.
func KeepAlive() net.KeepAliveConfig {
	return net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 5 * time.Second, Count: 3}
}

type listener struct {
	net.Listener
	config Config
	close  sync.Once
	done   chan struct{}
	rate   *rate.Limiter

	// mu guards what follows.
	mu     sync.Mutex
	open   int
	byAddr map[netip.Addr]int // without the exempt ones
	rates  *ratelimit.Buckets // without the exempt ones
}

// maxAcceptPause bounds the pause after an error that will pass, such as being
// out of descriptors.
const maxAcceptPause = time.Second

func (l *listener) Accept() (net.Conn, error) {
	pause := 5 * time.Millisecond
	for {
		conn, err := l.Listener.Accept()
		if err == nil {
			if wrapped := l.admit(conn); wrapped != nil {
				return wrapped, nil
			}
			continue
		}
		if !passes(err) {
			return nil, err
		}
		l.config.Metrics.acceptErrors.WithLabelValues(l.config.Name).Inc()
		l.config.Log.Warn("accept failed", "listener", l.config.Name, "err", err, "pause", pause)
		select {
		case <-l.done:
			return nil, net.ErrClosed
		case <-time.After(pause):
		}
		pause = min(2*pause, maxAcceptPause)
	}
}

// passes reports whether accepting may succeed again: not when the socket is
// closed or listens no more (accept(2)).
func passes(err error) bool {
	for _, last := range []error{net.ErrClosed, syscall.EINVAL, syscall.EBADF, syscall.ENOTSOCK, syscall.EOPNOTSUPP} {
		if errors.Is(err, last) {
			return false
		}
	}
	return true
}

func (l *listener) Close() error {
	l.close.Do(func() { close(l.done) })
	return l.Listener.Close()
}

// admit counts and prepares a connection. Over a limit it closes it and
// returns nil.
func (l *listener) admit(raw net.Conn) net.Conn {
	tcp, ok := raw.(*net.TCPConn)
	if !ok {
		_ = raw.Close()
		return nil
	}
	from := identify.AddrPortOf(tcp.RemoteAddr()).Addr()
	trusted := l.config.Trusted.Contains(from)
	exempt := trusted || l.config.Exempt != nil && l.config.Exempt(from)
	if limit := l.enter(from, exempt); limit != "" {
		l.config.Metrics.rejectedConns.WithLabelValues(l.config.Name, limit).Inc()
		// No lingering: what a flood leaves behind is the kernel's memory.
		_ = tcp.SetLinger(0)
		_ = tcp.Close()
		return nil
	}
	conn := &clientConn{TCPConn: tcp, place: &Slot{listener: l, from: from, exempt: exempt}}
	if !trusted {
		return conn
	}
	return proxyproto.NewConn(conn,
		proxyproto.WithPolicy(proxyproto.USE),
		proxyproto.SetReadHeaderTimeout(l.config.HeaderTimeout))
}

// enter counts a connection, or returns the name of the limit that forbids it.
func (l *listener) enter(from netip.Addr, exempt bool) string { //nolint:revive // exempt is a fact of the peer, not a mode
	l.mu.Lock()
	defer l.mu.Unlock()
	if ratelimit.Exceeds(l.open, l.config.MaxConns) {
		return "total"
	}
	if !exempt && ratelimit.Exceeds(l.byAddr[from], l.config.MaxConnsPerAddr) {
		return "address"
	}
	if !exempt && !l.rates.Allow(ratelimit.ClientOf(from)) {
		return "rate of address"
	}
	if !l.rate.Allow() {
		return "rate"
	}
	if !exempt {
		l.byAddr[from]++
	}
	l.open++
	l.config.Metrics.openConns.WithLabelValues(l.config.Name).Inc()
	return ""
}

// Slot is that of a client among the connections that a listener counts.
type Slot struct {
	listener *listener
	from     netip.Addr
	exempt   bool
	left     atomic.Bool
}

// Release gives the place back. Only the first call counts.
func (p *Slot) Release() {
	if p == nil || p.left.Swap(true) {
		return
	}
	l := p.listener
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open--
	l.config.Metrics.openConns.WithLabelValues(l.config.Name).Dec()
	if p.exempt {
		return
	}
	l.byAddr[p.from]--
	if l.byAddr[p.from] == 0 {
		delete(l.byAddr, p.from)
	}
}

// clientConn gives its place back when closed. The TCP connection is embedded
// as such, so that its ReadFrom and WriteTo stay in reach.
type clientConn struct {
	*net.TCPConn
	place *Slot
}

func (c *clientConn) Close() error {
	c.place.Release()
	return c.TCPConn.Close()
}

// SlotOf returns the place of a connection that [Listen] accepted, nil when it has
// none. It is what remains of one whose socket is served by other means.
func SlotOf(conn net.Conn) *Slot {
	if client, ok := acceptedBelow(conn).(*clientConn); ok {
		return client.place
	}
	return nil
}

// TCPConn returns the TCP connection below one that [Listen] accepted, below
// TLS, or one that is such itself; false when there is none. Close the outer
// one. Bytes that the outer one read ahead, at most a PROXY header's buffer,
// come only from its Read: below TLS never read, and else not before the
// protocol's handshake has been read through the outer one.
func TCPConn(conn net.Conn) (*net.TCPConn, bool) {
	switch c := acceptedBelow(conn).(type) {
	case *net.TCPConn:
		return c, true
	case *clientConn:
		return c.TCPConn, true
	default:
		return nil, false
	}
}

// acceptedBelow takes off what is around a connection since it was accepted.
func acceptedBelow(conn net.Conn) net.Conn {
	for {
		switch c := conn.(type) {
		case *proxyproto.Conn:
			conn = c.Raw()
		case *begun:
			conn = c.Conn
		case interface{ NetConn() net.Conn }:
			conn = c.NetConn()
		default:
			return conn
		}
	}
}
