//go:build full

package spelling

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"srsx/test/kit/realorigin"
)

// product is a media server with one configuration.
type product struct {
	name      string
	program   realorigin.Program
	protocols []*protocol
	streams   []stream
	playlist  string // what follows a stream's name in the path of its playlist
	writesHLS bool   // as files in {html}
	static    bool   // also test a peer that serves those files itself
	config    string // with {reports} and the placeholders of [realorigin.Start]
	// source returns the origin's own name for the stream in a report to {reports}.
	source func(body string) string
}

func (p product) hasRTSPPort() bool { return strings.Contains(p.config, "{rtsp}") }

// products returns the origins that this machine has, and names those that it lacks.
func products(t *testing.T) (found []product, missing []string) {
	programs, missing := realorigin.Find(t)
	for _, program := range programs {
		switch program.Kind {
		case realorigin.Nginx:
			found = append(found, nginx(program, "nginx", "off", ".m3u8"), nginx(program, "nginx-nested", "on", "/index.m3u8"))
		case realorigin.MediaMTX:
			found = append(found, mediaMTX(program))
		case realorigin.SRS:
			found = append(found, srs(program), srsWithTS(program))
		}
	}
	return found, missing
}

// jsonField reads a field without a JSON decoder, since an origin may copy any byte of a request into its report.
func jsonField(name string) func(body string) string {
	field := regexp.MustCompile(`"` + name + `":"([^"]*)"`)
	return func(body string) string {
		match := field.FindStringSubmatch(body)
		if match == nil {
			return ""
		}
		return match[1]
	}
}

// srsSource builds the stream_url that SRS 4 does not send.
func srsSource(body string) string {
	if sent := jsonField("stream_url")(body); sent != "" {
		return sent
	}
	vhost := strings.TrimSuffix(jsonField("vhost")(body), "__defaultVhost__")
	return vhost + "/" + jsonField("app")(body) + "/" + jsonField("stream")(body)
}

func srs(program realorigin.Program) product {
	const common = `
  tcp_nodelay on; min_latency on; play { mw_latency 100; mw_msgs 0; }
  rtc { enabled on; stun_timeout 5; } srt { enabled on; srt_to_rtmp off; }
  http_remux { enabled on; mount [vhost]/[app]/[stream].flv; }
  http_hooks { enabled on; on_publish {reports}; on_play {reports}; }`
	const hls = "enabled on; hls_fragment 1; hls_cleanup off;"
	protocols := []*protocol{rtmpPlay, rtmpPublish, httpFLV, hlsPlaylist, hlsSegment, hlsLink, whep, whip}
	if program.IsAtLeast("5.0") { // SRS 4 reports an SRT client only once it has real media, so the judge is blind
		protocols = append(protocols, srtPlay, srtPublish)
	}
	return product{
		name:      program.Name,
		program:   program,
		protocols: protocols,
		streams:   append(slices.Clone(commonStreams), stream{vhost: vhost, app: "live", name: "desk", guarded: true}),
		playlist:  ".m3u8",
		writesHLS: true,
		static:    true,
		source:    srsSource,
		// api_as_candidates would make SRS look up the names in Host headers.
		config: program.WithoutLaterSettings(`
listen {rtmp}; max_connections 900; daemon off; pid {dir}/srs.pid; srs_log_tank file; srs_log_file {dir}/srs.log;
http_server { enabled on; listen {http}; dir {html}; }
http_api { enabled on; listen {api}; }
rtc_server { enabled on; listen {rtc port}; candidate 127.0.0.1; api_as_candidates off; }
srt_server { enabled on; listen {srt port}; }
vhost __defaultVhost__ {` + common + `
  hls { ` + hls + ` hls_path {html}; }
}
vhost ` + vhost + ` {` + common + `
  hls { ` + hls + ` hls_path {html}/` + vhost + `; }
  http_static { enabled on; mount [vhost]/; dir {html}/` + vhost + `; }
}
`),
	}
}

// srsWithTS exists because a vhost of SRS that serves HTTP-TS serves neither HTTP-FLV nor HLS.
func srsWithTS(program realorigin.Program) product {
	p := srs(program)
	p.name += "-ts"
	p.protocols = []*protocol{httpTS}
	p.static = false
	p.config = strings.NewReplacer("[stream].flv", "[stream].ts", "hls { enabled on", "hls { enabled off").Replace(p.config)
	return p
}

func mediaMTX(program realorigin.Program) product {
	return product{
		name:      program.Name,
		program:   program,
		protocols: []*protocol{rtmpPlay, rtmpPublish, hlsPlaylist, hlsSegment, hlsLink, whep, whip, srtPlay, srtPublish, rtspPlay, rtspPublish},
		streams:   append(slices.DeleteFunc(slices.Clone(commonStreams), stream.outsideASCII), solo), // MediaMTX refuses such names
		playlist:  "/index.m3u8",
		source:    jsonField("path"),
		config: `
logLevel: error
authMethod: http
authHTTPAddress: {reports}
# Reports are slow, and only those of idle streams matter. Their numbers start with 7.
authHTTPExclude: [{action: read, path: "~^[^7]*$"}]
rtspAddress: {rtsp}
rtspTransports: [tcp]
rtmpAddress: {rtmp}
hlsAddress: {http}
hlsAlwaysRemux: true
hlsSegmentCount: 3600
webrtcAddress: {api}
webrtcLocalUDPAddress: 127.0.0.1:{rtc port}
webrtcIPsFromInterfaces: false
webrtcHandshakeTimeout: 3s
webrtcAdditionalHosts: [127.0.0.1]
srtAddress: 127.0.0.1:{srt port}
paths: {all_others: {overridePublisher: false}}
`,
	}
}

func nginx(program realorigin.Program, name, nested, playlist string) product {
	var applications strings.Builder
	for _, app := range []string{"live", guardedApp, "org/room", "org/hall", "spare"} {
		fmt.Fprintf(&applications, "  application %[1]s { hls on; hls_path {html}/%[1]s; }\n", app)
	}
	return product{
		name:      name,
		program:   program,
		protocols: []*protocol{rtmpPlay, rtmpPublish, hlsPlaylist, hlsSegment, hlsLink},
		streams:   append(slices.Clone(commonStreams), longName),
		playlist:  playlist,
		writesHLS: true,
		source: func(body string) string {
			form, _ := url.ParseQuery(body) // the client's own parameters come last, and may be malformed
			return form.Get("app") + "/" + form.Get("name")
		},
		// The app of the long name has no HLS, because a file name cannot be that long.
		config: realorigin.NginxConfig{HLS: true, Log: "stderr emerg", RTMP: `
  live on; on_publish {reports}; hls_fragment 1s; hls_cleanup off; hls_nested ` + nested + `;
  application ` + longName.app + ` { }
` + applications.String()}.String(),
	}
}
