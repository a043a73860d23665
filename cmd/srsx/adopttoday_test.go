package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"srsx/test/kit/agenttest"
)

func TestAdoptKnowsSRS8(t *testing.T) {
	t.Parallel()

	const (
		api    = "listen 1935; http_api { enabled on; }"
		caster = "stream_caster { enabled on; caster gb28181; listen 9000; }"
	)
	hook := withVHost("http_hooks { enabled on; on_publish http://a/; }") + "srt_server { enabled on; }"

	runAdoptCases(t, "srs.conf", []adoptCase{
		{name: "a hook of SRS 8", text: hook, flags: "-server-version 8.0.99", peer: []string{"format: srs-8"}, report: []string{"!param"}},
		{name: "a hook of SRS 7", text: hook, flags: "-server-version 7.0.225", peer: []string{"format: srs timeout"}, report: []string{"!param"}},
		{name: "a hook of either", text: hook, peer: []string{"format: srs timeout"}, report: []string{"param without a question mark"}},
		{name: "GB28181", text: api + caster, report: []string{"/gb/v1/publish/", "server call the origin at 127.0.0.1:21985"}},
		{name: "other paths of the API", text: api, report: []string{"!/gb/", "/metrics and /api/v1/forwards/"}},
		{
			name: "a list of candidates", text: api + "rtc_server { enabled on; candidate 192.0.2.1 * $MORE [2001:db8::2]; }",
			env:  map[string]string{"MORE": "a.example 192.0.2.1"},
			peer: []string{`rtc-candidate: [192.0.2.1, a.example, "2001:db8::2"]`},
		},
		{
			name: "candidates in a variable", text: api + "rtc_server { enabled on; candidate 192.0.2.1; }",
			env: map[string]string{"SRS_RTC_SERVER_CANDIDATE": "192.0.2.2 2001:db8::2"}, peer: []string{`rtc-candidate: [192.0.2.2, "2001:db8::2"]`},
		},
		{name: "a list of RTSP ports", text: api + "rtsp_server { enabled on; listen 8554 8555; }", peer: []string{"rtsp: [8554, 8555]"}, report: []string{"!takes only"}},
	})
}

func TestAdoptTakesAnSRSWithoutAFile(t *testing.T) {
	t.Parallel()

	runAdoptCases(t, "srs.conf", []adoptCase{
		{
			name: "ports and a hook",
			env: map[string]string{
				"SRS_ENV_ONLY": "off", "SRS_RTMP_LISTEN": "1936", "SRS_HTTP_SERVER_ENABLED": "on",
				"SRS_VHOST_HTTP_HOOKS_ENABLED": "on", "SRS_VHOST_HTTP_HOOKS_ON_PLAY": "http://a/",
			},
			peer:   []string{"rtmp: 1936 http: 8080", `on_play: "http://a/"`},
			origin: []string{"pid srs.pid; daemon off;", onlyPeers, "listen 127.0.0.1:28080;"},
			report: []string{"-c DIR/origin in place of -e", "unset SRS_ENV_ONLY", "SRS_RTMP_LISTEN='127.0.0.1:21936'", "unset SRS_VHOST_HTTP_HOOKS_ON_PLAY"},
		},
		{
			name: "only WebRTC", env: map[string]string{"SRS_HTTP_API_ENABLED": "on", "SRS_RTC_SERVER_ENABLED": "on", "SRS_RTC_SERVER_TCP_ENABLED": "on"},
			peer: []string{"rtmp: off", "rtmp: 21935"}, origin: []string{"listen 127.0.0.1:21935;"}, report: []string{"SRS_RTC_SERVER_TCP_LISTEN='28000'"},
		},
		{name: "no variables", env: map[string]string{"SRS_BIN": "srs"}, failure: "name the server's file"},
		{name: "a file that SRS ignores", text: withVHost(""), env: map[string]string{"SRS_ENV_ONLY": "off"}, failure: "without a file"},
	})
}

func TestAdoptKeepsTheLiveViewOfMediaMTX(t *testing.T) {
	t.Parallel()

	runAdoptCases(t, "mediamtx.yml", []adoptCase{
		{name: "with HLS", text: "paths:\nui: yes", origin: []string{"uiLiveProtocol: hls"}, report: []string{"UI at :8050 can no longer"}},
		{name: "without HLS", text: "paths:\nui: yes\nhls: no", origin: []string{"!uiLiveProtocol"}, report: []string{"Turn on hls"}},
	})
}

func TestAdoptPrintsFirstWhatIsParticular(t *testing.T) {
	t.Parallel()

	report := adoptCase{text: "paths: {cam: {record: yes}}\nmoq: yes"}.run(t, "mediamtx.yml").report

	particular, usual, _ := strings.Cut(report, "from most files of MediaMTX")
	requireTexts(t, "the start", particular, []string{"You use record.", "!RTSP", "!12025", "!QUIC", "!firewall"})
	requireTexts(t, "the rest", usual, []string{"multicast", "12025", "QUIC", "!+rtmpAddress"})
}

func TestAdoptPrintsTheChangesOfAnIncludedFile(t *testing.T) {
	t.Parallel()

	ports := agenttest.WriteFile(t, "listen 1935;\n")
	log := agenttest.WriteFile(t, "daemon off;\n")

	file := filepath.Join(t.TempDir(), "srs.conf")
	if err := os.WriteFile(file, []byte("include "+ports+" "+log+";\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	_, _, report := runLine(t.Context(), nil, "adopt", file)
	requireTexts(t, "the report", report, []string{"--- " + ports, "+listen 127.0.0.1:21935;", "!" + log})
}

func TestAdoptLetsPlayersWaitForASlowSource(t *testing.T) {
	t.Parallel()

	const slow = "pathDefaults: {sourceOnDemandStartTimeout: 10s}\npaths: {a: {runOnDemandStartTimeout: 60s}, b: {sourceOnDemandStartTimeout: 30s}}"

	runAdoptCases(t, "mediamtx.yml", []adoptCase{
		{name: "the slowest path", text: slow, peer: []string{"source-timeout: 1m5s"}},
		{name: "a variable", text: slow, env: map[string]string{"MTX_PATHS_B_SOURCEONDEMANDSTARTTIMEOUT": "2m"}, peer: []string{"source-timeout: 2m5s"}},
		{name: "the default", text: "paths: {a: {runOnDemandStartTimeout: 10s}}", peer: []string{"!source-timeout"}},
		{name: "days", text: "paths: {a: {runOnDemandStartTimeout: 1d}}", report: []string{`cannot read runOnDemandStartTimeout "1d"`}},
	})
}
