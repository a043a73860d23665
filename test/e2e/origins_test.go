//go:build full

package e2e

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
	"srsx/test/kit/waittest"
)

// origin is a real media server. Neither lalserver nor nginx can register, so
// that they are static origins of the configuration.
type origin struct {
	*peertest.Process

	id, pool   string
	rtmp, http string // host:port
}

func awaitPort(t *testing.T, p *peertest.Process, addr string) {
	t.Helper()
	waittest.Eventually(t, addr+" accepts", func() bool {
		select {
		case <-p.Done():
			t.Fatalf("ended before it listened:\n%s", p.Output())
		default:
		}
		conn, err := net.DialTimeout("tcp", addr, time.Second)
		if err == nil {
			_ = conn.Close()
		}
		return err == nil
	})
}

// startLAL runs lalserver: RTMP, HTTP-FLV and HTTP-TS for every app, HLS for
// the app hls.
func startLAL(t *testing.T, id string) origin {
	t.Helper()
	dir := t.TempDir()
	o := origin{id: id, pool: "lal", rtmp: "127.0.0.1:" + peertest.FreePort(t), http: "127.0.0.1:" + peertest.FreePort(t)}
	conf, err := json.Marshal(map[string]any{
		"conf_version": "v0.4.1",
		"rtmp":         map[string]any{"enable": true, "addr": o.rtmp, "gop_num": 1},
		"default_http": map[string]any{"http_listen_addr": o.http},
		"httpflv":      map[string]any{"enable": true, "url_pattern": "/", "gop_num": 1},
		"httpts":       map[string]any{"enable": true, "url_pattern": "/", "gop_num": 1},
		"hls": map[string]any{
			"enable": true, "url_pattern": "/hls/", "out_path": filepath.Join(dir, "hls") + "/",
			"fragment_duration_ms": 1000, "fragment_num": 6, "delete_threshold": 6, "cleanup_mode": 1,
		},
		"server_id": id,
		"log":       map[string]any{"level": 4, "filename": filepath.Join(dir, "lal.log"), "is_to_stdout": true, "assert_behavior": 1},
	})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "lal.json")
	if err := os.WriteFile(file, conf, 0o600); err != nil {
		t.Fatal(err)
	}
	o.Process = peertest.Run(t, peertest.Command{Path: toolPath(t, "lalserver"), Args: []string{"-c", file}, Dir: dir})
	awaitPort(t, o.Process, o.rtmp)
	awaitPort(t, o.Process, o.http)
	return o
}

// startNginx runs nginx with the rtmp module: RTMP, and HLS for the app nginx.
func startNginx(t *testing.T, id string) origin {
	t.Helper()
	const apps = `application live { live on; }
application nginx { live on; hls on; hls_path {html}/nginx; hls_fragment 1s; hls_playlist_length 10s; }`

	o := realorigin.Start(t, realorigin.NginxProgram(), realorigin.NginxConfig{RTMP: apps, HLS: true}.String())

	return origin{Process: o.Process, id: id, pool: "nginx", rtmp: o.RTMP, http: o.HTTP}
}

// startPeer runs a peer in front of origins. Streams of the apps lal and hls
// go to the lalservers, of the app nginx to nginx, of any other anywhere.
func startPeer(t *testing.T, origins ...origin) *peertest.Peer {
	t.Helper()
	var conf strings.Builder
	conf.WriteString("rules:\n")
	for app, pool := range map[string]string{"lal": "lal", "hls": "lal", "nginx": "nginx"} {
		fmt.Fprintf(&conf, "  - {match: \"__defaultVhost__/%s/*\", pool: %s}\n", app, pool)
	}
	conf.WriteString("origins:\n")
	for _, o := range origins {
		fmt.Fprintf(&conf, "  - {id: %s, address: 127.0.0.1, rtmp: [%q], http: [%q], labels: [%s]}\n", o.id, o.rtmp, o.http, o.pool)
	}
	conf.WriteString("limits: {placement_rate_per_client: 1000}\n")
	peer := peertest.Start(t, peertest.Options{Config: conf.String(), Flags: []string{"-origin-ttl", "5s"}})
	peer.AwaitOrigins(t, len(origins))
	return peer
}
