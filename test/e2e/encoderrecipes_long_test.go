//go:build full && long && linux

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/netns"
	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
	"srsx/test/kit/waittest"
)

// encoderRecipe returns the text and the fenced blocks under a heading of the page for encoders.
func encoderRecipe(t *testing.T, heading string) (text string, blocks []string) {
	t.Helper()

	const page = "docs/reference/encoders.md"
	return sectionOf(t, page, "## "+heading), textsOf(t, page, func(b block) bool { return b.heading == "## "+heading })
}

// followEncoderRecipe starts three peers at the addresses of the page, an origin, and the recipe's program.
func followEncoderRecipe(t *testing.T, heading string) *hosted {
	t.Helper()

	text, blocks := encoderRecipe(t, heading)
	flags := strings.Fields(regexp.MustCompile(`-trusted [\d.]+`).FindString(text))
	h := startHosted(t, 3, append(flags, "-config", agenttest.WriteFile(t, `origins: [{id: nginx, rtmp: "192.0.2.8:1935"}]`))...)
	h.lan.Name(t, "ingest.example.com", regexp.MustCompile(`192[\d.]+`).FindAllString(blocks[0], -1)...)

	origin := h.lan.Host(t)
	front := h.lan.Host(t)
	for i, host := range slices.Concat([]*netns.Host{origin, h.crowd, front}, h.hosts) {
		host.Configure(t, fmt.Sprintf("addr add 192.0.2.%d/24 dev $DEV", 8+i))
	}

	nginx := realorigin.NginxConfig{RTMP: "listen 1935; application live { live on; drop_idle_publisher 5s; }"}
	realorigin.StartAt(t, origin, realorigin.NginxProgram(), nginx.String())

	if strings.HasPrefix(blocks[1], "sysctl") {
		peertest.NewTerminal(t, h.crowd).Shell(t, blocks[1])
	}

	for _, host := range map[string][]*netns.Host{"keepalived": h.hosts, "HAProxy": {front}}[heading] {
		desk := peertest.NewTerminal(t, host)
		device := strings.Fields(desk.Shell(t, "ip -o addr show to 192.0.2.0/24"))[1]
		file := regexp.MustCompile("Save this as `(.+?)`").FindStringSubmatch(text)[1]

		err := os.WriteFile(filepath.Join(desk.Dir, file), []byte(strings.ReplaceAll(blocks[1], "eth0", device)), 0o600)
		if err != nil {
			t.Fatal(err)
		}

		peertest.Run(t, peertest.Command{Path: "/bin/sh", Args: []string{"-c", "exec " + blocks[2]}, Dir: desk.Dir, Host: host})
	}

	return h
}

// awaitIngest returns the peer, other than lost, that has the encoder, once the stream plays there.
func (h *hosted) awaitIngest(t *testing.T, lost int) (at int) {
	t.Helper()

	waittest.Within(t, 90*time.Second, "a peer has the encoder, with its own address", func() bool {
		for _, at = range h.others(lost) {
			if h.peers[at].Metric(t, "srsx_sessions", `kind="rtmp"`) > 0 && h.playsVideo(t, at) {
				sessions, _, _ := h.peers[at].CLI(t, "session", "list")
				return strings.Contains(sessions, "192.0.2.9")
			}
		}

		return false
	})

	return at
}

// playsVideo reads two seconds of the stream.
func (h *hosted) playsVideo(t *testing.T, at int) bool {
	t.Helper()

	c, err := mediatest.Dial(t.Context(), h.live(at))
	if err != nil {
		return false
	}
	defer c.Close()
	defer time.AfterFunc(10*time.Second, c.Close).Stop()

	err = c.Play("cam")
	for frames := 0; err == nil && frames < 50; frames++ {
		_, err = c.NextTag()
	}

	return err == nil
}

func TestEncoderOutlivesItsPeerByEachRecipe(t *testing.T) {
	t.Parallel()

	for _, heading := range []string{"One name with several addresses", "keepalived", "HAProxy"} {
		for _, fault := range []string{"killed", "silent"} {
			t.Run(heading+"/"+fault, func(t *testing.T) {
				h := followEncoderRecipe(t, heading)

				_, loop := encoderRecipe(t, "The encoder")
				desk := peertest.NewTerminal(t, h.crowd)
				desk.Shell(t, "ffmpeg -v error -f lavfi -i testsrc2=d=2:s=64x36 -c:v libx264 -preset ultrafast -g 25 -b:v 32k clip.mp4")
				peertest.Run(t, peertest.Command{Path: "/bin/sh", Args: []string{"-c", loop[0]}, Dir: desk.Dir, Host: h.crowd})
				first := h.awaitIngest(t, -1)

				if fault == "silent" {
					h.hosts[first].Configure(t, "link set $DEV down")
				}
				h.peers[first].Kill()

				lostAt := time.Now()
				h.awaitIngest(t, first)
				took := time.Since(lostAt).Round(time.Second)
				t.Logf("it plays again after %s", took)
				if took > 20*time.Second {
					t.Error("want at most 20 s, with the 2 s that the check plays")
				}
			})
		}
	}
}
