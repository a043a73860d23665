// Package listen opens the ports for clients, with connection limits, PROXY protocol and TLS.
package listen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	proxyproto "github.com/pires/go-proxyproto"

	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/inet"
	"srsx/proxy/ratelimit"
	"srsx/proxy/transport/tlsconn"
)

// Config configures a listener. Zero values mean the defaults, and a negative limit means none.
type Config struct {
	Name    string        // in errors, logs and metrics: rtmp, http, ...
	Trusted inet.Networks // may send a PROXY protocol header, version 1 or 2

	// TLS, if set, allows TLS clients. Accept returns their [tlsconn.Conn] after the handshake.
	TLS     *tlsconn.Server
	OnlyTLS bool // refuse plain clients

	MaxConns int // open at once; default 50000
	// MaxConnsPerAddr limits each address that is neither trusted nor exempt; default 10000.
	MaxConnsPerAddr int
	// New connections a second, with bursts of five seconds' worth; default 20000 and 2000.
	ConnRate, ConnRatePerAddr float64
	// Exempt, if set, names addresses that only the totals limit.
	Exempt func(netip.Addr) bool

	// HeaderTimeout bounds the wait for a PROXY header, the first byte and a TLS handshake;
	// default 10 s. A trusted address that sends no header is treated as the client.
	HeaderTimeout time.Duration
	// Open opens or inherits the socket; default: [OpenTCP].
	Open func(ctx context.Context, addr string) (net.Listener, error)

	Log     *slog.Logger // default: none
	Metrics *Metrics     // default: registered nowhere

	Rejections Rejections // optional
}

// Rejections hears of each connection that is closed at a limit. The error wraps a *[proxy.LimitError].
type Rejections interface {
	NoteRejection(listener string, from netip.Addr, err error)
}

