package main

import (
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

	playHook := withVHost("http_hooks { enabled on; on_play http://a/; }")

	runAdoptCases(t, "srs.conf", []adoptCase{
		{
			name: "unknown keys", text: withVHost("geo { deny x; } hls { hls_secret a; hls_window 5; }"), env: map[string]string{"SRS_NEW": "a", "SRS_DAEMON": "off"},
			report: []string{"dangers - Not understood: geo, hls.hls_secret, SRS_NEW.", "lacks these variables: SRS_DAEMON."},
		},
		{
			name: "only what applies", text: withVHost("dvr { enabled on; } forward { enabled off; }"),
			report: []string{"Assumed: SRS 4 to 7.", "You use dvr.", "!forward", "!Not understood", "!X-Forwarded-For", "!stop working"},
			peer:   []string{"ipv4-only: rtmp trusted: none"}, origin: []string{"!http_api"},
		},
		{name: "version by a key", text: withVHost("hls { hls_ctx off; }"), report: []string{"SRS 5 or later, because the file has hls.hls_ctx"}},
		{name: "wrong version", text: withVHost("hls { hls_ctx off; }"), flags: "-server-version 4", failure: "needs version 5"},
		{name: "later version", text: withVHost(""), flags: "-server-version 9", report: []string{"only up to version 7"}},
		{name: "SRS 4 has no variables", text: withVHost(""), flags: "-server-version 4", env: map[string]string{"SRS_LISTEN": "1"}, peer: []string{"rtmp: 1935"}},
		{name: "no file", text: withVHost(""), env: map[string]string{"SRS_ENV_ONLY": "on"}, failure: "SRS_ENV_ONLY"},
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
			report: []string{"QUIC clients stay at MediaMTX, :8892 and :8893", "!You use", "!Not understood"},
		},
		{name: "before MoQ", text: "paths:", flags: "-server-version v1.17.1", report: []string{"!QUIC"}, origin: []string{"apiAllowOrigins: []"}},
		{name: "old keys", text: "paths:", flags: "-server-version 1.1", origin: []string{"webrtcICEUDPMuxAddress:", "!webrtcLocal", "!api", "!auth"}},
		{
			name: "other ports", flags: "-keep-rtsp", text: "moq: no\nplayback: yes\nrtspEncryption: strict\npaths: {a: {source: 'udp://:1234'}}",
			report: []string{"MediaMTX, :8322.", ":9996", ":1234", "!QUIC", "1.19 or later"},
		},
		{name: "the table", text: "sip: yes\npaths: {a: {geo: x, runOnDemand: b}}", report: []string{"Not understood: sip, geo.", "You use runOnDemand."}},
		{name: "one protocol trusts", text: "paths:\nhlsTrustedProxies: [10.0.0.1]", peer: []string{"trusted: 10.0.0.1 trusted-at: http"}, report: []string{"header Forwarded"}},
		{
			name: "an old variable beside users", text: "paths:", env: map[string]string{"MTX_PROTOCOLS": "tcp", first + "IPS": "10.0.0.1"},
			report: []string{"1.6 to 1.20", "would undo the changes"}, origin: []string{"!webrtcICEUDPMuxAddress"},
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
