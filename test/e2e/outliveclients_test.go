package e2e

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"srsx/test/peertest"
	"srsx/test/waittest"
)

// decoders are real players that never reconnect. Each returns its count of decoded pictures, and
// fails the test after an error.
type decoders map[string]func() int

func (d decoders) addFFmpeg(t *testing.T, url string) {
	t.Helper()
	if strings.HasPrefix(url, "http") {
		awaitOK(t, url)
	}
	ffmpeg := peertest.Run(t, peertest.Command{Path: toolPath(t, "ffmpeg"), Args: []string{
		"-loglevel", "error", "-analyzeduration", "2M", "-threads", "1", "-i", url,
		"-an", "-fps_mode", "passthrough", "-enc_time_base", "1:1000", "-flush_packets", "1", "-f", "framecrc", "-",
	}})
	complaint := regexp.MustCompile(`.*(error while decoding|Invalid NAL|monoton|Packet mismatch).*`)
	d["ffmpeg of "+url] = func() int {
		select {
		case <-ffmpeg.Done():
			t.Fatalf("ffmpeg of %s has ended", url)
		default:
		}
		_, playing, _ := strings.Cut(ffmpeg.Output(), "\n0,")                                     // it may join between key frames
		if line := complaint.FindString(playing); line != "" && !strings.HasPrefix(url, "srt:") { // SRT relays packets, not frames
			t.Fatalf("ffmpeg of %s: %s", url, line)
		}
		return strings.Count(playing, "\n0,")
	}
}

// addBrowser opens a peer's player page, which uses mpegts.js or hls.js.
func (d decoders) addBrowser(t *testing.T, p *peertest.Peer, stream, via string) {
	t.Helper()
	b, name, last := newTab(t), "Chromium by "+via+" at "+p.Node, 0
	b.open("http://" + p.HTTP + "/?stream=" + stream + "&via=" + via)
	d[name] = func() int {
		count := int(number(t, read(t, b.ctx, "String(window.srsx.decodedFrames)")))
		if failure := read(t, b.ctx, "window.srsx.error || ''"); failure != "" || count < last {
			t.Fatalf("%s failed or started again: %s", name, failure)
		}
		last = count
		return count
	}
}

// playOn waits until each player has decoded some more seconds.
func (d decoders) playOn(t *testing.T, seconds int, when string) {
	t.Helper()
	want := make(map[string]int)
	for player, count := range d {
		want[player] = count() + seconds*videoRate
	}
	for player, count := range d {
		waittest.Within(t, playerTimeout/2, player+" plays "+when, func() bool {
			time.Sleep(50 * time.Millisecond) // counting is costly
			return count() >= want[player]
		})
	}
}

// outlive plays on while origin-1 is drained to origin-2, which then dies. Players may have some
// seconds buffered. The publishers must keep their sessions, because OBS would reconnect.
func (d decoders) outlive(t *testing.T, proxy *peertest.Peer, seconds int, killSecond func()) {
	t.Helper()
	publishers := func() (ids []string) {
		for line := range strings.Lines(must(t, proxy, "session", "list")) {
			if fields := strings.Fields(line); slices.Contains(fields, "true") {
				ids = append(ids, fields[0])
			}
		}
		slices.Sort(ids)
		return ids
	}
	d.playOn(t, 1, "at first")
	before := publishers()
	must(t, proxy, "origin", "ready", "origin-2")
	must(t, proxy, "origin", "drain", "origin-1", "-wait")
	d.playOn(t, seconds, "after the drain")
	must(t, proxy, "origin", "ready", "origin-1")
	killSecond()
	d.playOn(t, seconds, "after the kill")
	if after := publishers(); len(before) == 0 || !slices.Equal(before, after) {
		t.Errorf("publishers' sessions = %v; want %v still", after, before)
	}
}

// startRealEncoders publishes live/ffmpeg, live/gstreamer and live/obs to origin-1, and plays them
// by RTMP.
func startRealEncoders(t *testing.T, proxy *peertest.Peer) decoders {
	t.Helper()
	must(t, proxy, "origin", "drain", "origin-2")
	app := "rtmp://" + proxy.RTMP + "/live"
	obs(t, app, "obs")
	gstreamer(t, "rtmp2sink", app+"/gstreamer")
	encode(t, app+"/ffmpeg", "-bf", "2")
	d := decoders{}
	for _, name := range []string{"obs", "gstreamer", "ffmpeg"} {
		waittest.Within(t, playerTimeout, name+" publishes", publishing(t, proxy, "live/"+name))
		d.addFFmpeg(t, app+"/"+name)
	}
	return d
}

func TestRealClientsOutliveSRS(t *testing.T) {
	t.Parallel()
	heavy(t)
	eachStarter(t, func(t *testing.T, start srsStarter) {
		t.Helper()
		s := startShow(t, "")
		s.addOrigins(t, start, 2, srsFLV)
		d := startRealEncoders(t, s.peer)
		d.addFFmpeg(t, "http://"+s.outlets[1].HTTP+"/live/obs.flv")
		d.addBrowser(t, s.peer, "live/ffmpeg", "flv")
		d.outlive(t, s.peer, 4, s.origins["origin-2"].kill)
	})
}

func TestRealClientsOutliveNginx(t *testing.T) {
	t.Parallel()
	heavy(t)
	second := startNginx(t, "origin-2")
	proxy := startPeer(t, startNginx(t, "origin-1"), second)
	d := startRealEncoders(t, proxy)
	d.addBrowser(t, startEdgeOf(t, proxy), "live/ffmpeg", "flv")
	d.outlive(t, proxy, 4, second.Kill)
}

// eachMuxer runs a test with two origins that write real MPEG-TS: those of start, and SRS where
// SRS_BIN names it. ffmpeg publishes nginx/cam to origin-1.
func eachMuxer(t *testing.T, start func(*testing.T, string) origin, vhost string, test func(*testing.T, *show)) {
	t.Helper()
	run := func(t *testing.T, s *show) {
		t.Helper()
		must(t, s.peer, "origin", "drain", "origin-2")
		encode(t, "rtmp://"+s.peer.RTMP+"/nginx/cam")
		waittest.Within(t, time.Minute, "publisher", publishing(t, s.peer, "nginx/cam"))
		test(t, s)
	}
	t.Run("static", func(t *testing.T) {
		first, second := start(t, "origin-1"), start(t, "origin-2")
		first.pool, second.pool = "nginx", "nginx"
		proxy := startPeer(t, first, second)
		s := newShow(proxy, proxy, startEdgeOf(t, proxy))
		s.origins[second.id] = srs{kill: second.Kill}
		run(t, s)
	})
	if os.Getenv("SRS_BIN") != "" {
		t.Run("SRS_BIN", func(t *testing.T) {
			s := startShow(t, "")
			s.addOrigins(t, startSRS, 2, vhost)
			run(t, s)
		})
	}
}

func TestTSPlayersOutliveAMoveAndADeath(t *testing.T) {
	t.Parallel()
	eachMuxer(t, startLAL, srsTS, func(t *testing.T, s *show) {
		t.Helper()
		d := decoders{}
		for _, p := range s.outlets {
			d.addFFmpeg(t, "http://"+p.HTTP+"/nginx/cam.ts")
		}
		d.outlive(t, s.peer, 3, s.origins["origin-2"].kill)
	})
}
