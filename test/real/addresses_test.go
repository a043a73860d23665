//go:build full

package real

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/pion/webrtc/v4"

	"srsx/test/kit/clips"
	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
	"srsx/test/kit/waittest"
)

var printedAddress = regexp.MustCompile(`\b(rtmp|http|srt)://\S+cam\S+`)

func TestPrintedAddressesPlay(t *testing.T) {
	t.Parallel()
	for _, origin := range origins(t) {
		t.Run(origin.Name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, origin)
			s.requireDetection(t)

			by := srt // SRS plays SRT only from such an encoder
			if origin.Kind == realorigin.Nginx {
				by = rtmp
			}
			publish(t, s.at(s.proxy, stream), by, clips.Plain())
			awaitHLS(t, s.at(s.proxy, stream).playlist())

			atProxy := map[realorigin.Kind]int{realorigin.SRS: 6, realorigin.MediaMTX: 5, realorigin.Nginx: 2}[origin.Kind]
			withFLV := min(atProxy+1, 6)
			requireAllPlay(t, append(printedBy(t, s.proxy, atProxy), printedBy(t, s.both, withFLV)...))

			if origin.Kind == realorigin.MediaMTX {
				requireAdviceAboutFLV(t, s.proxy)
			}
		})
	}
}

func requireAdviceAboutFLV(t *testing.T, proxy *peertest.Peer) {
	t.Helper()
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+proxy.HTTP+"/live/open.flv", http.NoBody)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()

	if text, _ := io.ReadAll(response.Body); !strings.Contains(string(text), "-role edge") {
		t.Errorf("HTTP-FLV at a proxy: %s, %s; want the advice to use an edge", response.Status, text)
	}
}

// printedBy returns the addresses of a new key to play, and the second address of HLS.
func printedBy(t *testing.T, peer *peertest.Peer, want int) []string {
	t.Helper()
	printed, problem, _ := peer.CLI(t, "key", "create", stream, "-play")
	urls := printedAddress.FindAllString(printed, -1)
	if len(urls) != want {
		t.Fatalf("%s prints %s%s\nwant %d addresses", peer.Node, printed, problem, want)
	}

	for _, url := range urls {
		if strings.Contains(url, ".m3u8") {
			urls = append(urls, strings.Replace(url, ".m3u8", "/index.m3u8", 1))
		}
	}
	return urls
}

func TestBothPlaylistsPlayAfterAMoveToAnotherKind(t *testing.T) {
	t.Parallel()
	programs := origins(t)
	proxy, edge := startMixedFleet(t, programs)

	for _, p := range programs {
		moveTo(t, proxy, p.Name)
		for _, peer := range []*peertest.Peer{proxy, edge} {
			for _, suffix := range []string{".m3u8", "/index.m3u8"} {
				awaitHLS(t, "http://"+peer.HTTP+"/"+stream+suffix)
			}
		}
	}
}

// startMixedFleet runs one origin of each program, which has the program's name.
func startMixedFleet(t *testing.T, programs []realorigin.Program) (proxy, edge *peertest.Peer) {
	t.Helper()
	var config strings.Builder
	for _, p := range programs {
		o := (&show{origin: p, clip: "plain"}).startOrigin(t, p.Name)
		config.WriteString(entry(p.Name, p.Kind, o.Ports))
	}
	return startProxyAndEdge(t, config.String())
}

func moveTo(t *testing.T, proxy *peertest.Peer, origin string) {
	t.Helper()
	if _, problem, code := proxy.CLI(t, "placement", "move", stream, "-to", origin, "-yes"); code != 0 {
		t.Fatalf("move to %s: %s", origin, problem)
	}
}

// startProxyAndEdge also publishes a clip. entries are the proxy's origins.
func startProxyAndEdge(t *testing.T, entries string) (proxy, edge *peertest.Peer) {
	t.Helper()
	proxy = peertest.Start(t, peertest.Options{Node: "proxy", Config: "origins:\n" + entries})
	edge = peertest.Start(t, peertest.Options{Node: "edge", Config: "role: edge\norigins:\n" + entry("proxy", realorigin.SRS, proxy.Ports)})

	publish(t, server{Ports: proxy.Ports, name: "proxy"}, rtmp, clips.Plain())
	waittest.Eventually(t, "the stream is published", func() bool { return proxy.Placements(t)[stream].Publishing })
	return proxy, edge
}

// awaitHLS waits for an origin's first segment.
func awaitHLS(t *testing.T, url string) {
	t.Helper()
	waittest.Within(t, patience, url+" plays", func() bool { return playAddress(t.Context(), url) == nil })
}

func requireAllPlay(t *testing.T, urls []string) {
	t.Helper()
	var players sync.WaitGroup
	for _, url := range urls {
		players.Go(func() {
			if err := playAddress(t.Context(), url); err != nil {
				t.Errorf("%s: %v", url, err)
			}
		})
	}
	players.Wait()
}

// playAddress returns nil once ffmpeg has decoded a picture, or one has arrived by WHEP or RTMP.
func playAddress(ctx context.Context, url string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if strings.Contains(url, "/whep") {
		return awaitPictureByWHEP(ctx, url)
	}
	if rest, isRTMP := strings.CutPrefix(url, "rtmp://"); isRTMP { // ffmpeg cannot play this encoder from nginx itself
		host, path, _ := strings.Cut(rest, "/")
		return awaitPictureByRTMP(ctx, server{Ports: &peertest.Ports{RTMP: host}, path: path})
	}

	output, err := exec.CommandContext(ctx, "ffmpeg", "-nostdin", "-v", "error", "-abort_on", "empty_output", "-fpsprobesize", "0",
		"-analyzeduration", "3M", "-i", url, "-map", "0:v", "-frames:v", "1", "-f", "null", "-").CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, output)
	}
	return nil
}

func awaitPictureByRTMP(ctx context.Context, from server) error {
	const videoTag = 9
	c, err := dialRTMP(ctx, from, clips.Plain())
	if err != nil {
		return err
	}
	_, name := from.appAndName()
	err = c.Play(name)
	if err != nil {
		return err
	}

	for {
		tag, err := c.NextTag()
		if err != nil || tag.Type == videoTag {
			return err
		}
	}
}

func awaitPictureByWHEP(ctx context.Context, url string) error {
	s, err := newRTCSession(ctx)
	if err != nil {
		return err
	}
	_, err = s.AddTransceiverFromKind(webrtc.RTPCodecTypeVideo, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly})
	if err != nil {
		return err
	}

	arrived := errors.New("a picture has arrived")
	s.OnTrack(func(track *webrtc.TrackRemote, _ *webrtc.RTPReceiver) {
		s.end(receive(track, func(clips.Frame) error { return arrived }))
	})
	err = s.negotiate(ctx, url)
	if err == nil {
		err = <-s.ended
	}
	if errors.Is(err, arrived) {
		return nil
	}
	return err
}
