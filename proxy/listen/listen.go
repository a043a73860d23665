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

// Config configures a listener. Zero values mean the defaults, and a negative limit means none.
type Config struct {
	Name    string            // in errors, logs and metrics: rtmp, http, ...
	Trusted identify.Networks // may send a PROXY protocol header, version 1 or 2

	// TLS, if set, allows TLS clients. Accept returns their *tls.Conn before the handshake.
	TLS     *tls.Config
	OnlyTLS bool // refuse plain clients

	MaxConns int // open at once; default 50000
	// MaxConnsPerAddr limits each address that is neither trusted nor exempt; default 10000.
	MaxConnsPerAddr int
	// New connections a second, with bursts of five seconds' worth; default 20000 and 2000.
	ConnRate, ConnRatePerAddr float64
	// Exempt, if set, names addresses that only the totals limit.
	Exempt func(netip.Addr) bool

	// HeaderTimeout bounds the wait for a PROXY header, and for the byte that identifies TLS;
	// default 10 s. A trusted address that sends no header is treated as the client.
	HeaderTimeout time.Duration
	// Open opens or inherits the socket; default: [OpenTCP].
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

// OpenTCP opens a listening socket that detects dead clients.
func OpenTCP(ctx context.Context, addr string) (net.Listener, error) {
	config := listenConfig()
	return config.Listen(ctx, "tcp", addr)
}

// TCP opens a listener for clients at host:port or a bare port. Accept retries temporary errors.
//
// RemoteAddr of a connection is the real client. It may block until the PROXY header arrives, so
// call it in the connection's own goroutine.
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
		return newSniffer(ln, config.TLS, config.HeaderTimeout), nil
	}
}

// UDP opens a UDP socket for clients at host:port or a bare port.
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

// KeepAlive returns the settings that detect a dead connection on which we only receive.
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

// maxAcceptPause bounds the backoff after a temporary error, such as running out of descriptors.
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
		if !isTemporary(err) {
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

// isTemporary reports whether accept(2) may succeed again.
func isTemporary(err error) bool {
	for _, fatal := range []error{net.ErrClosed, syscall.EINVAL, syscall.EBADF, syscall.ENOTSOCK, syscall.EOPNOTSUPP} {
		if errors.Is(err, fatal) {
			return false
		}
	}
	return true
}

func (l *listener) Close() error {
	l.close.Do(func() { close(l.done) })
	return l.Listener.Close()
}

// admit counts and wraps a connection. Over a limit it closes the connection and returns nil.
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
		// Reset, so that a flood leaves no sockets in TIME_WAIT.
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

// clientConn releases its slot when closed. It embeds *net.TCPConn to keep ReadFrom and WriteTo.
type clientConn struct {
	*net.TCPConn
	place *Slot
}

func (c *clientConn) Close() error {
	c.place.Release()
	return c.TCPConn.Close()
}

// SlotOf returns the slot of an accepted connection, or nil. An event loop that takes over the
// socket must release the slot.
func SlotOf(conn net.Conn) *Slot {
	if client, ok := unwrap(conn).(*clientConn); ok {
		return client.place
	}
	return nil
}

// TCPConn returns the TCP connection under any PROXY and TLS wrappers. Always close the outer
// connection. Wrappers read ahead, so read the protocol's handshake through the outer one first.
// Never read below TLS.
func TCPConn(conn net.Conn) (*net.TCPConn, bool) {
	switch c := unwrap(conn).(type) {
	case *net.TCPConn:
		return c, true
	case *clientConn:
		return c.TCPConn, true
	default:
		return nil, false
	}
}

func unwrap(conn net.Conn) net.Conn {
	for {
		switch c := conn.(type) {
		case *proxyproto.Conn:
			conn = c.Raw()
		case *peekedConn:
			conn = c.Conn
		case interface{ NetConn() net.Conn }:
			conn = c.NetConn()
		default:
			return conn
		}
	}
}
