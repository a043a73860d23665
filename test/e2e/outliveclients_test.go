//go:build full

package e2e

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// decoders are real players that never reconnect, by name.
type decoders map[string]decoder

type decoder struct {
	pictures func() int // counts the pictures so far, and fails the test after an error
	stop     func()
	check    func() // judges them after stop; nil: the player does that itself
}

// addFFmpeg plays the ordinary clip, and requires that each picture that arrives is intact.
func (d decoders) addFFmpeg(t *testing.T, url string) {
	t.Helper()
	d.addRecorder(t, url, func(file string) {
		received, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		report := ordinary.watch(t, received)
		t.Logf("ffmpeg of %s: %v", url, report)
		if isDamaged(url, report.Picture.Undecodable) || report.Picture.Played == 0 {
			t.Errorf("ffmpeg of %s got pictures that are not those of the clip", url)
		}
	})
}

// isDamaged reports whether a player got more broken pictures than one origin's death explains.
func isDamaged(url string, undecodable time.Duration) bool {
	switch {
	case strings.HasPrefix(url, "srt:"): // SRT relays packets, not frames
		return false
	case strings.HasSuffix(url, ".m3u8"):
		// The next origin is fed at once, and SRS writes the rest of that GOP into its first segment.
		// promises.md counts those pictures as lost.
		return undecodable >= ordinary.kind.GOP
	default:
		return undecodable > 0
	}
}

// addFFmpegOfOBS plays what OBS has encoded. The judge has no source for it, so it only has to decode.
func (d decoders) addFFmpegOfOBS(t *testing.T, url string) {
	t.Helper()
	d.addRecorder(t, url, func(file string) {
		// With its own time base, ffmpeg rounds to the frame rate, and takes two close pictures for one time.
		args := []string{"-loglevel", "error", "-threads", "1", "-filter_threads", "1", "-i", file, "-an", "-enc_time_base", "1:1000", "-f", "null", "-"}
		messages, err := exec.CommandContext(t.Context(), toolPath(t, "ffmpeg"), args...).CombinedOutput()
		if err != nil || len(messages) > 0 {
			t.Errorf("ffmpeg of %s: %v\n%s", url, err, messages)
		}
	})
}

// addRecorder makes ffmpeg play a URL into a file. check gets the file after ffmpeg has ended.
func (d decoders) addRecorder(t *testing.T, url string, check func(file string)) {
	t.Helper()
	if strings.HasPrefix(url, "http") {
		awaitOK(t, url)
	}
	file := filepath.Join(t.TempDir(), "received.flv")
	ffmpeg := peertest.Run(t, peertest.Command{Path: toolPath(t, "ffmpeg"), Args: append(recorderArgs(url), "-flush_packets", "1", file)})
	d["ffmpeg of "+url] = decoder{
		pictures: func() int {
			select {
			case <-ffmpeg.Done():
				t.Fatalf("ffmpeg of %s has ended", url)
			default:
			}
			if strings.Contains(ffmpeg.Output(), "Packet mismatch") {
				t.Fatalf("ffmpeg of %s got a broken FLV tag", url)
			}
			return countPictures(file)
		},
		stop:  ffmpeg.Kill,
		check: func() { check(file) },
	}
}

// countPictures counts the video tags in an FLV file that may still be missing or incomplete.
func countPictures(file string) (n int) {
	data, _ := os.ReadFile(file)
	tags, _ := mediatest.ReadFLV(bytes.NewReader(data))
	for _, tag := range tags {
		if tag.Type == mediatest.TypeVideo {
			n++
		}
	}
	return n
}

// addBrowser opens a peer's player page, which uses mpegts.js or hls.js.
func (d decoders) addBrowser(t *testing.T, p *peertest.Peer, stream, via string) {
	t.Helper()
	b := newTab(t)
	name := "Chromium by " + via + " at " + p.Node
	last := 0
	b.emulate(phoneWidth, "light") // without a GPU, drawing large pictures takes a whole core
	b.open("http://" + p.HTTP + "/?stream=" + stream + "&via=" + via)
	pictures := func() int {
		count, err := strconv.Atoi(read(t, b.ctx, "window.srsx.decodedFrames"))
		if err != nil {
			t.Fatal(err)
		}
		if failure := read(t, b.ctx, "window.srsx.error || ''"); failure != "" || count < last {
			t.Fatalf("%s failed or started again: %s", name, failure)
		}
		last = count
		return count
	}
	d[name] = decoder{pictures: pictures, stop: func() { b.open("about:blank") }}
}

// playOn waits until each player has decoded some more seconds.
func (d decoders) playOn(t *testing.T, seconds int, when string) {
	t.Helper()
	want := make(map[string]int)
	for name, player := range d {
		want[name] = player.pictures() + seconds*videoRate
	}
	for name, player := range d {
		waittest.Within(t, playerTimeout/2, name+" plays "+when, func() bool {
			time.Sleep(50 * time.Millisecond) // counting is costly
			return player.pictures() >= want[name]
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
	for _, player := range d {
		player.stop() // all at first, or they would take the CPU from the judge
	}
	for _, player := range d {
		if player.check != nil {
			player.check()
		}
	}
}

// startRealEncoders publishes live/ffmpeg, live/gstreamer and live/obs to origin-1, and plays them
// by RTMP.
func startRealEncoders(t *testing.T, proxy *peertest.Peer) decoders {
	t.Helper()
	must(t, proxy, "origin", "drain", "origin-2")
	app := "rtmp://" + proxy.RTMP + "/live"
	obs(t, app, "obs")
	ordinary.gstreamer(t, "rtmp2sink", app+"/gstreamer")
	encode(t, app+"/ffmpeg")
	d := decoders{}
	for _, name := range []string{"obs", "gstreamer", "ffmpeg"} {
		waittest.Within(t, playerTimeout, name+" publishes", publishing(t, proxy, "live/"+name))
	}
	d.addFFmpegOfOBS(t, app+"/obs")
	d.addFFmpeg(t, app+"/gstreamer")
	d.addFFmpeg(t, app+"/ffmpeg")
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
		d.addFFmpegOfOBS(t, "http://"+s.outlets[1].HTTP+"/live/obs.flv")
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
		first := start(t, "origin-1")
		second := start(t, "origin-2")
		first.pool = "nginx"
		second.pool = "nginx"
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
