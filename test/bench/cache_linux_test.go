//go:build full

package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"srsx/test/kit/loadtest"
	"srsx/test/kit/peertest"
)

func cachedRow(name string, viewers int, forSegments bool, figures ...tcpFigure) tcpRow {
	return tcpRow{name: name, figures: figures, open: func(tb testing.TB, d *loadtest.Driver, relay *tcpRelay) traffic {
		return d.Watch(tb, relay.addr, viewers, forSegments)
	}}
}

// startFiles starts nginx on a tmpfs, with one file for all playlists and one for all
// segments. The settings go into its http block.
func startFiles(tb testing.TB, d *loadtest.Driver, listen, settings string) *peertest.Process {
	tb.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "srsx-bench-") //nolint:usetesting // the test's own folder is on a disk
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = os.RemoveAll(dir) })
	playlist, segment := d.Files()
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
