package agent

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"

	"srsx/cmd/srsx/config"
	"srsx/proxy/transport/listen"
)

// listen opens every listener. An error names the setting.
func (a *agent) listen(ctx context.Context) error {
	listen.ReserveDescriptors()
	metrics := listen.NewMetrics(a.registry)
	for _, flag := range []string{"rtmp", "http", "api", "system-api"} {
		if err := a.listenTCP(ctx, flag, a.config.Listeners()[flag], metrics); err != nil {
			return err
		}
	}
	if err := a.listenRTC(ctx, metrics); err != nil {
		return err
	}
	if a.config.Pprof != "" {
		ln, err := a.ports.ListenTCP(ctx, "pprof", a.config.Pprof)
		if err != nil {
			return fmt.Errorf("GO_PPROF: %w", err)
		}
		a.tcp["pprof"] = ln
	}
	return a.listenUDP(ctx, "srt", a.config.SRT)
}

func (a *agent) listenTCP(ctx context.Context, flag, addr string, metrics *listen.Metrics) error {
	if addr == "" {
		return nil
	}
	cfg := a.connectionLimits(a.config.Limits)
	cfg.Name = flag
	cfg.Log = a.log
	cfg.Metrics = metrics
	cfg.Open = func(ctx context.Context, addr string) (net.Listener, error) {
		return a.ports.ListenTCP(ctx, flag, addr)
	}
	if flag != "rtc" {
		cfg.TLS = a.tls
		cfg.OnlyTLS = slices.Contains(a.config.TLSOnly, flag)
	}
	ln, err := listen.TCP(ctx, addr, cfg)
	if err != nil {
		return fmt.Errorf("-%s: %w", flag, err)
	}
	a.tcp[flag] = ln
	return nil
}

// connectionLimits returns the part of a listener's configuration that limits its clients.
func (a *agent) connectionLimits(l config.Limits) listen.Config {
	return listen.Config{
		Trusted: a.config.Trusted, Exempt: a.isProxyOrPeer,
		MaxConns: l.Connections, MaxConnsPerAddr: l.ConnectionsPerAddress,
		ConnRate: l.ConnectionRate, ConnRatePerAddr: l.ConnectionRatePerAddress,
	}
}

func (a *agent) listenUDP(ctx context.Context, flag, addr string) error {
	if addr == "" {
		return nil
	}
	s, err := a.ports.ListenUDP(ctx, flag, addr)
	if err != nil {
		return fmt.Errorf("-%s: %w", flag, err)
	}
	a.udp[flag] = s
	return nil
}

// listenRTC opens UDP and TCP on the same port. For port 0 it retries, because the UDP port that
// the kernel picks may be in use for TCP.
func (a *agent) listenRTC(ctx context.Context, metrics *listen.Metrics) error {
	if a.config.RTC == "" {
		return nil
	}
	const maxAttempts = 10
	host, port, _ := net.SplitHostPort(a.config.RTC)
	for attempt := 1; ; attempt++ {
		if err := a.listenUDP(ctx, "rtc", a.config.RTC); err != nil {
			return err
		}
		err := a.listenTCP(ctx, "rtc", hostPort(host, a.port("rtc")), metrics)
		if err == nil || port != "0" || attempt == maxAttempts {
			return err
		}
		_ = a.udp["rtc"].Close()
	}
}

// closeListeners closes all ports except SRT's, whose server still has to send its shutdowns.
func (a *agent) closeListeners() {
	if s := a.udp["rtc"]; s != nil {
		_ = s.Close()
	}
	a.closeTCP(net.Listener.Close, slices.Collect(maps.Keys(a.tcp))...)
}

// closeTCP calls closeFunc for each of the named listeners that is on.
func (a *agent) closeTCP(closeFunc func(net.Listener) error, flags ...string) {
	for _, flag := range flags {
		if ln := a.tcp[flag]; ln != nil {
			_ = closeFunc(ln)
		}
	}
}

// droppedDatagrams returns how many datagrams the kernel has dropped at the UDP ports. It wraps around.
func (a *agent) droppedDatagrams() (n uint32) {
	for _, s := range a.udp {
		n += s.Dropped()
	}
	return n
}

func (a *agent) closeUDP() {
	for _, s := range a.udp {
		_ = s.Close()
	}
}

// serveTCP runs a server on a listener, if it is on. A failed listener stops the peer at once.
// Some servers return only after their last session, and until then the peer would look healthy.
func (a *agent) serveTCP(ctx context.Context, flag string, serve func(context.Context, net.Listener) error) {
	if a.tcp[flag] == nil {
		return
	}
	ln := watchedListener{Listener: a.tcp[flag], setting: "-" + flag, failed: func(err error) {
		if ctx.Err() == nil && !a.closing.Load() {
			a.tasks.Go(func() error { return err })
		}
	}}
	if flag == "pprof" {
		ln.setting = "GO_PPROF"
	}
	a.goCounted(&a.servers, func() error { return serve(ctx, ln) })
}

// watchedListener reports the errors of Accept.
type watchedListener struct {
	net.Listener

	setting string
	failed  func(error)
}

func (w watchedListener) Accept() (net.Conn, error) {
	conn, err := w.Listener.Accept()
	if err != nil {
		err = fmt.Errorf("%s: listener %s: %w", w.setting, w.Addr(), err)
		w.failed(err)
	}
	return conn, err
}
