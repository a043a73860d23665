package main

import (
	"strings"
	"testing"
)

const onlyPeers = "security { enabled on; allow publish 127.0.0.1; allow play 127.0.0.1; }"

func withVHost(body string) string {
	return "listen 1935;\nvhost __defaultVhost__ {\n" + body + "\n}\n"
}

func TestAdoptKeepsTheAddressesOfSRS(t *testing.T) {
	t.Parallel()

	certificate := map[string]string{"conf/server.crt": "", "conf/server.key": ""}
	runAdoptCases(t, "conf/srs.conf", []adoptCase{
		{
			name: "defaults",
			text: "listen 1935; novel_timeout a { b c; }\nhttp_api { enabled on; } http_server { enabled on; } rtc_server { enabled on; } srt_server { enabled on; }",
			peer: []string{
				"rtmp: 1935 http: 8080 api: 1985 rtc: 8000 srt: 10080", `system-api: "127.0.0.1:12025"`, "origin-pages: true", "access: {}", "!hide-clients",
				"{id: origin-1, kind: srs, address: 127.0.0.1, rtmp: 21935, http: 28080, api: 21985, rtc: 28000, srt: 30080, max_connections: 1000}",
			},
			origin: []string{"listen 127.0.0.1:21935; novel_timeout a { b c; }", "http_server { listen 127.0.0.1:28080; enabled on; }", "listen 30080;"},
			report: []string{"all callers need one", "UDP port 30080"},
		},
		{
			name: "it opens no new port",
			text: "listen 1935 '10.0.0.1:21935' [::]:1935; max_connections 50; http_server { enabled yes; } # http_api { enabled on; }",
			peer: []string{`rtmp: [1935, "10.0.0.1:21935"] http: off api: off rtc: off srt: off`, "rtmp: 21936, max_connections: 50"},
		},
		{
			name: "certificates and login", files: certificate,
			text: `listen 1935; http_server { enabled on; https { enabled on; } }
				http_api { https { enabled on; } auth { enabled on; username admin; password "a#b;c"; } }`,
			peer: []string{
				"http: [8080, 8088] api: 1990", "cert: DIR/conf/server.crt cert-key: DIR/conf/server.key tls-only: api", `origin-api-auth: "admin:a#b;c"`,
			},
			origin: []string{"!https", "enabled on; listen 127.0.0.1:21985;", "username admin;"},
		},
		{
			name: "one port", files: certificate,
			text: `listen 1935; http_stream { enabled on; listen 80; https { enabled on; listen 443; } } http_api { enabled on; listen 80; }
				rtc_server { enabled on; listen 443; candidate $IP; tcp { enabled on; listen 80; } }`,
			env:    map[string]string{"IP": "203.0.113.5"},
			peer:   []string{"http: [80, 443] api: [80, 443] rtc: 20444", "rtc-candidate: 203.0.113.5", "http: 20080, api: 20081"},
			report: []string{"Open port 20444", "may not open port 80"},
		},
		{
			name: "variables", text: "listen 1935; http_server { enabled on; }",
			env:    map[string]string{"SRS_LISTEN": "1936", "SRS_SRT_SERVER_ENABLED": "on", "SRS_SRT_SERVER_DEFAULT_APP": "tv", "SRS_HTTP_SERVER_ENABLED": "off"},
			peer:   []string{"rtmp: 1936 http: off", "srt: 10080", "srt-default-app: tv"},
			origin: []string{"srt_server { listen 30080; }"},
			report: []string{"SRS_LISTEN='127.0.0.1:21936'"},
		},
		{
			name: "pages stay at the origin", text: "listen 1935; work_dir site; http_server { enabled on; dir www; }", files: map[string]string{"site/www/a": ""},
			peer: []string{"!static:", "origin-pages: true"},
		},
		{
			name: "a folder with playlists stays at the origin", files: map[string]string{"www/a": ""},
			text: "http_server { enabled on; dir www; }" + withVHost("hls { enabled on; } transcode { enabled on; }"),
			peer: []string{"!static:", "origin-pages: true", "tcurl_port: 21935"},
		},
		{
			name: "an edge", text: withVHost("cluster { mode remote; origin a:19350 b; }"),
			report: []string{`{id: origin-2, rtmp: "a:19350"}, {id: origin-3, rtmp: "b:1935"}`},
		},
		{
			name: "an edge with a guard of its own", text: withVHost("cluster { mode remote; origin a; } refer { enabled on; all a.example; }"),
			origin: []string{"refer { enabled on; all a.example; }"}, report: []string{"refer stays", "Keep it.", "!retire"},
		},
		{
			name: "guarded files", text: "http_server { enabled on; }" + withVHost("http_hooks { enabled on; on_play http://a/1; }"),
			report: []string{"It guards other files"},
		},
		{name: "no other sites", text: "listen 1935; http_server { enabled on; crossdomain off; }", peer: []string{"strict-cors: true"}},
		{name: "a space in the login", text: "listen 1935; http_api { enabled on; auth { enabled on; password 'a b'; } }", failure: "srs.conf: http_api.auth"},
		{name: "no certificate", text: "listen 1935; http_server { https { enabled on; } }", failure: "-dir"},
		{name: "origin cluster", text: withVHost("cluster { origin_cluster on; }"), failure: "srs.conf:3: cluster.origin_cluster: the other members"},
		{name: "behind a proxy", text: "listen 1935; heartbeat { enabled on; url http://a/api/v1/srs/register; }", failure: "registers at a proxy"},
		{name: "another program", text: "options { port 53; }", failure: "no listen"},
		{name: "bad port", text: "listen 70000;", failure: `"70000" is not a port`},
		{name: "no semicolon before a brace", text: withVHost("chunk_size 2"), failure: `srs.conf:3: "chunk_size" lacks its semicolon`},
		{name: "no brace", text: "listen 1935;\nvhost a {", failure: "srs.conf:2"},
		{name: "extra brace", text: "listen 1935; }", failure: "closes no block"},
		{name: "open quote", text: `listen "1935;`, failure: "closing quote"},
		{name: "text from a web page", text: withVHost("security { enabled\u00a0on; }"), failure: "typographic"},
		{name: "includes itself", text: "include conf/srs.conf;", failure: "include itself"},
		{name: "missing include", text: "listen 1935; include conf/*.conf;", failure: "no such file"},
		{name: "deep", text: strings.Repeat("a {", 1000), failure: "32 deep"},
	})
}

