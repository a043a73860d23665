//go:build full

package real

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"srsx/proxy/media/describe"
	"srsx/test/kit/clips"
	"srsx/test/kit/netns"
	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
	"srsx/test/kit/waittest"
)

// The fixtures of the tests of stream health: a peer and its origin on one host, and ffmpeg as encoder
// and player on others.

// leanSRSConfig converts nothing that the tests do not play, so that many streams cost little.
const leanSRSConfig = `
listen {rtmp}; max_connections 500; daemon off; pid {dir}/srs.pid; srs_log_tank file; srs_log_file {log};
http_server { enabled on; listen {http}; dir {html}; }
http_api { enabled on; listen {api}; }
rtc_server { enabled on; listen {rtc port}; candidate 127.0.0.1; api_as_candidates off; }
srt_server { enabled on; listen {srt port}; }
vhost __defaultVhost__ {
  publish { try_annexb_first off; }
  rtc { enabled on; rtmp_to_rtc off; rtc_to_rtmp off; }
  srt { enabled on; srt_to_rtmp off; }
  http_remux { enabled on; mount [vhost]/[app]/[stream].flv; }
  hls { enabled on; hls_path {html}; hls_fragment 1.9; hls_window 12; }
}
`

// setup says how a studio differs from a proxy on a host of its own.
type setup struct {
	edge       bool   // the peer has both roles
	passphrase string // of SRT
	local      bool   // all is on this machine, where the test's own WebRTC clients are
}

// originConfig returns the configuration of a studio's origin.
func (s setup) originConfig(kind realorigin.Kind) string {
	switch {
	case kind == realorigin.MediaMTX:
		return mediaMTXConfig + fmt.Sprintf("pathDefaults: {srtPublishPassphrase: %q, srtReadPassphrase: %[1]q}\n", s.passphrase)
	case s.passphrase != "":
		return strings.Replace(leanSRSConfig, "{srt port};", "{srt port}; passphrase "+s.passphrase+";", 1)
	default:
		return leanSRSConfig
	}
}

// studio is a peer with its origin.
type studio struct {
	setup

	network *netns.Network // nil if it is local
	peer    *peertest.Peer
	origin  *realorigin.Origin
}

// studioOrigin returns the first SRS that has SRT, or else MediaMTX.
func studioOrigin(t *testing.T) realorigin.Program {
	found := origins(t)
	i := slices.IndexFunc(found, func(p realorigin.Program) bool { return p.Kind == realorigin.SRS && p.IsAtLeast("5.0") })
	if i < 0 {
		i = slices.IndexFunc(found, func(p realorigin.Program) bool { return p.Kind == realorigin.MediaMTX })
	}
	if i < 0 {
		t.Fatal("this test needs MediaMTX, or SRS 5 or later")
	}
	return found[i]
}

