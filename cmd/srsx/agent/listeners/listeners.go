// Package listeners opens and closes the ports of a peer, and knows at which addresses others reach them.
package listeners

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/cmd/srsx/config"
	"srsx/cmd/srsx/handover"
	"srsx/lb"
	"srsx/proxy/transport/datagram"
	"srsx/proxy/transport/http1"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/tlsconn"
)

// Config configures a [Set].
type Config struct {
	Settings *config.Config
	Address  string // the advertised host of listeners that are bound to all addresses
	Ports    *handover.Ports
	TLS      *tlsconn.Server       // nil without TLS
	Exempt   func(netip.Addr) bool // from the limits for each address
	Metrics  prometheus.Registerer
	Log      *slog.Logger

	Rejections listen.Rejections // of the ports for clients; optional
}

// Set is the ports of a peer, each named by its flag. After [Set.Open] it is safe for concurrent use.
type Set struct {
	config Config
	tcp    map[string]net.Listener
	addrs  map[string][]net.Addr // of each listener in tcp
	udp    map[string]*datagram.Socket
}

// New returns a set without open ports.
func New(c Config) *Set {
	return &Set{config: c, tcp: make(map[string]net.Listener), addrs: make(map[string][]net.Addr), udp: make(map[string]*datagram.Socket)}
}

// TCP returns a listener, or nil if it is off.
func (set *Set) TCP(flag string) net.Listener { return set.tcp[flag] }

// UDP returns a socket, or nil if it is off.
func (set *Set) UDP(flag string) *datagram.Socket { return set.udp[flag] }

// Open opens every listener. An error names the setting, and the caller still has to close the others.
func (set *Set) Open(ctx context.Context) error {
	listen.ReserveDescriptors()
	metrics := listen.NewMetrics(set.config.Metrics)
	c := set.config.Settings
	for _, p := range lb.OverTCP.Protocols() {
		if err := set.listenTCP(ctx, p.String(), c.OwnAddresses(p), metrics); err != nil {
			return err
		}
	}

	if err := set.listenTCP(ctx, "system-api", strings.Fields(c.SystemAPI), metrics); err != nil {
		return err
	}

	if err := set.listenRTC(ctx, metrics); err != nil {
		return err
	}

	if set.config.Settings.Pprof != "" {
		ln, err := set.config.Ports.ListenTCP(ctx, "pprof", set.config.Settings.Pprof)
		if err != nil {
			return fmt.Errorf("GO_PPROF: %w", err)
		}

		set.tcp["pprof"] = ln
		set.addrs["pprof"] = []net.Addr{ln.Addr()}
	}

	return set.listenUDP(ctx, "srt", set.config.Settings.SRT)
}

func (set *Set) listenTCP(ctx context.Context, flag string, addrs []string, metrics *listen.Metrics) error {
	if len(addrs) == 0 {
		return nil
	}

	cfg := set.connectionLimits(set.config.Settings.Limits)
	cfg.Name = flag
	cfg.Trusted = set.config.Settings.TrustedBy(flag)
	cfg.Log = set.config.Log
	cfg.Metrics = metrics
	cfg.Open = func(ctx context.Context, addr string) (net.Listener, error) {
		socket, err := set.config.Ports.ListenTCP(ctx, flag, set.inFamily(flag, addr))
		if err == nil {
			set.addrs[flag] = append(set.addrs[flag], socket.Addr())
		}

		return socket, err
	}

	if flag != "system-api" {
		cfg.Rejections = set.config.Rejections
	}

	if flag != "rtc" {
		cfg.TLS = set.config.TLS
		cfg.OnlyTLS = slices.Contains(set.config.Settings.TLSOnly, flag)
	}

	if flag == "http" && set.config.Settings.HTTP2 {
		cfg.TLS = cfg.TLS.Preferring(http1.ALPNHTTP2)
	}

	ln, err := listen.TCPAt(ctx, addrs, cfg)
	if err != nil {
		return fmt.Errorf("-%s: %w", flag, err)
	}

	set.tcp[flag] = ln
	return nil
}

func (set *Set) listenUDP(ctx context.Context, flag, addr string) error {
	if addr == "" {
		return nil
	}

	s, err := set.config.Ports.ListenUDP(ctx, flag, set.inFamily(flag, addr))
	if err != nil {
		return fmt.Errorf("-%s: %w", flag, err)
	}

	set.udp[flag] = s
	return nil
}

// inFamily applies -ipv4-only to an address of a listener.
func (set *Set) inFamily(flag, addr string) string {
	if slices.Contains(set.config.Settings.IPv4Only, flag) {
		return addr + listen.IPv4Only
	}

	return addr
}

// listenRTC opens UDP and TCP on the same port. For port 0 it retries, because the UDP port that
// the kernel picks may be in use for TCP.
func (set *Set) listenRTC(ctx context.Context, metrics *listen.Metrics) error {
	if set.config.Settings.RTC == "" {
		return nil
	}

	const maxAttempts = 10
	host, port, _ := net.SplitHostPort(set.config.Settings.RTC)
	for attempt := 1; ; attempt++ {
		if err := set.listenUDP(ctx, "rtc", set.config.Settings.RTC); err != nil {
			return err
		}

		err := set.listenTCP(ctx, "rtc", []string{HostPort(host, set.Port("rtc"))}, metrics)
		if err == nil || port != "0" || attempt == maxAttempts {
			return err
		}

		_ = set.udp["rtc"].Close()
	}
}

// SetLimits leaves the system API to the peer's own limits. A wrong shared limit would otherwise lock
// out the operator during a rollback.
func (set *Set) SetLimits(limits, own config.Limits) {
	for flag, ln := range set.tcp {
		if flag == "system-api" {
			listen.SetLimits(ln, set.connectionLimits(own))
		} else {
			listen.SetLimits(ln, set.connectionLimits(limits))
		}
	}
}

// connectionLimits returns the part of a listener's configuration that limits its clients.
func (set *Set) connectionLimits(l config.Limits) listen.Config {
	return listen.Config{
		Trusted: set.config.Settings.Trusted, Exempt: set.config.Exempt,
		MaxConns: l.Connections, MaxConnsPerAddr: l.ConnectionsPerAddress,
		ConnRate: l.ConnectionRate, ConnRatePerAddr: l.ConnectionRatePerAddress,
	}
}

// CloseExceptSRT closes all ports except SRT's, whose server still has to send its shutdowns.
func (set *Set) CloseExceptSRT() {
	if s := set.udp["rtc"]; s != nil {
		_ = s.Close()
	}

	set.CloseTCP(net.Listener.Close, slices.Collect(maps.Keys(set.tcp))...)
}

// CloseTCP calls closeFunc for each of the named listeners that is on.
func (set *Set) CloseTCP(closeFunc func(net.Listener) error, flags ...string) {
	for _, flag := range flags {
		if ln := set.tcp[flag]; ln != nil {
			_ = closeFunc(ln)
		}
	}
}

// CloseUDP closes the ports of SRT and WebRTC.
func (set *Set) CloseUDP() {
	for _, s := range set.udp {
		_ = s.Close()
	}
}
