package bench

import (
	"crypto/tls"
	"fmt"
	"testing"

	"srsx/test/loadtest"
	"srsx/test/peertest"
)

// The audience of playlists.
const (
	hlsViewers = 256
	hlsStreams = 4
)

// nginxHLSProxy keeps its connections to the origin, and tells it the client's address as srsx does.
const nginxHLSProxy = `http {
  access_log off; tcp_nodelay on; keepalive_requests 1000000; proxy_max_temp_file_size 0; %[3]s
  upstream origin { server %[2]s; keepalive 64; keepalive_requests 1000000; }
  server { listen %[1]s reuseport; location / {
    proxy_pass http://origin; proxy_http_version 1.1; proxy_set_header Connection ""; proxy_set_header Host $http_host;
    proxy_set_header X-Real-IP $remote_addr; proxy_set_header X-Forwarded-For $remote_addr;
    proxy_set_header X-Forwarded-Host $http_host; proxy_set_header X-Forwarded-Proto $scheme;
  } }
}
`

// hlsAtProxy compares proxies that send each request to the origin.
func hlsAtProxy(b *testing.B, r *report) {
	site := newTLSSite(b)
	trust := site.ca.Trust(tlsName)
	table := r.table("HLS at a proxy", nginx)

	each := tcpFigure{unit: "us of a core each", of: perAnswer, wanted: []target{{1.5, nginx}}, quote: quoted("HLS playlists at a proxy", nginx)}
	table.measure(b, hlsServers(overHLS, nil),
		playlistRow("playlist, a token per viewer", "token", nil, each),
		playlistRow("playlist, an hls_ctx per viewer", "hls_ctx", nil, each),
		segmentRow("segment", nil, tcpFigure{unit: "s of a core/GB", of: perGigabyte}))
	table.measure(b, hlsServers(overHLS, &site),
		playlistRow("playlist with TLS, a token per viewer", "token", trust, each),
		playlistRow("playlist with TLS, an hls_ctx per viewer", "hls_ctx", trust, each))
}

// hlsAtEdge compares the cache of an edge with nginx, which serves files from memory.
func hlsAtEdge(b *testing.B, r *report) {
	site := newTLSSite(b)
	trust := site.ca.Trust(tlsName)
	table := r.table("HLS at an edge", nginx)

	each := tcpFigure{unit: "us of a core each", of: perAnswer}
	perByte := tcpFigure{unit: "s of a core/GB", of: perGigabyte, quote: quoted("HLS segments at an edge", nginx)}
	table.measure(b, hlsServers(fromCache, nil), playlistRow("cached playlist", "", nil, each), segmentRow("cached segment", nil, perByte))

	each.wanted = []target{{1, nginx}}
	perByte.wanted = []target{{0.85, nginx}}
	perByte.quote = quoted("HLS segments at an edge, with TLS", nginx)
	table.measure(b, hlsServers(fromCache, &site),
		playlistRow("cached playlist with TLS", "", trust, each),
		segmentRow("cached segment with TLS", trust, perByte))
}

func playlistRow(name, parameter string, trust *tls.Config, figure tcpFigure) tcpRow {
	return audienceRow(name, loadtest.Audience{Viewers: hlsViewers, Streams: hlsStreams, Parameter: parameter, TLS: trust}, figure)
}

func segmentRow(name string, trust *tls.Config, figure tcpFigure) tcpRow {
	return audienceRow(name, loadtest.Audience{Viewers: 8, Streams: 1, Segments: true, TLS: trust}, figure)
}

func audienceRow(name string, audience loadtest.Audience, figure tcpFigure) tcpRow {
	return tcpRow{name: name, figures: []tcpFigure{figure}, open: func(tb testing.TB, d *loadtest.Driver, relay *tcpRelay) traffic {
		viewers := audience
		viewers.Addr = relay.addr
		if viewers.Parameter != "" && relay.peer != nil { // at a proxy, a live stream has a publisher
			viewers.Ingest = relay.peer.RTMP
		}
		return d.Gather(tb, viewers)
	}}
}

// hlsServers starts srsx and nginx, with TLS unless site is nil.
func hlsServers(of protocol, site *tlsSite) startFunc {
	var flags []string
	var ssl, settings string
	if site != nil {
		flags = []string{"-cert", site.file}
		ssl = " ssl"
		settings = site.nginxSettings()
	}

	return func(tb testing.TB, name string, d *loadtest.Driver) *tcpRelay {
		switch name {
		case relaySrsx:
			return startTCPRelay(tb, name, of, d, flags...)
		case nginx:
			return listening(tb, name, func(listen string) *peertest.Process {
				if of == fromCache {
					return startFiles(tb, listen+ssl, settings)
				}
				return startNginx(tb, fmt.Sprintf(nginxHLSProxy, listen+ssl, d.HTTP, settings))
			})
		default:
			return nil
		}
	}
}
