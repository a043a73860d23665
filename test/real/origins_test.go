//go:build full

package real

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
)

// stream is the app and name of every show.
const stream = "live/cam"

// srsConfig returns the shipped srs.conf for an origin that the peers have in their list. Viewers of the
// origin alone need its candidate, and docs/reference/promises.md asks for the stun_timeout.
func (s *show) srsConfig(t *testing.T) string {
	config := regexp.MustCompile(`(?s)heartbeat \{.*?\}`).ReplaceAllString(srsConfigFor(t, s.origin, ""), "")
	change := func(from, to string) {
		if !strings.Contains(config, from) {
			t.Fatalf("srs.conf no longer has %q", from)
		}
		config = strings.Replace(config, from, to, 1)
	}
	add := func(after, more string) { change(after, after+" "+more) }

	change("console;", "file; srs_log_file {log};")
	add("rtc_server {", "candidate 127.0.0.1; api_as_candidates off;")
	add(" rtc {", "stun_timeout 5;")

	const vhost = "vhost __defaultVhost__ {"
	if s.stockH264 {
		config = strings.Replace(config, "try_annexb_first off", "try_annexb_first on", 1)
	}
	if !s.shortBatch {
		change("play { mw_latency 100; }", "")
	}
	if s.httpTS {
		change("[stream].flv", "[stream].ts")
		change("hls {\n        enabled      on", "hls { enabled off")
	}
	if s.passphrase != "" {
		add("srt_server {", "passphrase "+s.passphrase+";")
	}
	if s.hooks != "" {
		add(vhost, "http_hooks { enabled on; on_unpublish "+s.hooks+"; }")
	}
	return s.origin.WithoutLaterSettings(config)
}

// The judge reads MPEG-TS, so HLS does not have its default form, fMP4.
const mediaMTXConfig = `
logDestinations: [file]
logFile: {log}
rtsp: false
rtmpAddress: {rtmp}
hlsAddress: {http}
hlsVariant: mpegts
hlsAlwaysRemux: true
hlsSegmentDuration: 1900ms
webrtcAddress: {api}
webrtcLocalUDPAddress: 127.0.0.1:{rtc port}
webrtcIPsFromInterfaces: false
webrtcAdditionalHosts: [127.0.0.1]
srtAddress: 127.0.0.1:{srt port}
paths: {all_others: {}}
`

// With its default out_queue, nginx drops frames in each outage, and would excuse any loss.
var nginxConfig = realorigin.NginxConfig{
	RTMP: "out_queue 4096; application live { live on; meta copy; hls on; hls_path {html}/live; hls_fragment 1900ms; }",
	HLS:  true, Log: "{log} info",
}.String()

func (s *show) startOrigin(t *testing.T, id string) *realorigin.Origin {
	return s.startOriginAt(t, nil, id)
}

func (s *show) startOriginAt(t *testing.T, at host, id string) *realorigin.Origin {
	config := mediaMTXConfig + fmt.Sprintf("pathDefaults: {srtPublishPassphrase: %q, srtReadPassphrase: %[1]q}\n", s.passphrase)
	switch {
	case s.is(realorigin.SRS):
		config = s.srsConfig(t)
	case s.is(realorigin.Nginx) && s.hooks != "":
		config = strings.Replace(nginxConfig, "live on;", "live on; on_publish_done "+s.hooks+";", 1)
	case s.is(realorigin.Nginx):
		config = nginxConfig
	}

	origin := realorigin.StartAt(t, at, s.origin, strings.Replace(s.withExtras(t, config), "{log}", logOf(t, id), 1))
	makeFolderOf(t, filepath.Join(origin.Dir, stream)) // nginx makes none for its recordings
	t.Cleanup(func() {
		if origin.HasDied() {
			t.Errorf("%s has died, although no event has killed it", id)
		}
	})
	return origin
}

func logOf(t *testing.T, id string) string { return filepath.Join(t.ArtifactDir(), id+".log") }

// entry returns a member of the list origins in a peer's configuration.
func entry(id string, kind realorigin.Kind, at *peertest.Ports) string {
	text := fmt.Sprintf("id: %s, rtmp: [%q], http: [%q]", id, at.RTMP, at.HTTP)
	if kind != realorigin.Nginx {
		text += fmt.Sprintf(", api: [%q], rtc: [%q], srt: [%q]", at.API, at.RTC, at.SRT)
	}
	return "  - {" + text + "}\n"
}

