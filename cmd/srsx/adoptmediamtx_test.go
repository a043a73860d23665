package main

import (
	"strings"
	"testing"
)

func TestAdoptKeepsTheAddressesOfMediaMTX(t *testing.T) {
	t.Parallel()

	runAdoptCases(t, "mediamtx.yml", []adoptCase{
		{
			name: "defaults", text: "---\n# mine\nnovelTimeout: 1\npaths:\n  all_others:\n...\n",
			peer: []string{
				"rtmp: 1935 http: 8888 api: 8889 rtc: 8189 srt: 8890 rtsp: 8554", "origin-pages: true", "access: {}",
				"kind: mediamtx, address: 127.0.0.1, rtmp: 21935, rtsp: 28554, http: 28888, rtc: 28189, api_auth: \"srsx:X\", api: [28889, 29997], srt: 28890}",
			},
			origin: []string{"api: true apiAddress: 127.0.0.1:29997", "webrtcLocalUDPAddress: 127.0.0.1:28189", "novelTimeout: 1 paths: all_others:"},
			report: []string{"!RTSP clients stay", "rtsp-udp", "multicast", "MTX_MOQ"},
		},
		{name: "RTSP stays", text: "paths:", flags: "-keep-rtsp", peer: []string{"!rtsp:"}, report: []string{"RTSP clients stay at MediaMTX, :8554"}},
		{
			name: "RTSPS", text: "paths:\nencryption: strict\nserverCert: a.pem\nserverKey: a.pem", files: map[string]string{"a.pem": ""},
			peer: []string{"rtsp: 8322", "cert: DIR/a.pem", "tls-only: rtsp", "rtsp-udp: off"}, origin: []string{`encryption: "no"`, "protocols: [tcp]"},
		},
		{
			name: "RTSP by TCP", text: "paths: {a: {fallback: /b}}\nrtspTransports: [tcp]\nrtspAuthMethods: [digest]\nrtspTrustedProxies: [10.0.0.2]",
			peer: []string{"rtsp-udp: off", "trusted-at: rtsp"}, origin: []string{"!protocols"}, report: []string{"only Digest", "redirects", "!multicast"},
		},
		{
			name: "commands use RTSP", text: "paths: {a: {runOnInit: 'x rtsp://localhost:$RTSP_PORT/a'}}", flags: "-origin-ip 10.0.0.5 -peers 10.0.0.1",
			origin: []string{`rtspAddress: ":28554"`}, report: []string{"28554 listens on all addresses"},
		},
		{
			name: "older keys and variables", text: "hlsDisable: yes\nrtsp: no\nwebrtc: off\nRTMPAddress: 10.0.0.1:1940\n# stays\napi: yes\n",
			env:    map[string]string{"MTX_SRTADDRESS": ":9000"},
			peer:   []string{`rtmp: "10.0.0.1:1940" http: off api: off rtc: off srt: 9000`, "api: 9997"},
			origin: []string{"rtmpAddress: 127.0.0.1:21940 # stays", "!10.0.0.1", "!apiAddress"},
			report: []string{"unset MTX_SRTADDRESS", "!RTSP clients"},
		},
		{
			name: "certificates", files: map[string]string{"server.crt": "", "server.key": ""},
			text: "rtmpEncryption: optional\nhlsEncryption: yes\nhlsTrustedProxies: [10.0.0.2]\nwebrtcAdditionalHosts:\n- a.example\npaths: {}",
			peer: []string{
				"rtmp: [1935, 1936] http: 8888", "cert: DIR/server.crt cert-key: DIR/server.key tls-only: http", "trusted: 10.0.0.2", "rtc-candidate: a.example",
			},
			origin: []string{`rtmpEncryption: "no" hlsEncryption: false`},
		},
		{name: "all sites", text: "paths:\nhlsAllowOrigins: ['*']\nwebrtcAllowOrigin: '*'", peer: []string{"!strict-cors"}},
		{name: "one site", text: "paths:\nwebrtcAllowOrigins: [https://a.example]", peer: []string{"strict-cors: true"}},
		{name: "no site", text: "paths:\nhlsAllowOrigins: []", peer: []string{"strict-cors: true"}},
		{name: "TURN", text: "paths:\nwebrtcICEServers2: [{url: 'turn:a'}]", report: []string{"TURN servers"}},
		{name: "no RTMP", text: "paths:\nrtmp: no", peer: []string{"rtmp: off", "rtmp: 21935"}, origin: []string{"rtmp: true"}},
		{name: "another program", text: "services: {}", failure: "not a file of MediaMTX"},
		{name: "only RTSP", text: "paths:\nrtmp: no\nhls: no\nwebrtc: no\nsrt: no", peer: []string{"srt: off rtsp: 8554"}},
		{name: "no port", text: "paths:\nrtmp: no\nhls: no\nwebrtc: no\nsrt: no\nrtsp: no", failure: "no port"},
		{name: "no switch", text: "paths:\nhls: maybe", failure: "mediamtx.yml:2: hls"},
		{name: "JSON", text: `{"paths": {}, "rtmpAddress": ":1935"}`, failure: "each top-level key on its own line"},
		{name: "no YAML", text: "paths: [", failure: "mediamtx.yml"},
	})
}

