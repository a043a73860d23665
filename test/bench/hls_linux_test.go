//go:build full

package bench

import (
	"crypto/tls"
	"fmt"
	"testing"

	"srsx/test/kit/loadtest"
	"srsx/test/kit/peertest"
)

// The audience of playlists.
const (
	hlsViewers = 256
	hlsStreams = 4
)

// hlsTurns is how often the programs take turns within a round. HLS runs at full speed, where the pace of a
// shared machine changes from second to second.
const hlsTurns = 4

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

	each := tcpFigure{unit: "us of a core each", of: perAnswer, wanted: []target{{1.5, nginx}}, quote: quoted("HLS at a proxy, playlists alone", nginx)}
	table.measure(b, hlsServers(overHLS, nil),
		playlistRow("playlist, a token per viewer", "token", nil, each),
		playlistRow("playlist, an hls_ctx per viewer", "hls_ctx", nil, each),
		segmentRow("segment", nil, cpuCost(quote{})),
		viewerRow("viewers", "token", 2, nil, quoted("HLS at a proxy", nginx)),
		viewerRow("viewers", "token", 8, nil, quoted("HLS at a proxy", nginx)),
		loneViewerRow())
	table.measure(b, hlsServers(overHLS, &site),
		playlistRow("playlist with TLS, a token per viewer", "token", trust, each),
		playlistRow("playlist with TLS, an hls_ctx per viewer", "hls_ctx", trust, each),
		viewerRow("viewers with TLS", "token", 2, trust, quoted("HLS at a proxy, with TLS", nginx)))
}

// hlsAtEdge compares the cache of an edge with nginx, which serves files from memory.
func hlsAtEdge(b *testing.B, r *report) {
	site := newTLSSite(b)
	trust := site.ca.Trust(tlsName)
	table := r.table("HLS at an edge", nginx)

	each := tcpFigure{unit: "us of a core each", of: perAnswer, quote: quoted("HLS at an edge, playlists alone", nginx)}
	perByte := cpuCost(quote{})
	table.measure(b, hlsServers(fromCache, nil),
		playlistRow("cached playlist", "", nil, each),
		segmentRow("cached segment", nil, perByte),
		viewerRow("viewers", "", 2, nil, quoted("HLS at an edge", nginx)))

	each.wanted = []target{{1, nginx}}
	perByte.wanted = []target{{0.85, nginx}}
	table.measure(b, hlsServers(fromCache, &site),
		playlistRow("cached playlist with TLS", "", trust, each),
		segmentRow("cached segment with TLS", trust, perByte),
		viewerRow("viewers with TLS", "", 2, trust, quoted("HLS at an edge, with TLS", nginx)))
}

func playlistRow(name, parameter string, trust *tls.Config, figure tcpFigure) tcpRow {
	row := audienceRow(name, loadtest.Audience{Viewers: hlsViewers, Streams: hlsStreams, Parameter: parameter, TLS: trust}, figure)
	row.segmentSize = 1000 // srsx downloads what is listed, and the rows of viewers measure that

	return row
}

func segmentRow(name string, trust *tls.Config, figure tcpFigure) tcpRow {
	return audienceRow(name, loadtest.Audience{Viewers: 8, Streams: 1, Segments: true, TLS: trust}, figure)
}

// viewerRow has viewers that load a playlist for each segment of two seconds.
func viewerRow(label, parameter string, megabits int, trust *tls.Config, q quote) tcpRow {
	const bytesPerMegabit = 2 * 1_000_000 / 8 // of a segment

	audience := loadtest.Audience{Viewers: hlsViewers / 4, Streams: hlsStreams, Play: true, Parameter: parameter, TLS: trust}
	name := fmt.Sprintf("%s, playlists and segments of %d Mbit/s", label, megabits)
	row := audienceRow(name, audience, cpuCost(q))
	row.segmentSize = megabits * bytesPerMegabit

	return row
}

// loneViewerRow is the worst case for a proxy, which keeps each segment for a single viewer. At this bit rate, its
// store has room for all streams.
func loneViewerRow() tcpRow {
	audience := loadtest.Audience{Viewers: 200, Streams: 200, Play: true, Parameter: "token"}
	row := audienceRow("one viewer for each of 200 streams of 0.6 Mbit/s", audience, cpuCost(quoted("HLS at a proxy, with one viewer for each stream", nginx)))
	row.segmentSize = 150_000

	return row
}

func audienceRow(name string, audience loadtest.Audience, figure tcpFigure) tcpRow {
	return tcpRow{name: name, turns: hlsTurns, figures: []tcpFigure{figure}, open: func(tb testing.TB, d *loadtest.Driver, relay *tcpRelay) traffic {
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
					return startFiles(tb, d, listen+ssl, settings)
				}
				return startNginx(tb, fmt.Sprintf(nginxHLSProxy, listen+ssl, d.HTTP, settings))
			})
		default:
			return nil
		}
	}
}
