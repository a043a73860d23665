package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"srsx/test/loadtest"
	"srsx/test/peertest"
)

// cachedRows are loads of requests that hit the cache.
func cachedRows() []tcpRow {
	wanted := []target{{0.8, nginx}}
	late := tcpFigure{unit: "answered within, p99 ms", of: latencyP99, wanted: []target{{limit: 10}}}
	paced := func(r tcpRow, viewers int) tcpRow {
		r.share = 0.7
		r.clients = viewers
		return r
	}
	return []tcpRow{
		cachedRow("playlists", 16, false,
			tcpFigure{unit: "answers/s", of: answers, more: true, wanted: wanted}, tcpFigure{unit: "us of a core each", of: perAnswer}),
		paced(cachedRow("playlists at 70 % of that", 16, false, late), 16),
		cachedRow("segments", 8, true,
			tcpFigure{unit: "MB/s", of: megabytes, more: true, wanted: wanted}, tcpFigure{unit: "s of a core/GB", of: perGigabyte}),
		paced(cachedRow("segments at 70 % of that", 8, true, late), 8),
	}
}

func cachedRow(name string, viewers int, forSegments bool, figures ...tcpFigure) tcpRow {
	return tcpRow{name: name, figures: figures, open: func(tb testing.TB, d *loadtest.Driver, relay *tcpRelay) traffic {
		return d.Watch(tb, relay.addr, viewers, forSegments)
	}}
}

func answers(r tcpReading) float64 { return float64(r.Frames) / r.window.Seconds() }

// startFiles starts nginx on a tmpfs, with one file for all playlists and one for all
// segments. The settings go into its http block.
func startFiles(tb testing.TB, listen, settings string) *peertest.Process {
	tb.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "srsx-bench-") //nolint:usetesting // the test's own folder is on a disk
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = os.RemoveAll(dir) })
	playlist, segment := loadtest.Files()
	for name, content := range map[string][]byte{"playlist.m3u8": playlist, "segment.ts": segment} {
		err = os.WriteFile(filepath.Join(dir, name), content, 0o600)
		if err != nil {
			tb.Fatal(err)
		}
	}
	return startNginx(tb, fmt.Sprintf(`user root; http {
  access_log off; sendfile on; tcp_nodelay on; keepalive_requests 100000000; open_file_cache max=100; root %[2]s;
  types { application/vnd.apple.mpegurl m3u8; video/mp2t ts; } %[3]s
  server { listen %[1]s reuseport; location ~ m3u8$ { rewrite ^ /playlist.m3u8 break; } location / { rewrite ^ /segment.ts break; } }
}
`, listen, dir, settings))
}
