package adopt

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"srsx/proxy/origin/mediamtx"
)

// listeningSource captures the address of a source that waits for packets.
var listeningSource = regexp.MustCompile(`^udp(?:\+\w+)?://([^/?]+)`)

// noteTheRest names what stays at MediaMTX, where the operator may not expect that.
func (f *mtxFile) noteTheRest() {
	f.noteSidePorts()

	var own []string
	for _, key := range []string{"api", "metrics", "pprof"} {
		if f.isOn(key) {
			own = append(own, key+" at "+f.text(key+"Address"))
		}
	}
	if len(own) > 0 {
		f.tie("These ports stay at MediaMTX, and know only that origin: "+strings.Join(own, ", ")+".",
			"Let your programs call each origin, also to add a path. They see the peer's address in place of the client's.")
	}

	if f.isOn("api") {
		f.danger("adopt cannot see the users and paths that a program adds by the Control API.", "If such users have ips, write them as rules of the peer.")
	}

	if f.serves("webrtc") && len(f.list("webrtcICEServers2"))+len(f.list("webrtcICEServers")) > 0 {
		f.note("MediaMTX's own pages no longer learn its STUN and TURN servers, because the peer answers OPTIONS itself.",
			"Open the peer's port for WebRTC by TCP too, or name those servers in your own page.")
	}

	if f.text("hlsCDNSecret") != "" && len(f.play)+len(f.hooks) > 0 {
		f.note("A CDN with hlsCDNSecret must now pass the peer's rules and hooks too.", "Add its addresses to the rules for play, or let the hook admit that token.")
	}
}

func (f *mtxFile) noteSidePorts() {
	setting := func(key string) string {
		switch key {
		case "rtsp":
			return strconv.FormatBool(f.keepRTSP && f.serves(key))
		case "moq":
			return strconv.FormatBool(f.keepsMoQ() && f.isOn(key))
		case "playback", "ui":
			return strconv.FormatBool(f.isOn(key))
		case "moqHTTP2Address", "moqHTTP3Address": // 1.19.0 has the same defaults under other names
			return cmp.Or(f.text(strings.Replace(key, "HTTP", "HTTPS", 1)), f.text(key), f.defaultOf(key))
		default:
			return f.text(key)
		}
	}

	for _, port := range mediamtx.SidePorts(setting) {
		if port.Name == mediamtx.MoQ && !f.surelyHas("moq") {
			port.Name = "From version 1.19 on, moq is on by default: " + port.Name
		}

		f.noteSidePort(port.Name, port.Addresses...)
	}

	var sources []string
	for _, g := range f.all {
		if found := listeningSource.FindStringSubmatch(g.value); found != nil && strings.EqualFold(g.key, "path.source") {
			sources = append(sources, found[1])
		}
	}
	if len(sources) > 0 {
		f.noteSidePort("UDP", slices.Compact(sources)...)
	}
}
