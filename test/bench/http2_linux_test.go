//go:build full

package bench

import (
	"fmt"
	"testing"

	"srsx/test/kit/loadtest"
	"srsx/test/kit/peertest"
)

const withHTTP1 = "srsx with HTTP/1.1"

// http2Costs compares the CPU time of HTTP/2 with that of HTTP/1.1, both over TLS. -http2 may become the
// default when no ratio is above 1.5.
func http2Costs(b *testing.B, r *report) {
	site := newTLSSite(b)
	table := r.table("HTTP/2", withHTTP1)
	perByte := tcpFigure{unit: unitPerGigabyte, of: perGigabyte}

	load := loadtest.Load{Frame: 8333, PerSecond: 30, Group: 60, Sound: true}
	viewers := func(relay *tcpRelay) loadtest.Clients {
		return loadtest.Clients{Kind: loadtest.FLV, Addr: relay.addr, Count: 50, AtOnce: maxConnecting}
	}

	table.measure(b, site.versions(overFLV), tcpRow{
		name: "FLV at a proxy, 50 viewers", load: load, figures: []tcpFigure{perByte},
		open: func(tb testing.TB, d *loadtest.Driver, relay *tcpRelay) traffic { return d.Open(tb, viewers(relay)) },
	})
	table.measure(b, site.versions(overFLV, "-role", "edge"), tcpRow{
		name: "FLV at an edge, 50 viewers", load: load, window: fanWindow, figures: []tcpFigure{perByte},
		open: func(tb testing.TB, d *loadtest.Driver, relay *tcpRelay) traffic { return d.Fan(tb, viewers(relay)) },
	})
	table.measure(b, site.versions(fromCache),
		cachedRow("cached playlists", 16, false, tcpFigure{unit: "us of a core each", of: perAnswer}),
		cachedRow("cached segments", 8, true, perByte))
}

// versions starts srsx behind HAProxy, which opens one connection for each plain client, in the
// column's version of HTTP. Its window is as large as Chromium's. Its costs do not count.
func (s tlsSite) versions(of protocol, flags ...string) startFunc {
	const config = `global
  tune.h2.initial-window-size 6291456
listen wrap
  bind %s
  mode http
  option http-no-delay
  http-reuse never
  server relay %s ssl %s ciphersuites %s sni str(%s) ca-file %s
`

	return func(tb testing.TB, name string, d *loadtest.Driver) *tcpRelay {
		version, ok := map[string]string{relaySrsx: "alpn h2 proto h2", withHTTP1: "alpn http/1.1"}[name]
		if !ok {
			return nil // the origin has no TLS
		}

		relay := startTCPRelay(tb, relaySrsx, of, d, append([]string{"-cert", s.file, "-http2"}, flags...)...)
		relay.name = name
		relay.addr = listening(tb, haproxy, func(listen string) *peertest.Process {
			return startHAProxy(tb, fmt.Sprintf(config, listen, relay.addr, version, tlsSuite, tlsName, s.ca.File))
		}).addr
		return relay
	}
}
