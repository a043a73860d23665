//go:build full

package e2e

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"strings"
)

// drawnServer is a configuration with its clients. The inside host may always publish and play with annasLogin.
type drawnServer struct {
	file      string
	variables []string
	streams   []drawnStream
	clients   []drawnClient
}

type drawnStream struct{ vhost, path string }

const annasLogin = "anna:yes"

// drawnClient is one attempt. Its protocol is a case of [differential.try].
type drawnClient struct {
	drawnStream

	from       string // a host; the server calls itself by loopback, as a web server does
	isIPv6     bool
	protocol   string
	port       int
	host       string // in Host or tcUrl; empty: the address
	queryVHost string
	header     string // by which it claims to be another host; by RTMP, that is always a PROXY header
	claims     string
	login      string
}

type drawnPort struct {
	protocol string
	port     int
}

func drawOne[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// drawMediaMTX takes the forms of users in turn, so that few seeds cover them all.
func drawMediaMTX(r *rand.Rand, seed int) drawnServer {
	const (
		publishers = "authInternalUsers:\n- {user: anna, pass: 'yes', ips: [INSIDE], permissions: [{action: publish}]}\n"
		both       = "permissions: [{action: publish}, {action: read}]}\n"
		fromList   = "MTX_AUTHINTERNALUSERS_0_"
		anywhere   = "0.0.0.0/0,::/0" // MediaMTX 1.17 does not start with an empty list in a variable
	)

	ips := drawOne(r, "INSIDE", "INSIDE, 'fd00::3'")
	readers := "- {user: any, ips: [" + ips + "], permissions: [{action: read}]}\n"

	forms := []drawnServer{
		{file: publishers + readers + "- {user: any, ips: [127.0.0.1], permissions: [{action: api}]}\n"},
		{variables: []string{"MTX_PATHDEFAULTS_READUSER=anna", "MTX_PATHDEFAULTS_READPASS=yes"}},
		{file: "authInternalUsers:\n- {user: any, ips: [127.0.0.1, '::1'], " + both + "- {user: anna, pass: 'yes', " + both},
		{file: publishers + readers + "- {user: any, permissions: [{action: read, path: lobby}]}\n"},
		{variables: []string{fromList + "USER=anna", fromList + "PASS=yes", fromList + "IPS=" + drawOne(r, anywhere, "INSIDE,127.0.0.1")}},
		{file: publishers + "- {user: any, ips: [INSIDE, 127.0.0.1], permissions: [{action: read}]}\n"},
	}

	s := forms[seed%len(forms)]
	s.file += longPlaylists + "hlsAlwaysRemux: yes\n" + drawOne(r, "paths: {all_others: }\n", "paths:\n  all_others:\n") +
		drawOne(r, "", "", "hlsTrustedProxies: [127.0.0.1]\n", "webrtcTrustedProxies: [OUTSIDE]\n") + drawOne(r, "", "", "rtsp: no\n", "srtAddress: 127.0.0.1:8890\n")
	s.streams = []drawnStream{{path: "site/cam"}, {path: "lobby"}}
	s.drawClients(r, []string{""}, []drawnPort{
		{"rtmp", 1935},
		{"hls", 8888},
		{"hls", 8888},
		{"whep", 8889},
		{"srt", 8890},
		{"srt-publish", 8890},
		{"hls", 28888},
		{"api", 29997},
		{"rtsp", 8554},
		{"rtsp-publish", 8554},
		{"rtsp", 28554},
	})

	return s
}

func drawSRS(r *rand.Rand, seed int) drawnServer {
	const (
		flv     = "http_remux { enabled on; } "
		outputs = "hls { enabled on; hls_path www; hls_fragment 1; } rtc { enabled on; } srt { enabled on; } "
		hook    = "http://INSIDE:8085/by-address"
		hooks   = "http_hooks { enabled on; on_publish " + hook + "; on_play " + hook + "; }"
	)

	rules := "security { enabled on; " + drawOne(r, "allow publish INSIDE; allow play INSIDE;", "deny publish OUTSIDE; deny play OUTSIDE;",
		"allow publish all; allow play INSIDE; allow play 127.0.0.1;") + " }"

	forms := [][2]string{
		{flv + rules, ""},
		{flv + hooks, flv + hooks},
		{flv + rules, flv},
		{flv, flv + rules},
		{"", "http_remux { enabled on; mount /[app]/[stream].flv; } " + rules},
		{flv + rules, flv + rules},
	}
	form := forms[seed%len(forms)]

	s := drawnServer{streams: []drawnStream{{path: "live/cam"}, {vhost: "staff.test", path: "live/room"}}}
	s.file = inForeground + "listen 1935; http_server { enabled on; dir www; } rtc_server { enabled on; } srt_server { enabled on; }\n" +
		drawOne(r, "http_api { enabled on; }", "http_api { enabled on; }", "http_api { enabled on; auth { enabled on; username anna; password yes; } }", "") +
		fmt.Sprintf("\nvhost __defaultVhost__ { %s }\nvhost staff.test { %s }", outputs+form[0], outputs+form[1])
	if !strings.Contains(s.file, "http_api") {
		s.file = strings.Replace(s.file, "rtc_server { enabled on; }", "", 1)
	}

	s.drawClients(r, []string{"", "staff.test"}, []drawnPort{
		{"rtmp", 1935},
		{"rtmp-publish", 1935},
		{"flv", 8080},
		{"flv", 8080},
		{"hls", 8080},
		{"whep", 1985},
		{"whep", 1985},
		{"srt-publish", 10080},
		{"api", 1985},
		{"rtmp", 21935},
		{"api", 21985},
	})

	return s
}

func (s *drawnServer) drawClients(r *rand.Rand, vhosts []string, ports []drawnPort) {
	for range 200 {
		at := drawOne(r, ports...)
		c := drawnClient{
			drawnStream: drawOne(r, s.streams...), protocol: at.protocol, port: at.port,
			from: drawOne(r, "inside", "outside", "server"), isIPv6: r.IntN(5) == 0, login: drawOne(r, "", "", annasLogin, annasLogin, "anna:no"),
		}

		c.host = c.vhost
		if c.isHTTP() {
			c.host = drawOne(r, vhosts...)
			c.queryVHost = drawOne(r, "", drawOne(r, vhosts...), drawOne(r, "", "other.test"))
		}
		if r.IntN(3) == 0 {
			c.header = drawOne(r, "X-Forwarded-For", "X-Real-IP")
			c.claims = drawOne(r, "INSIDE", "OUTSIDE")
		}

		s.clients = append(s.clients, c)
	}
}

func (c drawnClient) isHTTP() bool {
	return c.protocol == "flv" || c.protocol == "hls" || c.protocol == "whep" || c.protocol == "api"
}

func (c drawnClient) asksAnotherVHost() bool {
	return (c.protocol == "flv" || c.protocol == "hls") && strings.TrimPrefix(cmp.Or(c.queryVHost, c.host), "other.test") != c.vhost
}

// excuses returns the texts, any of which names another verdict for this very client.
func (c drawnClient) excuses(wasServed bool) (words []string) {
	add := func(applies bool, text string) {
		if applies {
			words = append(words, text)
		}
	}

	isLocal := c.from == "server"
	add(isLocal && c.port > 20000 && c.protocol != "api", "reach the origin past the peer")
	add(isLocal && c.port == 21985, "call the origin at 127.0.0.1:21985")
	add(isLocal && c.port == 21985 && c.login == annasLogin, "21985")
	add(c.isHTTP() && c.header != "" && (wasServed || !isLocal), "SRS believed X-Forwarded-For from any host")

	add(wasServed && isLocal && c.login != annasLogin, "Programs on this host now need the same login")
	add(wasServed && c.protocol == "api", "SRS's API had no login")
	add(isLocal && c.isHTTP() && c.header == "X-Real-IP", "from there also X-Real-IP")
	add(wasServed && c.asksAnotherVHost(), "must pass the rules of both")

	return words
}
