//go:build full

package bench

import (
	"fmt"
	"path/filepath"
	"testing"

	"srsx/test/kit/loadtest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/tlstest"
)

const (
	nginxPair = "nginx + nginx-rtmp" // nginx terminates TLS in front of nginx-rtmp

	tlsName  = "media.example.com"
	tlsSuite = "TLS_AES_128_GCM_SHA256"
)

// tlsSite starts relays that terminate TLS with the same certificate.
type tlsSite struct {
	ca   *tlstest.CA
	file string // certificate and key
}

// newTLSSite issues a certificate with an ECDSA P-256 key.
func newTLSSite(tb testing.TB) tlsSite {
	tb.Helper()
	s := tlsSite{tlstest.NewCA(tb), filepath.Join(tb.TempDir(), "cert.pem")}
	s.ca.Issue(tb, s.file, tlsName)
	return s
}

// wrap starts HAProxy as a TLS client of addr, and returns its address for plain clients. OpenSSL
// 3.0 sends a key share for X25519 only.
func (s tlsSite) wrap(tb testing.TB, addr string) string {
	tb.Helper()
	const config = `listen wrap
  bind %s
  mode tcp
  server relay %s ssl ssl-min-ver TLSv1.3 ciphersuites %s no-ssl-reuse sni str(%s) ca-file %s
`
	return listening(tb, haproxy, func(listen string) *peertest.Process {
		return startHAProxy(tb, fmt.Sprintf(config, listen, addr, tlsSuite, tlsName, s.ca.File))
	}).addr
}

// wrapped makes the relays of start reachable for plain clients. The wrapper's costs do not count.
func (s tlsSite) wrapped(start startFunc) startFunc {
	return func(tb testing.TB, name string, d *loadtest.Driver) *tcpRelay {
		r := start(tb, name, d)
		if r != nil {
			r.addr, r.tlsAddr = s.wrap(tb, r.addr), r.addr
		}
		return r
	}
}

// relays starts proxies, or for fromCache servers of HLS.
func (s tlsSite) relays(of protocol) startFunc {
	return func(tb testing.TB, name string, d *loadtest.Driver) *tcpRelay {
		switch {
		case name == relaySrsx:
			return startTCPRelay(tb, name, of, d, "-cert", s.file)
		case name == nginx && of == fromCache:
			return listening(tb, name, func(listen string) *peertest.Process { return startFiles(tb, d, listen+" ssl", s.nginxSettings()) })
		case name == nginx:
			return s.startNginx(tb, name, of.origin(d))
		case name == haproxy:
			return listening(tb, name, func(listen string) *peertest.Process {
				return startHAProxy(tb, haproxyConfig(listen+" ssl curves X25519 crt "+s.file, of.origin(d)))
			})
		default:
			return nil // the origin has no TLS
		}
	}
}

// edges starts relays that fetch a stream once for all its viewers.
func (s tlsSite) edges(of protocol) startFunc {
	return func(tb testing.TB, name string, d *loadtest.Driver) *tcpRelay {
		switch name {
		case relaySrsx:
			return startTCPRelay(tb, name, of, d, "-cert", s.file, "-role", "edge")
		case nginxPair:
			back := startFan(tb, nginxRTMP, overRTMP, "", d)
			front := s.startNginx(tb, name, back.addr)
			front.back = back
			return front
		default:
			return nil // an origin is no edge
		}
	}
}

func (s tlsSite) startNginx(tb testing.TB, name, upstream string) *tcpRelay {
	tb.Helper()
	const config = "stream { %s server { listen %s ssl reuseport; tcp_nodelay on; proxy_pass %s; } }\n"
	return listening(tb, name, func(listen string) *peertest.Process {
		return startNginx(tb, fmt.Sprintf(config, s.nginxSettings(), listen, upstream))
	})
}

// nginxSettings make nginx do the same work as srsx, which sends one ticket per handshake.
func (s tlsSite) nginxSettings() string {
	return fmt.Sprintf(`ssl_certificate %[1]s; ssl_certificate_key %[1]s; ssl_protocols TLSv1.3; ssl_ecdh_curve X25519;
  ssl_conf_command Ciphersuites %[2]s; ssl_conf_command NumTickets 1;`, s.file, tlsSuite)
}

// listening starts a relay on a free port and waits until it accepts clients.
func listening(tb testing.TB, name string, start func(listen string) *peertest.Process) *tcpRelay {
	tb.Helper()
	addr := "127.0.0.1:" + peertest.FreePort(tb)
	p := start(addr)
	awaitPort(tb, p, addr)
	return &tcpRelay{name: name, pid: p.PID(), addr: addr}
}