func (c Config) withDefaults() Config {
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

// limits names each limit by its label in srsx_connections_rejected_total.
func (c Config) limits() ratelimit.Config {
	return ratelimit.Config{
		Open:          ratelimit.Limit[int]{Name: "total", Max: cmp.Or(c.MaxConns, 50_000)},
		OpenPerClient: ratelimit.Limit[int]{Name: "address", Max: cmp.Or(c.MaxConnsPerAddr, 10_000)},
		Rate:          ratelimit.Limit[float64]{Name: "rate", Max: cmp.Or(c.ConnRate, 20_000)},
		RatePerClient: ratelimit.Limit[float64]{Name: "rate of address", Max: cmp.Or(c.ConnRatePerAddr, 2000)},
		Burst:         5 * time.Second,
		OpenByAddr:    true,
		Exempt: func(a netip.Addr) bool {
			if c.Trusted.Contains(a) {
				return true
			}
			return c.Exempt != nil && c.Exempt(a)
		},
	}
}

// IsFull reports whether a listener from [TCP] has all the connections that it allows.
func IsFull(ln net.Listener) bool {
	if s, ok := ln.(*sniffer); ok {
		ln = s.Listener
	}

	l, ok := ln.(*listener)

	return ok && l.limiter.IsFull()
}

// SetLimits gives a listener from [TCP] the limits of config. Open connections stay.
func SetLimits(ln net.Listener, config Config) {
	if s, ok := ln.(*sniffer); ok {
		ln = s.Listener
	}
	if l, ok := ln.(*listener); ok {
		l.limiter.Configure(config.limits())
	}
}

// IPv4Only may follow the address for [OpenTCP] or [UDP]. Without it, even 0.0.0.0 takes IPv6 clients.
const IPv4Only = " (IPv4)"

func splitFamily(addr string) (bare, family string) {
	bare, isIPv4 := strings.CutSuffix(addr, IPv4Only)
	if isIPv4 {
		return bare, "4"
	}

	return bare, ""
}

// OpenTCP opens a listening socket that detects dead clients.
func OpenTCP(ctx context.Context, addr string) (net.Listener, error) {
	config := listenConfig()
	addr, family := splitFamily(addr)

	return config.Listen(ctx, "tcp"+family, addr)
}

// TCP opens a listener for clients at host:port or a bare port. Accept retries temporary errors.
//
// RemoteAddr of a connection is the real client. It may block until the PROXY header arrives, so
// call it in the connection's own goroutine.
func TCP(ctx context.Context, addr string, config Config) (net.Listener, error) {
	return TCPAt(ctx, []string{addr}, config)
}

// TCPAt is [TCP] for one or more addresses. The limits count the clients of all of them together.
func TCPAt(ctx context.Context, addrs []string, config Config) (net.Listener, error) {
	config = config.withDefaults()

	var sockets []net.Listener
	for _, addr := range addrs {
		if !strings.Contains(addr, ":") {
			addr = ":" + addr
		}

		socket, err := config.Open(ctx, addr)
		if err != nil {
			_ = join(sockets).Close()
			return nil, fmt.Errorf("listen %s %s: %w", config.Name, addr, bareError(err))
		}

		sockets = append(sockets, socket)
	}

	config.Metrics.acceptErrors.WithLabelValues(config.Name) // an alert's rate needs the zero
	ln := &listener{Listener: join(sockets), config: config, limiter: ratelimit.New(config.limits()), done: make(chan struct{})}
	if config.TLS == nil {
		return ln, nil
	}
	return newSniffer(ln, config), nil
}

// UDP opens a UDP socket for clients at host:port or a bare port.
func UDP(ctx context.Context, addr, name string) (*net.UDPConn, error) {
	if !strings.Contains(addr, ":") {
		addr = ":" + addr
	}
	addr, family := splitFamily(addr)
	packets, err := (&net.ListenConfig{}).ListenPacket(ctx, "udp"+family, addr)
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

// bareError strips "listen tcp ...: bind:" from an error.
func bareError(err error) error {
	if opErr := (*net.OpError)(nil); errors.As(err, &opErr) {
		err = opErr.Err
	}
	if callErr := (*os.SyscallError)(nil); errors.As(err, &callErr) {
		err = callErr.Err
	}
	return err
}

type listener struct {
	net.Listener
	config  Config
	close   sync.Once
	done    chan struct{}
	limiter *ratelimit.Limiter
}

// maxAcceptPause bounds the backoff after a temporary error, such as running out of descriptors.
const maxAcceptPause = time.Second

func (l *listener) Accept() (net.Conn, error) {
	backoff := jobs.Backoff{Min: 5 * time.Millisecond, Max: maxAcceptPause}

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

		pause := backoff.Next()
		l.config.Metrics.acceptErrors.WithLabelValues(l.config.Name).Inc()
		l.config.Log.Warn("accept failed", "listener", l.config.Name, "err", err, "pause", pause,
			"next", "raise the limit of open files, and restart the peer")
		select {
		case <-l.done:
			return nil, net.ErrClosed
		case <-time.After(pause):
		}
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
	from := inet.AddrPortOf(tcp.RemoteAddr()).Addr()
	err := l.limiter.Acquire(context.Background(), from) // no deadline, so it does not wait
	if err != nil {
		l.countRejection(from, err)
		// Reset, so that a flood leaves no sockets in TIME_WAIT.
		_ = tcp.SetLinger(0)
		_ = tcp.Close()
		return nil
	}
	conn := &clientConn{TCPConn: tcp, slot: l.newSlot(from)}
	if !l.config.Trusted.Contains(from) {
		return conn
	}
	return proxiedConn{proxyproto.NewConn(conn,
		proxyproto.WithPolicy(proxyproto.USE),
		proxyproto.SetReadHeaderTimeout(l.config.HeaderTimeout))}
}

// newSlot counts what the limiter has admitted.
func (l *listener) newSlot(from netip.Addr) *Slot {
	gauge := l.config.Metrics.openConns.WithLabelValues(l.config.Name)
	gauge.Inc()
	return &Slot{listener: l, gauge: gauge, from: from}
}

func (l *listener) countRejection(from netip.Addr, err error) {
	if l.config.Rejections != nil {
		l.config.Rejections.NoteRejection(l.config.Name, from, err)
	}

	if over, ok := errors.AsType[*proxy.LimitError](err); ok {
		l.config.Metrics.rejectedConns.WithLabelValues(l.config.Name, over.Limit).Inc()
	}
}