func TestAdoptMovesTheGuardsOfMediaMTX(t *testing.T) {
	t.Parallel()

	// Each user is "NAME IPS ACTION PATH". The password is the name.
	users := func(list ...string) string {
		var text strings.Builder
		text.WriteString("paths: {all_others: }\nauthInternalUsers:\n")
		for _, user := range list {
			f := append(strings.Fields(user), "")
			text.WriteString("- user: " + f[0] + "\n  pass: '" + strings.TrimPrefix(f[0], "any") + "'\n  ips: " + f[1] +
				"\n  permissions: [{action: " + f[2] + ", path: '" + f[3] + "'}]\n")
		}

		return text.String()
	}

	runAdoptCases(t, "mediamtx.yml", []adoptCase{
		{
			name: "logins stay", text: users("anna [] publish ~^a[0-9]$", "any [] read", "ops [] api") + "api: yes",
			peer: []string{"access: {}", `api_auth: "ops:ops"`}, origin: []string{"- user: anna pass: 'anna'"},
		},
		{
			name: "addresses move", text: users("anna [10.0.0.0/8] publish", "any [10.0.0.9] read", "any [192.168.0.0/16] read") + "api: yes",
			peer: []string{"publish: - {from: 10.0.0.0/8, allow: all} - {allow: none} play: - {from: [10.0.0.9, 192.168.0.0/16], allow: all} - {allow: none}"},
			origin: []string{
				`{"user":"anna","pass":"anna","ips":["10.0.0.0/8"],`, `{"user":"anna","pass":"anna","ips":["127.0.0.1"],"permissions":[{"action":"publish"}]}`,
			},
			report: []string{"cannot use this origin's Control API"},
		},
		{
			name: "this host is not every client", text: users("any [127.0.0.1] publish"),
			peer: []string{"publish: - {from: 127.0.0.1, allow: all} - {allow: none}"},
		},
		{
			name: "paths", text: users("any [10.0.0.1] publish ~^site/", "any [10.0.0.2] publish site/door", "bob [] publish cam"),
			peer: []string{`publish: - {match: site/door, from: [10.0.0.1, 10.0.0.2], allow: all} - {match: site/door, allow: none}
				- {match: live/cam, allow: all} - {match: "site/*", from: 10.0.0.1, allow: all} - {match: "site/*", allow: none} - {allow: none}`},
		},
		{
			name: "another host", text: users("any [127.0.0.1] publish"), flags: "-origin-ip 10.0.0.6 -peers 10.0.0.5",
			origin: []string{`{"user":"any","ips":["10.0.0.5"],`, "rtmpAddress: 10.0.0.6:21935", "!api:"},
		},
		{name: "a password or an address", text: users("any [10.0.0.0/8] read", "anna [] read"), failure: `the user "any" has fewer ips`},
		{name: "two users in two places", text: users("anna [10.0.0.1] read", "bob [10.0.0.2] read"), failure: "has fewer ips"},
		{name: "a twin", text: users("any [] read cam", "any [10.0.0.0/8] read"), origin: []string{`paths: {"live/cam": {source: redirect,`}},
		{name: "an expression", text: users("any [10.0.0.1] read ~^a[0-9]$"), failure: "cannot express"},
		{name: "a bad address", text: users("any [here] read"), failure: `"here"`},
		{name: "an unknown key of a user", text: "paths:\nauthInternalUsers: [{user: any, notFrom: [10.0.0.1]}]", failure: "notFrom"},
		{name: "older rules", text: "paths: {cam: {readIPs: [10.0.0.1]}}", failure: "older form"},
		{name: "an older hook", text: "paths:\nexternalAuthenticationURL: http://a/", failure: "-keep-hooks"},
		{name: "a kept hook", text: "paths:\nauthMethod: http", flags: "-keep-hooks", origin: []string{"authMethod: http", "!api:"}},
		{name: "tokens", text: "authMethod: jwt", origin: []string{"authMethod: jwt"}},
		{name: "an unknown method", text: "paths:\nauthMethod: ldap", failure: "does not know"},
	})
}