func newStudio(t *testing.T, p realorigin.Program, with setup) *studio {
	s := &studio{setup: with}
	config := p.WithoutLaterSettings(strings.Replace(with.originConfig(p.Kind), "{log}", logOf(t, "origin"), 1))
	var options peertest.Options
	if with.local {
		s.origin = realorigin.Start(t, p, config)
	} else {
		s.network = netns.New(t)
		host := s.network.Host(t)
		options.Host = host
		err := host.At(func() error {
			s.origin = realorigin.Start(t, p, config)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	options.Config = "origins:\n" + entry("origin1", p.Kind, s.origin.Ports)
	if with.edge {
		options.Config += "role: both\n"
	}
	s.peer = peertest.Start(t, options)
	s.peer.AwaitOrigins(t, 1)
	return s
}

// footage is a kind of media, as ffmpeg's options that make 20 s of it.
type footage string

const (
	cameraInput = "-f lavfi -i testsrc2=s=160x90:r=25 "
	soundInput  = "-f lavfi -i anoisesrc=r=48000 -c:a aac -aac_coder fast -b:a 64k "
	x264        = "-c:v libx264 -preset ultrafast -pix_fmt yuv420p -force_key_frames expr:gte(t,n_forced*2) "

	// cameraRate is about the bit rate of camera. Its picture is tiny, so filler data makes up the rate.
	cameraRate = 1_000_000

	camera       footage = cameraInput + soundInput + x264 + "-bf 2 -b:v 900k -maxrate 900k -bufsize 900k -nal-hrd cbr"
	slide        footage = "-f lavfi -i smptebars=s=160x90:r=1 " + soundInput + x264
	silentSlide  footage = "-f lavfi -i smptebars=s=160x90:r=0.4 " + x264
	soundOnly    footage = soundInput
	variableRate footage = cameraInput + soundInput + x264 + "-vsync vfr -vf " + someFrames
	// silentScreen sends nothing while its picture stands still, as a screen capture does.
	silentScreen footage = cameraInput + x264 + "-vsync vfr -vf " + someFrames

	// someFrames keeps all frames for 4 s, then a fifth of them for 4 s, then only one in 2 s.
	someFrames = "select='lt(mod(n,250),100)+lt(mod(n,250),200)*not(mod(n,5))+eq(mod(n,250),249)'"
)

// record encodes the footage into a file.
func (f footage) record(t *testing.T) (file string) {
	file = filepath.Join(t.TempDir(), "clip.flv")
	args := append(strings.Fields("-nostdin -v error "+string(f)+" -t 20"), file)
	if output, err := exec.Command("ffmpeg", args...).CombinedOutput(); err != nil {
		t.Fatalf("ffmpeg %s: %v: %s", f, err, output)
	}
	return file
}

func startFFmpeg(t *testing.T, at *netns.Host, args ...string) *peertest.Process {
	path, err := exec.LookPath("ffmpeg")
	if err != nil {
		t.Fatal(err)
	}
	return peertest.Run(t, peertest.Command{Path: path, Host: at, Args: append([]string{"-nostdin", "-v", "error"}, args...)})
}

// broadcast is one stream of a studio.
type broadcast struct {
	*studio

	name        string
	encoderHost *netns.Host
	encoder     *peertest.Process
}

// broadcast starts an encoder, and waits until the peer calls the stream healthy. ffmpeg sends the file from a
// host of its own. It has no WebRTC, so the encoder of the shows stands in there, with its own clip.
func (s *studio) broadcast(t *testing.T, name string, by protocol, file string) *broadcast {
	b := &broadcast{studio: s, name: "live/" + name}
	if by == webRTC {
		publish(t, b.server(), webRTC, webRTCClip())
	} else {
		output := []string{"-f", "flv", b.url(rtmp, "")}
		if by == srt {
			output = []string{"-f", "mpegts", "-pes_payload_size", "0", b.url(srt, "publish")}
		}
		input := []string{"-re", "-stream_loop", "-1", "-analyzeduration", "100000", "-i", file, "-c", "copy"}
		b.encoderHost = s.network.Host(t)
		b.encoder = startFFmpeg(t, b.encoderHost, append(input, output...)...)
	}
	waittest.Eventually(t, b.name+" is healthy", func() bool { return b.verdict(t).Code == healthy })
	return b
}

func webRTCClip() clips.Kind {
	kind := clips.Plain()
	kind.Opus = true
	return kind
}

func (b *broadcast) server() server {
	return server{Ports: b.peer.Ports, name: "peer", kind: b.origin.Kind, path: b.name}
}

// url returns the stream's address at the peer. mode is for SRT.
func (b *broadcast) url(by protocol, mode string) string {
	switch by {
	case srt:
		query := fmt.Sprintf("streamid=#!::r=%s,m=%s", b.name, mode)
		if b.passphrase != "" {
			query = "passphrase=" + b.passphrase + "&" + query
		}
		return "srt://" + b.peer.SRT + "?" + query
	case flv:
		return fmt.Sprintf("http://%s/%s.flv", b.peer.HTTP, b.name)
	case hls:
		return b.server().playlist()
	default:
		return fmt.Sprintf("rtmp://%s/%s", b.peer.RTMP, b.name)
	}
}

// Options of a player. The slow one leaves out the picture, so that it need not wait for a key frame first.
const (
	goodPlayer = "-i %s"
	slowPlayer = "-readrate 0.5 -analyzeduration 500000 -i %s -vn"
)

// watch starts a player, and waits until the peer counts it.
func (b *broadcast) watch(t *testing.T, at *netns.Host, by protocol, options string) *peertest.Process {
	if by == hls { // ffmpeg does not wait for a playlist
		waittest.Eventually(t, b.name+" has segments", func() bool { return b.hasSegments(t) })
	}
	before := b.verdict(t).Viewers
	player := startFFmpeg(t, at, strings.Fields(fmt.Sprintf(options, b.url(by, "request"))+" -c copy -f null -")...)
	waittest.Eventually(t, b.name+" has a viewer", func() bool { return b.verdict(t).Viewers > before })
	return player
}

// hasSegments reports whether the stream is old enough for HLS. It does not ask for the playlist, which would
// count as a viewer.
func (b *broadcast) hasSegments(t *testing.T) bool {
	const threeSegments = 7 * time.Second
	d := b.verdict(t)
	return d.Code != "" && time.Since(d.Since) > threeSegments
}

// Codes of verdicts that name no fault.
const (
	healthy    = "ok"
	unmeasured = "unmeasured"
)

// diagnosis is what a peer says of a stream.
type diagnosis struct {
	Code    string         `json:"verdict"` // empty: no answer
	Summary string         `json:"text"`
	Since   time.Time      `json:"since"`
	Viewers int            `json:"viewers"`
	Media   describe.Media `json:"media"`
	whole   string
}

func (d diagnosis) isAlarm() bool { return d.Code != "" && d.Code != healthy && d.Code != unmeasured }

func (b *broadcast) verdict(t *testing.T) diagnosis {
	status, text, err := b.peer.Try(t.Context(), http.MethodGet, "/api/v1/health/streams/__defaultVhost__/"+b.name, nil)
	if err != nil || status != http.StatusOK {
		return diagnosis{whole: fmt.Sprint(status, string(text), err)}
	}
	var answer struct{ Data diagnosis }
	err = json.Unmarshal(text, &answer)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	answer.Data.whole, _, _ = strings.Cut(string(text), `,"history":`)
	return answer.Data
}

// pollInterval is the time between two questions for a verdict.
const pollInterval = 500 * time.Millisecond

// follow asks for the verdict until the time is over or visit returns false.
func (b *broadcast) follow(t *testing.T, during time.Duration, visit func(d diagnosis, after time.Duration) bool) {
	for start := time.Now(); time.Since(start) < during && sleep(t.Context(), pollInterval); {
		d := b.verdict(t)
		if !visit(d, time.Since(start)) {
			return
		}
	}
}

// stutter stops a process for some time in each period, until the test ends.
func stutter(t *testing.T, p *peertest.Process, stopped, period time.Duration) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			_ = syscall.Kill(p.PID(), syscall.SIGSTOP) // the verdict shows a process that has ended
			sleep(ctx, stopped)
			_ = syscall.Kill(p.PID(), syscall.SIGCONT)
			sleep(ctx, period-stopped)
		}
	})
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
}
