package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestAdoptOpensNothingAtSRS(t *testing.T) {
	t.Parallel()

	const (
		web     = "http_server { enabled on; }"
		flv     = "http_remux { enabled on; } "
		anyHost = "http_remux { enabled on; mount /[app]/[stream].flv; } "
		lan     = "security { enabled on; allow publish all; allow play 10.0.0.0/8; }"
	)
	vhosts := func(first, second string) string { return web + withVHost(first) + "vhost a.test { " + second + " }" }
	unended := withVHost("tcp_nodelay on\nsecurity { enabled on; }")

	unknown := withVHost("geo { deny x; } hls { hls_secret a; hls_new_timeout 5; } fence { enabled off; }")
	sidePorts := withVHost("") + "srt_server { enabled on; } rtsp_server { enabled on; }"
	security := func(pairs ...string) map[string]string {
		env := make(map[string]string)
		for pair := range slices.Chunk(pairs, 2) {
			env["SRS_VHOST_SECURITY_"+pair[0]] = pair[1]
		}

		return env
	}

	playHook := withVHost("http_hooks { enabled on; on_play http://a/; }")

	runAdoptCases(t, "srs.conf", []adoptCase{
		{name: "unknown keys", text: unknown, env: map[string]string{"SRS_NEW": "a"}, failure: "add -harmless geo,hls.hls_secret,SRS_NEW"},
		{
			name: "harmless keys", text: unknown, flags: "-harmless geo,hls.hls_secret",
			env:    map[string]string{"SRS_DAEMON": "off", "SRS_BIN": "srs", "SRS_PORT": "tcp://10.0.0.1:1935", "SRS_SERVICE_HOST": "10.0.0.1"},
			report: []string{"Not understood: geo, hls.hls_secret, hls.hls_new_timeout, fence, SRS_BIN.", "lacks these variables: SRS_DAEMON.", "!may be a guard"},
		},
		{
			name: "rules in variables", text: withVHost(""), env: security("ENABLED", "on", "ALLOW_PUBLISH", "10.0.0.0/8 192.0.2.1", "ALLOW_PLAY", "all"),
			peer: []string{"publish: - {from: [10.0.0.0/8, 192.0.2.1], allow: all} - {allow: none}", "!play:"}, origin: []string{onlyPeers},
			report: []string{"unset SRS_VHOST_SECURITY_ENABLED", "unset SRS_VHOST_SECURITY_ALLOW_PLAY"},
		},
		{
			name: "variables replace the rules", text: withVHost(lan), flags: "-server-version 8", env: security("DENY_PUBLISH", "10.0.0.9"),
			peer: []string{"publish: - {from: 10.0.0.9, allow: none} - {allow: all}", "!play:"},
		},
		{name: "a variable turns on the rules", text: withVHost("security { deny play all; }"), env: security("ENABLED", "on"), peer: []string{"play: - {allow: none}"}},
		{name: "rules of an unknown version", text: withVHost(lan), env: security("ENABLED", "off"), failure: "name yours with -server-version"},
		{name: "rules that SRS 7 ignores", text: withVHost(""), flags: "-server-version 7", env: security("ENABLED", "on"), report: []string{"before version 8"}},
		{name: "rules without a vhost", text: "listen 1935;", env: security("ENABLED", "on"), failure: "add vhost"},
		{name: "a wrong rule in a variable", text: withVHost(""), env: security("ENABLED", "on", "DENY_PLAY", "a"), failure: "SRS_VHOST_SECURITY_DENY_PLAY: SRS matches no"},
		{
			name: "both variables of RTMP", text: "rtmp { listen 1935; }", env: map[string]string{"SRS_RTMP_LISTEN": "1936", "SRS_LISTEN": "1937"},
			peer: []string{"rtmp: 1936"}, report: []string{"SRS_RTMP_LISTEN='127.0.0.1:21936'", "unset SRS_LISTEN"},
		},
		{name: "both forms of RTMP", text: "rtmp { listen 1935; } listen 1936;", peer: []string{"rtmp: 1936"}, origin: []string{"listen 127.0.0.1:21936;", "!listen 1936"}},
		{
			name: "bearer tokens", text: withVHost("") + "http_api { enabled on; auth { enabled on; type bearer; token a; rtc_bearer_enabled on; } } heartbeat { auth { token b; } }",
			peer: []string{`origin-api-auth: "bearer=a"`}, origin: []string{"rtc_bearer_enabled on;"}, report: []string{"SRS 8 or later", "!Not understood"},
		},
		{
			name: "a caster in variables", text: withVHost(""), env: map[string]string{"SRS_STREAM_CASTER_ENABLED": "on", "SRS_STREAM_CASTER_LISTEN": "9000"},
			report: []string{"stream_caster clients stay at SRS, 9000."},
		},
		{
			name: "SRT and RTSP at SRS 8", text: sidePorts, flags: "-server-version 8", peer: []string{"rtsp: 554", "rtsp: 20554", "!hide-clients"},
			origin: []string{"listen 127.0.0.1:30080;", "listen 127.0.0.1:20554;"}, report: []string{"!at all addresses", "!RTSP clients"},
		},
		{name: "SRT and RTSP at all addresses", text: sidePorts, peer: []string{"hide-clients: true"}, origin: []string{"listen 30080;", onlyPeers}},
		{name: "RTSP stays", text: sidePorts, flags: "-keep-rtsp", origin: []string{"!security"}, report: []string{"RTSP clients stay", "UDP port 30080"}},
		{
			name: "only what applies", text: withVHost("dvr { enabled on; } forward { enabled off; }"),
			report: []string{"Assumed: SRS 4 to 8.", "You use dvr.", "!forward", "!Not understood", "!X-Forwarded-For", "!stop working"},
			peer:   []string{"ipv4-only: rtmp trusted: none"}, origin: []string{"!http_api"},
		},
		{name: "version by a key", text: withVHost("hls { hls_ctx off; }"), report: []string{"SRS 5 or later, because the file has hls.hls_ctx"}},
		{name: "wrong version", text: withVHost("hls { hls_ctx off; }"), flags: "-server-version 4", failure: "needs version 5"},
		{name: "later version", text: withVHost(""), flags: "-server-version 9", report: []string{"only up to version 8"}},
		{name: "SRS 4 has no variables", text: withVHost(""), flags: "-server-version 4", env: map[string]string{"SRS_LISTEN": "1"}, peer: []string{"rtmp: 1935"}},
		{name: "no semicolon", text: unended, peer: []string{"access: {}"}, report: []string{`srs.conf:3: "tcp_nodelay" lacks its semicolon`, "to 6.0.134"}},
		{name: "no semicolon at SRS 7", text: unended, flags: "-server-version 7", failure: "lacks its semicolon"},
		{name: "no semicolon after a port", text: "listen 1935; http_server { enabled on; listen 8081\ndir www; }", peer: []string{"http: 8081 api"}},
		{name: "both families", text: "listen 1935 [::]:1935;" + web, peer: []string{"ipv4-only: http trusted: 127.0.0.1 trusted-at: [http, api]"}},
		{name: "mixed families", text: "listen 1935 [::]:1936;", failure: "[::]:1935"},
		{name: "casters", text: "listen 1935; stream_caster { enabled on; listen 9000; sip { enabled on; } }", report: []string{"SRS, 9000 and 5060"}},
		{name: "FLV of the default vhost", text: vhosts(flv+lan, ""), peer: []string{"trusted: none"}, report: []string{"rules of both"}},
		{name: "FLV of an unknown stream", text: vhosts(flv+lan+"ingest a { enabled on; }", ""), failure: "Turn on http_api"},
		{name: "FLV by an open vhost", text: vhosts("", anyHost+lan), failure: "Start its mount with [vhost]"},
		{name: "FLV by a wider network", text: vhosts(strings.Replace(lan, "/8", "/7", 1), anyHost+lan), failure: "wrong rules"},
		{name: "FLV by a stricter vhost", text: vhosts(lan, anyHost), peer: []string{"trusted: 127.0.0.1"}},
		{name: "a hook's certificate", text: withVHost("http_hooks { enabled on; on_play https://a/; }"), peer: []string{"certificate: any format: srs"}},
		{name: "a hook of an unknown version", text: playHook, peer: []string{"format: srs"}, report: []string{"sent cam.m3u8"}},
		{name: "a hook of SRS 6", text: playHook, flags: "-server-version 6", peer: []string{"format: old-srs"}, report: []string{"!cam.m3u8"}},
		{name: "a hook of a late SRS 7", text: playHook, flags: "-server-version 7.0.176", peer: []string{"format: srs"}, report: []string{"!cam.m3u8"}},
		{name: "nginx", text: "worker_processes 1;\ninclude modules/*.conf;\nrtmp { }", failure: `does not read. See "From nginx-rtmp" in guides/adopt.md`},
	})
}

