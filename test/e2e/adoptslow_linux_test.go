//go:build full

package e2e

import (
	"slices"
	"strings"
	"sync"
	"testing"

	"srsx/test/kit/realorigin"
)

// The camera needs longer than any protocol waits by default. Each player wakes one of its own.
func TestAdoptedPlayersWaitForASlowCamera(t *testing.T) {
	t.Parallel()

	programs, _ := realorigin.Find(t)
	at := slices.IndexFunc(programs, func(p realorigin.Program) bool { return p.Kind == realorigin.MediaMTX })
	if at < 0 {
		t.Skip("this needs MediaMTX: set MTX_BIN")
	}

	a := newAdoption(t, programs[at], serverKind{files: map[string]string{
		"main": "writeTimeout: 100s # for RTMP\npaths:\n  all_others:\n    runOnDemand: sh wake\n    runOnDemandStartTimeout: 100s",
		"wake": "sleep 21; exec FFMPEG -nostdin -v error -re -stream_loop -1 -i CLIP -c copy -f rtsp -rtsp_transport tcp rtsp://127.0.0.1:$RTSP_PORT/$MTX_PATH",
	}}, tinyClip(t))

	a.server.Shell(t, "srsx adopt main.yml -o srsx.yaml -copy origin.yml")
	a.startServer(a.server, "origin.yml")
	a.server.Agent(t, "peer", "srsx agent -config srsx.yaml").AwaitOrigins(t, 1)

	var players sync.WaitGroup
	for _, client := range []string{
		"play rtmp://SERVER/cams/a",
		"play rtsp://SERVER:8554/cams/b -rtsp_transport tcp",
		"get http://SERVER:8888/cams/c/index.m3u8",
		"whep http://SERVER:8889/cams/d/whep",
	} {
		players.Go(func() {
			if words := strings.Fields(a.fillIn(client)); !a.isServed("outside", words[0], words[1:]) {
				t.Error(client, "is not served")
			}
		})
	}
	players.Wait()
}
