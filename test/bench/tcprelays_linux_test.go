//go:build full

package bench

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"srsx/test/kit/loadtest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
	"srsx/test/kit/waittest"
)

// Third-party TCP relays to compare with.
const (
	nginx     = "nginx"
	nginxRTMP = "nginx-rtmp"
	haproxy   = "haproxy"
	srsProxy  = "SRS's Go proxy" // needs OLD_PROXY_BIN
	// srsEdge needs SRS_BIN. It reconnects to the origin after 5 s without media, so a shared
	// stream must stay active while other relays are measured.
	srsEdge = "SRS edge"
)

// tcpRelay is a relay that runs.
type tcpRelay struct {
	name string
	pid  int
	addr string         // for clients
	peer *peertest.Peer // nil: it is another relay
	back *tcpRelay      // a second program behind this one, whose costs count too; nil: none

	tlsAddr string // of the relay itself, if addr is that of a wrapper
}

// used returns the relay's CPU time.
func (r *tcpRelay) used(tb testing.TB) time.Duration {
	tb.Helper()
	if r.back != nil {
		return cpuTime(tb, r.pid) + r.back.used(tb)
	}
	return cpuTime(tb, r.pid)
}

// startTCPRelay starts a relay in front of an origin. It returns nil if the relay is absent
// or lacks the protocol. The flags are for srsx.
func startTCPRelay(tb testing.TB, name string, of protocol, d *loadtest.Driver, flags ...string) *tcpRelay {
	tb.Helper()
	origin := of.origin(d)
	r := &tcpRelay{name: name, addr: "127.0.0.1:" + peertest.FreePort(tb)}
	var p *peertest.Process
	switch name {
	case relaySrsx:
		if of == fromCache {
			flags = append([]string{"-role", "edge"}, flags...)
		}
		peer := startProxy(tb, d, flags...)
		return &tcpRelay{name: name, pid: peer.PID(), addr: of.pick(peer.RTMP, peer.HTTP), peer: peer}
	case roleTCPSplice, roleTCPBare:
		relay, listens := startRelay(tb, name, netip.MustParseAddrPort(origin))
		p = relay
		r.addr = listens.String()
	case nginx:
		p = startNginx(tb, nginxConfig(r.addr, origin))
	case haproxy:
		p = startHAProxy(tb, haproxyConfig(r.addr, origin))
	case srsProxy:
		if os.Getenv("OLD_PROXY_BIN") == "" {
			return nil
		}
		p = startSRSProxy(tb, of, r.addr, d)
	}
	r.pid = p.PID()
	awaitPort(tb, p, r.addr)
	return r
}

// startProxy starts srsx in front of an origin. Rate limits are off, because all clients
// connect at once from one address.
func startProxy(tb testing.TB, d *loadtest.Driver, flags ...string) *peertest.Peer {
	tb.Helper()
	return startProxyBinary(tb, peertest.Binary(), d, flags...)
}

func startProxyBinary(tb testing.TB, binary string, d *loadtest.Driver, flags ...string) *peertest.Peer {
	tb.Helper()
	peer := peertest.Start(tb, peertest.Options{
		Binary: binary, Flags: flags,
		Config: fmt.Sprintf("origins: [{id: origin, rtmp: [%q], http: [%q]}]\n", d.RTMP, d.HTTP) +
			"limits: {session_rate: -1, session_rate_per_client: -1, placement_rate: -1, placement_rate_per_client: -1}\n",
	})
	peer.AwaitOrigins(tb, 1)
	return peer
}

func awaitPort(tb testing.TB, p *peertest.Process, addr string) {
	tb.Helper()
	waittest.Within(tb, time.Minute, addr+" listens", func() bool {
		select {
		case <-p.Done():
			tb.Fatalf("process exited:\n%s", p.Output())
		default:
		}
		conn, err := net.DialTimeout("tcp", addr, time.Second)
		if err == nil {
			_ = conn.Close()
		}
		return err == nil
	})
}

// runWithConfig writes a configuration file and starts a program with it.
func runWithConfig(tb testing.TB, path, text string, args ...string) *peertest.Process {
	tb.Helper()
	dir := tb.TempDir()
	file := filepath.Join(dir, "conf")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		tb.Fatal(err)
	}
	return peertest.Run(tb, peertest.Command{Path: path, Args: append(args, file), Dir: dir})
}

func startNginx(tb testing.TB, config string) *peertest.Process {
	tb.Helper()
	return realorigin.Start(tb, realorigin.NginxProgram(), realorigin.NginxConfig{Workers: 2, Log: "stderr error", Blocks: config}.String()).Process
}

func nginxConfig(listen, origin string) string {
	return fmt.Sprintf("stream { server { listen %s reuseport; tcp_nodelay on; proxy_pass %s; } }\n", listen, origin)
}

func startHAProxy(tb testing.TB, config string) *peertest.Process {
	tb.Helper()
	const common = `global
  nbthread 2
  maxconn 4000
defaults
  maxconn 4000
  timeout connect 10s
  timeout client 1h
  timeout server 1h
  timeout http-request 1h
  option splice-auto
`
	return runWithConfig(tb, "/usr/sbin/haproxy", common+config, "-db", "-f")
}

func haproxyConfig(listen, origin string) string {
	return fmt.Sprintf("listen relay\n  bind %s\n  mode tcp\n  server origin %s\n", listen, origin)
}

// startSRSProxy starts SRS's Go proxy.
func startSRSProxy(tb testing.TB, of protocol, listen string, d *loadtest.Driver) *peertest.Process {
	tb.Helper()
	free := func() string { return "127.0.0.1:" + peertest.FreePort(tb) }
	return peertest.Run(tb, peertest.Command{Path: os.Getenv("OLD_PROXY_BIN"), Env: []string{
		"PROXY_RTMP_SERVER=" + of.pick(listen, free()), "PROXY_HTTP_SERVER=" + of.pick(free(), listen),
		"PROXY_HTTP_API=" + free(), "PROXY_WEBRTC_SERVER=" + free(), "PROXY_SRT_SERVER=" + free(), "PROXY_SYSTEM_API=" + free(),
		"PROXY_LOAD_BALANCER_TYPE=memory", "PROXY_STATIC_FILES=.",
		"PROXY_DEFAULT_BACKEND_ENABLED=on", "PROXY_DEFAULT_BACKEND_IP=127.0.0.1",
		"PROXY_DEFAULT_BACKEND_RTMP=" + portOf(d.RTMP), "PROXY_DEFAULT_BACKEND_HTTP=" + portOf(d.HTTP),
	}})
}

// startEdge starts SRS as an edge for RTMP, with extra vhost settings.
func startEdge(tb testing.TB, listen string, d *loadtest.Driver, vhost string) *peertest.Process {
	tb.Helper()
	const config = `listen %s; daemon off; srs_log_tank console; srs_log_level error; pid srs.pid; max_connections 5000;
vhost __defaultVhost__ {
  cluster { mode remote; origin %s; }
  tcp_nodelay on; %s
}
`
	return runWithConfig(tb, os.Getenv("SRS_BIN"), fmt.Sprintf(config, listen, d.RTMP, vhost), "-c")
}