func TestAdoptMovesTheHookOfMediaMTX(t *testing.T) {
	t.Parallel()

	const (
		hook  = "paths:\nauthMethod: http\nauthHTTPAddress: http://a/auth\n"
		peers = `"permissions":[{"action":"publish"},{"action":"read"}]}`
	)

	runAdoptCases(t, "mediamtx.yml", []adoptCase{
		{
			name: "both directions", text: hook + "authInternalUsers: [{user: any, permissions: [{action: playback}]}]",
			peer:   []string{`on_publish: "http://a/auth" on_play: "http://a/auth" format: mediamtx`, "api_auth"},
			origin: []string{"authMethod: internal", `"ips":["127.0.0.1"],` + peers, "!playback"}, report: []string{"expireAt", "!refuses those"},
		},
		{
			name: "another host", text: hook, flags: "-origin-ip 10.0.0.6 -peers 10.0.0.5",
			origin: []string{`{"user":"any","permissions":[]} - {"user":"any","ips":["127.0.0.1","10.0.0.5"],` + peers},
		},
		{
			name: "excluded actions", text: hook + "api: yes\nplayback: yes\nauthHTTPExclude: [{action: read}, {action: api}]",
			peer:   []string{"on_publish", "!on_play", "api: [28889, 9997]"},
			origin: []string{`{"user":"any","permissions":[{"action":"read"},{"action":"api"}]}`}, report: []string{"clients of playback that"},
		},
		{name: "excluded by a variable", text: hook, env: map[string]string{"MTX_AUTHHTTPEXCLUDE_0_ACTION": "publish"}, peer: []string{"!on_publish", "on_play"}},
		{name: "the API of 1.20 was open", text: hook + "api: yes", flags: "-server-version 1.20", origin: []string{`{"action":"api"}`}},
		{name: "that of 1.23 was not", text: hook + "api: yes", origin: []string{`!{"action":"api"}`}, report: []string{"clients of api that"}},
		{name: "kept", text: hook, flags: "-keep-hooks", peer: []string{"!hooks:"}, origin: []string{"authMethod: http"}},
		{name: "no address", text: "paths:\nauthMethod: http", failure: "authHTTPAddress is not set"},
		{name: "excluded paths", text: hook + "authHTTPExclude: [{action: read, path: cam}]", failure: "about all paths"},
		{name: "a fingerprint", text: hook + "authHTTPFingerprint: ab", failure: "valid certificate"},
		{name: "older logins", text: hook + "pathDefaults: {readUser: a}", failure: "such as readUser"},
		{name: "users in variables", text: hook, env: map[string]string{"MTX_AUTHINTERNALUSERS_0_USER": "any"}, failure: "apply the variables"},
	})
}