func TestAdoptOpensNothingAtMediaMTX(t *testing.T) {
	t.Parallel()

	const (
		reads  = "permissions: [{action: read}]}\n"
		local  = "paths:\nauthInternalUsers:\n- {user: any, ips: [127.0.0.1, '::1'], " + reads + "- {user: anna, pass: a, " + reads
		public = "authInternalUsers:\n- {user: any, permissions: [{action: read, path: cam}]}\n- {user: any, ips: [10.0.0.0/8], " + reads
		first  = "MTX_AUTHINTERNALUSERS_0_"
	)

	runAdoptCases(t, "mediamtx.yml", []adoptCase{
		{
			name: "defaults", text: "paths: {cam: {source: publisher, maxReaders: 0, runOnInit: '', rpiCameraFPS: 1}}",
			peer:   []string{"trusted: none", `api_auth: "srsx:`},
			origin: []string{`[{"action":"metrics"},{"action":"pprof"}]} - {"user":"srsx","pass":"sha256:`, `apiAllowOrigin: ""`},
			report: []string{"MTX_MOQ='no'", "!You use", "!Not understood"},
		},
		{name: "before MoQ", text: "paths:", flags: "-server-version v1.17.1", report: []string{"!QUIC"}, origin: []string{"apiAllowOrigins: []"}},
		{name: "old keys", text: "paths:", flags: "-server-version 1.1", origin: []string{"webrtcICEUDPMuxAddress:", "!webrtcLocal", "!api", "!auth"}},
		{
			name: "other ports", flags: "-keep-rtsp", text: "moq: no\nplayback: yes\nrtspEncryption: strict\npaths: {a: {source: 'udp://:1234'}}",
			report: []string{"MediaMTX, :8322.", ":9996", ":1234", "!QUIC", "1.19 or later"},
		},
		{name: "unknown keys", text: "sip: yes\npaths: {a: {geo: x}}", env: map[string]string{"MTX_LOCALAUTH": "no"}, failure: "add -harmless sip,geo,MTX_LOCALAUTH"},
		{
			name: "the table", text: "sipReadTimeout: 1s\nsipUsers:\npaths: {a: {runOnDemand: b}}", env: map[string]string{"MTX_NEW_BIN": "a", "MTX_SERVICE_PORT": "80"},
			report: []string{"Not understood: sipReadTimeout, sipUsers, MTX_NEW_BIN.", "You use runOnDemand."},
		},
		{name: "MoQ goes", text: "paths:\nmoq: yes\nui: no\nsrtMinLatency: 120ms", origin: []string{"moq: false"}, report: []string{"!clients stay", "!Not understood"}},
		{name: "MoQ stays", text: "paths:", flags: "-keep-moq", report: []string{"QUIC clients stay at MediaMTX, :8892 and :8893", "!MTX_MOQ"}},
		{name: "the Web UI", text: "paths:\nui: yes\nuiLiveProtocol: moq", origin: []string{"!moq: false"}, report: []string{"UI clients stay at MediaMTX, :8050"}},
		{name: "one protocol trusts", text: "paths:\nhlsTrustedProxies: [10.0.0.1]", peer: []string{"trusted: 10.0.0.1 trusted-at: http"}, report: []string{"header Forwarded"}},
		{
			name: "an old variable beside users", text: "paths:", env: map[string]string{"MTX_PROTOCOLS": "tcp", first + "IPS": "10.0.0.1"},
			report: []string{"1.6 to 1.23", "change these before the switch"}, origin: []string{"!webrtcICEUDPMuxAddress"},
		},
		{name: "two lists", text: "paths:\nhlsTrustedProxies: [10.0.0.1]\nwebrtcTrustedProxies: [10.0.0.2]", failure: "one list"},
		{
			name: "older logins", text: "paths:", env: map[string]string{"MTX_PATHDEFAULTS_READPASS": "hidden"},
			peer: []string{"from: 0.0.0.0/0"}, origin: []string{"!authInternalUsers", "!api"}, report: []string{"variables: MTX_PATHDEFAULTS_READPASS.", "!hidden"},
		},
		{name: "older rules", text: "paths:", env: map[string]string{"RTSP_PATHS_CAM_READIPS": "10.0.0.1"}, failure: "older form"},
		{
			name: "users in variables", text: "paths:", env: map[string]string{first + "USER": "anna", first + "PASS": "a", first + "IPS": "10.0.0.1"},
			peer: []string{"play: - {from: 10.0.0.1,"}, origin: []string{`{"user":"anna","pass":"a","ips":["127.0.0.1"]`}, report: []string{"unset " + first + "IPS"},
		},
		{
			name: "this host without a password", text: local, report: []string{"need the same login"},
			origin: []string{`"ips":["127.0.0.1","::1"],"permissions":[]`, `"ips":["::1"],"permissions":[{"action":"read"}]`},
		},
		{name: "the same at another host", text: local, flags: "-origin-ip 10.0.0.6 -peers 10.0.0.5", origin: []string{"!10.0.0.5"}},
		{name: "a variable would undo that", text: local, env: map[string]string{first + "PERMISSIONS_0_ACTION": "read"}, failure: "write those users into"},
		{name: "a public path", text: public + "paths:\n  # {\n  all_others:", origin: []string{`"live/cam": {source: redirect,`}},
		{name: "a twin in use", text: public + "paths: {cam: , live/cam: }", failure: "than for live/cam"},
	})
}

func TestAdoptWritesAFirewallForAnotherHost(t *testing.T) {
	t.Parallel()

	path := filepath.Join(t.TempDir(), "origin.nft")
	adoptCase{text: withVHost("") + "srt_server { enabled on; }", flags: "-origin-ip 10.0.0.6 -peers 10.0.0.5,10.0.1.0/24 -firewall " + path}.run(t, "srs.conf")

	rules, _ := os.ReadFile(path) // the texts are missing then
	requireTexts(t, "the firewall", string(rules), []string{"ip saddr 10.0.0.5 accept ip saddr 10.0.1.0/24 accept", "dport { 21935, 30080 } drop"})
}