func (s *show) is(kind realorigin.Kind) bool { return s.origin.Kind == kind }

func (s *show) isMixed() bool { return s.otherOrigin.Kind != "" }

// uses reports whether any origin is of a kind.
func (s *show) uses(kind realorigin.Kind) bool { return s.is(kind) || s.otherOrigin.Kind == kind }

// atOtherOrigin returns the show as all origins but the first see it.
func (s *show) atOtherOrigin() *show {
	other := *s
	other.origin = cmp.Or(s.otherOrigin, s.origin)

	return &other
}

// originTakesClip is false for HEVC at nginx-rtmp and at SRS before version 6.
func (s *show) originTakesClip() bool {
	knowsHEVC := s.is(realorigin.MediaMTX) || (s.is(realorigin.SRS) && s.origin.IsAtLeast("6.0"))
	return knowsHEVC || !s.kind().HEVC
}

// fitsWebRTC reports whether the origins serve the clip by WebRTC. A viewer needs an IDR picture to
// start, and intra refresh has none.
func (s *show) fitsWebRTC() bool {
	return !s.kind().BFrames && !s.kind().HEVC && s.clip != "intra-refresh"
}

// movesSRT is false for SRS 4, which closes an SRT encoder that it gets in the middle of a GOP.
func (s *show) movesSRT() bool { return !s.is(realorigin.SRS) || s.origin.IsAtLeast("5.0") }

// encoders returns the protocols that can bring the clip to the origin. RTMP is the most common
// one, so it is there twice.
func (s *show) encoders() []protocol {
	list := []protocol{rtmp, rtmp}
	if s.is(realorigin.Nginx) || s.kind().Cues {
		return list
	}
	if s.movesSRT() {
		list = append(list, srt)
	}
	if s.fitsWebRTC() && s.kind().HasPicture() {
		list = append(list, webRTC)
	}
	return list
}

// viewers returns the protocols that watch the show.
func (s *show) viewers() []protocol {
	if s.only != nil {
		return s.only
	}

	if s.isMixed() && s.uses(realorigin.MediaMTX) {
		return []protocol{rtmp} // the others may have to reconnect
	}

	return slices.DeleteFunc(s.served(), func(p protocol) bool { return !slices.Contains(s.atOtherOrigin().served(), p) })
}

// served returns the protocols by which the origin serves the stream.
func (s *show) served() []protocol {
	list := []protocol{rtmp}
	add := func(p protocol, served bool) {
		if served {
			list = append(list, p)
		}
	}
	switch s.origin.Kind {
	case realorigin.SRS:
		add(flv, !s.httpTS)
		add(ts, s.httpTS)
		add(hls, !s.httpTS)
		add(srt, s.encoder == srt)
		add(webRTC, s.fitsWebRTC())
	case realorigin.MediaMTX:
		add(hls, !s.kind().HEVC && !s.kind().Opus && !s.languages)
		add(srt, true)
		add(webRTC, s.fitsWebRTC() && s.kind().HasPicture()) // it does not transcode AAC
	case realorigin.Nginx:
		add(hls, true)
	}
	return list
}

// server is an origin or a peer, as a client sees it.
type server struct {
	*peertest.Ports

	name string
	kind realorigin.Kind  // whose paths it has
	path string           // of the stream; default: that of the shows
	link mediatest.Dialer // for RTMP; optional

	passphrase string // for SRT; optional
}

func (s server) stream() string { return cmp.Or(s.path, stream) }

// appAndName splits the path for RTMP. A path of one part is an app without a name.
func (s server) appAndName() (app, name string) {
	app, name, _ = strings.Cut(s.stream(), "/")
	return app, name
}

func (s server) playlist() string {
	if s.kind == realorigin.MediaMTX {
		return "http://" + s.HTTP + "/" + s.stream() + "/index.m3u8"
	}
	return "http://" + s.HTTP + "/" + s.stream() + ".m3u8"
}

// signalling returns the URL for the method "whip" or "whep".
func (s server) signalling(method string) string {
	if s.kind == realorigin.MediaMTX {
		return "http://" + s.API + "/" + s.stream() + "/" + method
	}
	return "http://" + s.API + "/rtc/v1/" + method + "/?app=" + strings.Replace(s.stream(), "/", "&stream=", 1)
}