func TestAdoptMovesTheGuardsOfSRS(t *testing.T) {
	t.Parallel()

	security := func(rules string) string { return withVHost("security { enabled on; " + rules + " }") }
	const hooks = "http_hooks { enabled on; on_publish http://a/1 http://a/2; on_stop http://a/3; on_dvr http://a/4; }"

	runAdoptCases(t, "conf/srs.conf", []adoptCase{
		{
			name: "a deny wins, and an allow closes both directions",
			text: security("allow publish 10.1.2.3/8; deny publish 10.0.0.9; allow publish ::1;"),
			peer: []string{
				`publish: - {from: 10.0.0.9, allow: none} - {from: [10.0.0.0/8, "::1"], allow: all} - {allow: none} play: - {allow: none}`, "hide-clients: true",
			},
			origin: []string{onlyPeers, "!10.0.0.9"},
		},
		{name: "only denies", text: security("deny play 10.0.0.9;"), peer: []string{"access: play: - {from: 10.0.0.9, allow: none} - {allow: all}"}},
		{name: "deny all", text: security("allow play all; deny play all; allow publish all;"), peer: []string{"access: play: - {allow: none}"}},
		{name: "no rules", text: security(""), peer: []string{"publish: - {allow: none} play: - {allow: none}"}},
		{name: "off", text: withVHost("security { deny play all; }"), peer: []string{"access: {}"}},
		{
			name: "no variable turns it off at SRS 7", text: security("deny play all;"), flags: "-server-version 7", env: map[string]string{"SRS_VHOST_SECURITY_ENABLED": "off"},
			peer: []string{"play: - {allow: none}"},
		},
		{
			name: "vhosts and includes",
			text: "listen 1935;\nvhost __defaultVhost__;\ninclude conf/a.conf conf/b.conf;\ninclude conf/log.conf;",
			files: map[string]string{
				"conf/a.conf": "vhost a.example { include conf/ban.conf; }", "conf/b.conf": "vhost b.example { enabled off; }",
				"conf/ban.conf": "security { enabled on; deny play 10.0.0.9; }", "conf/log.conf": "daemon off;",
			},
			peer: []string{
				"vhosts: [a.example, b.example, __defaultVhost__]",
				`publish: - {match: ["*/a.example/*", "*/b.example/*", "*/__defaultVhost__/*"], allow: none} - {allow: all}`,
				`play: - {match: "__defaultVhost__/*", allow: all} - {match: "a.example/*", from: 10.0.0.9, allow: none} - {match: "a.example/*", allow: all}`,
			},
			origin: []string{"__defaultVhost__ { " + onlyPeers + " }", "a.example { " + onlyPeers, "b.example { " + onlyPeers, "include conf/log.conf;"},
		},
		{
			name: "hooks", text: withVHost(hooks),
			peer:   []string{`hooks: on_publish: ["http://a/1", "http://a/2"] on_stop: "http://a/3"`, "!on_dvr", "hide-clients: true"},
			origin: []string{onlyPeers, "http_hooks { enabled on; on_dvr http://a/4; }"},
		},
		{
			name: "hooks in variables", text: withVHost(""),
			env:  map[string]string{"SRS_VHOST_HTTP_HOOKS_ENABLED": "on", "SRS_VHOST_HTTP_HOOKS_ON_PLAY": "http://a/1"},
			peer: []string{`on_play: "http://a/1"`}, report: []string{"unset SRS_VHOST_HTTP_HOOKS_ON_PLAY"},
		},
		{
			name: "another host", text: withVHost(strings.Replace(hooks, "a/4", "localhost:81/4", 1)), flags: "-origin-ip 10.0.0.6 -peers 10.0.1.0/24",
			report: []string{"such as http://localhost:81,", "Add this origin", "!Go back"},
			peer:   []string{"{id: origin-10.0.0.6, kind: srs, address: 10.0.0.6, rtmp: 21935, max_connections: 1000}"},
			origin: []string{"listen 10.0.0.6:21935 127.0.0.1:21935;", "allow publish 10.0.1.0/24; allow play 10.0.1.0/24; }", "!http_api"},
		},
		{name: "a vhost without a dot", text: security("deny publish all;") + "vhost push { }", peer: []string{`"__defaultVhost__/push/*"`}},
		{name: "hooks without a vhost", text: "listen 1935;", env: map[string]string{"SRS_VHOST_HTTP_HOOKS_ENABLED": "on"}, failure: "add vhost"},
		{name: "unequal hooks", text: withVHost(hooks) + "vhost a { }", failure: "differ in on_publish"},
		{
			name: "kept hooks", text: withVHost(hooks) + "vhost a { }", flags: "-keep-hooks",
			peer: []string{"!hooks:"}, origin: []string{hooks}, report: []string{"Hooks stay at the origin"},
		},
		{name: "on_connect", text: withVHost("http_hooks { enabled on; on_connect http://a/1; }"), failure: "-keep-hooks"},
		{name: "a hook that is no URL", text: withVHost("http_hooks { enabled on; on_play a/1; }"), failure: "must start with http://"},
		{name: "a network that SRS never matches", text: security("deny play 0.0.0.0/0;"), failure: "srs.conf:3: SRS matches no client"},
		{name: "a name", text: security("deny play a.example;"), failure: "SRS matches no client"},
		{name: "two addresses", text: security("deny play 10.0.0.1 10.0.0.2;"), failure: "one address"},
		{name: "a vhost twice", text: withVHost("") + security("deny play all;"), failure: "second block"},
	})
}
