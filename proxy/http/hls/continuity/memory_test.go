package continuity_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/origin/fingerprint"
	"srsx/test/kit/proxytest"
)

func TestPaddedPlaylistsCountWithAllTheirMemory(t *testing.T) {
	padding := strings.Repeat(" ", 4<<20)
	for name, textOf := range map[string]func(n int) (audience, text string){
		"spaces around a URI": func(n int) (string, string) { return strconv.Itoa(n), head + "a.ts" + padding + "\n" },
		"tags without segments": func(n int) (string, string) {
			return strconv.Itoa(n), head + "a.ts\n" + strings.Repeat("#EXTINF", 30_000)
		},
		"keys of delta updates": func(n int) (string, string) {
			return "", fmt.Sprintf(head+"#EXT-X-SKIP:SKIPPED-SEGMENTS=%d\n#EXT-X-KEY:METHOD=AES-128\na.ts\n#%s", n, padding)
		},
	} {
		t.Run(name, func(t *testing.T) {
			tracker := continuity.New(continuity.Config{IsUp: func(fingerprint.Full) bool { return true }})
			proxytest.RetainsAtMost(t, 128<<20, tracker, func() {
				for n := range 50 {
					audience, text := textOf(n)
					tracker.Continue(t.Context(), continuity.Request{Playlist: "cam", Audience: audience, Sent: time.Now()}, continuity.Response{Server: "a", Origin: a, Text: []byte(text)}, nil)
				}
			})
		})
	}
}
