package adopt

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
)

var typicalKey = regexp.MustCompile(`^(paths|pathdefaults|loglevel|auth\w+|\w+address)$`)

// adoptMediaMTX fills a plan from mediamtx.yml. Names and defaults are those of MediaMTX's internal/conf.
func (p *plan) adoptMediaMTX() error {
	p.product = "MediaMTX"

	f, err := readMediaMTX(p)
	if err != nil {
		return err
	}

	if !slices.ContainsFunc(slices.Collect(maps.Keys(f.values)), typicalKey.MatchString) {
		return fmt.Errorf("%s has no paths, addresses or users, so it is not a file of MediaMTX", p.path)
	}

	users, err := f.moveGuards()
	if err != nil {
		return err
	}

	f.moveRTMP()
	if f.serves("hls") {
		f.origin.add("http", f.moveHTTP("http", "hls", ":8888"))
	}
	f.origin.add("api", slices.Concat(f.moveWebRTC(), f.reachAPI(users))...)
	if f.serves("srt") {
		old := f.address("srtAddress", ":8890")
		f.listen("srt", old)
		f.origin.add("srt", f.move("srtAddress", old))
	}

	if len(f.listeners) == 0 {
		return fmt.Errorf("%s serves none of RTMP, HLS, WebRTC and SRT, and srsx has no RTSP port", p.path)
	}

	f.settings.add("origin-pages", "true")
	f.settings.add("api-needs-login", "true") // MediaMTX had no API at that port
	if f.refusesOtherSites("hls") || f.refusesOtherSites("webrtc") {
		f.settings.add("strict-cors", "true")
	}
	f.carryTrustedProxies()
	f.noteTheRest()

	return f.check()
}

// move gives the origin a new address for a key, and returns its port.
func (f *mtxFile) move(key string, old address) string {
	port := f.movedPort(old)
	f.change(key, f.atOrigin(port))

	return port
}

func (f *mtxFile) takeTLS(flag, protocol string, a address) {
	err := f.listenTLS(flag, f.text(protocol+"ServerCert", "server.crt"), f.text(protocol+"ServerKey", "server.key"), a)
	if err != nil {
		f.errs = append(f.errs, err)
	}
}

func (f *mtxFile) moveRTMP() {
	old := f.address("rtmpAddress", ":1935")
	f.origin.add("rtmp", f.move("rtmpAddress", old))

	if !f.serves("rtmp") { // every origin needs RTMP, but the peer does not offer it
		f.change("rtmp", "true")
		f.change("rtmpEncryption", `"no"`)
		if f.text("rtmpDisable", "") != "" {
			f.change("rtmpDisable", "false")
		}

		return
	}

	encryption := f.text("rtmpEncryption", "no")
	hasBoth := encryption == "optional"
	hasTLS := hasBoth || encryption == "strict" || f.isOn("rtmpEncryption", "no")

	if hasBoth || !hasTLS {
		f.listen("rtmp", old)
	}
	if hasTLS {
		f.takeTLS("rtmp", "rtmp", f.address("rtmpsAddress", ":1936"))
		f.change("rtmpEncryption", `"no"`)
	}
}

// moveHTTP moves the server of HLS or of WebRTC, and returns its new port.
func (f *mtxFile) moveHTTP(flag, protocol, fallback string) string {
	old := f.address(protocol+"Address", fallback)
	if f.isOn(protocol+"Encryption", "no") {
		f.takeTLS(flag, protocol, old)
		f.change(protocol+"Encryption", "false")
	} else {
		f.listen(flag, old)
	}

	return f.move(protocol+"Address", old)
}

// moveWebRTC returns the new port of the signalling, if WebRTC is on.
func (f *mtxFile) moveWebRTC() []string {
	if !f.serves("webrtc") {
		return nil
	}

	port := f.moveHTTP("api", "webrtc", ":8889")

	udpKey := f.keyInForce("webrtcICEUDPMuxAddress", "webrtcLocalUDPAddress")
	udp := address{port: 8189}
	if f.text(udpKey, ":8189") == "" {
		f.note("WebRTC had no fixed UDP port, and a peer needs one.", "Open port 8189 for UDP and TCP in your firewall.")
	} else {
		udp = f.address(udpKey, ":8189")
	}

	f.listenRTC(udp)
	media := f.move(udpKey, udp)

	tcpKey := f.keyInForce("webrtcICETCPMuxAddress", "webrtcLocalTCPAddress")
	if f.text(tcpKey, "") == "" {
		f.origin.add("rtc", media)
	} else {
		f.noteRTCOverTCP(f.address(tcpKey, ""))
		f.change(tcpKey, f.atOrigin(media))
		f.origin.add("rtc", "udp://:"+media, "tcp://:"+media)
	}

	f.settings.add("rtc-candidate", f.list(f.keyInForce("webrtcICEHostNAT1To1IPs", "webrtcAdditionalHosts"))...)

	return []string{port}
}

// reachAPI returns the port of the Control API, if the peer may use it. That API stays where it is. If it
// is off, it is turned on, but only on loopback.
func (f *mtxFile) reachAPI(users []mtxUser) []string {
	old := f.address("apiAddress", ":9997")
	isOn := f.isOn("api", "no")
	isReachable := f.originIP.IsLoopback()
	if isOn {
		isReachable = old.host == "" || old.host == f.originIP.String()
	}

	login, mayCall := f.apiLogin(users)
	if !isReachable || !mayCall || f.isOn("apiEncryption", "no") {
		f.note("The peer cannot use this origin's Control API. With several origins, it does not find what RTSP encoders publish there, or its cameras.",
			"If you have those, turn on that API for a user with the action api. Add its port to api in the origin's entry, and the login as api_auth.")

		return nil
	}

	f.origin.add("api_auth", login...)
	if isOn {
		return []string{strconv.Itoa(int(old.port))}
	}

	f.change("api", "true")

	return []string{f.move("apiAddress", old)}
}

func (f *mtxFile) refusesOtherSites(protocol string) bool {
	isListed := f.text(protocol+"AllowOrigins", "*") != "*"

	return f.text(protocol+"AllowOrigin", "*") != "*" || (isListed && !slices.Contains(f.list(protocol+"AllowOrigins"), "*"))
}

func (f *mtxFile) carryTrustedProxies() {
	proxies := slices.Concat(f.list("hlsTrustedProxies"), f.list("webrtcTrustedProxies"), f.list("rtmpTrustedProxies"))
	slices.Sort(proxies)
	f.settings.add("trusted", slices.Compact(proxies)...)
}

func (f *mtxFile) noteTheRest() {
	if f.serves("rtsp") {
		f.note("RTSP clients stay at MediaMTX, "+f.text("rtspAddress", ":8554")+", because srsx has no RTSP port. They have no failover, and the "+
			"peer's keys and rules do not apply to them. With a second origin, RTSP players miss the streams of the other one.",
			"Move them to RTMP, SRT or WebRTC before you add an origin. Cameras that MediaMTX pulls are not affected.")
	}

	for _, server := range [][2]string{{"playback", "The playback server"}, {"moq", "Media over QUIC"}} {
		if f.isOn(server[0], "no") {
			f.note(server[1]+" stays at MediaMTX, and knows only the streams of that origin.", "With several origins, send the clients of "+server[0]+" to each.")
		}
	}

	if len(f.list("webrtcICEServers2"))+len(f.list("webrtcICEServers")) > 0 {
		f.note("MediaMTX's own pages no longer learn its STUN and TURN servers, because the peer answers OPTIONS itself.",
			"Open the peer's port for WebRTC by TCP too, or name those servers in your own page.")
	}

	if f.text("hlsCDNSecret", "") != "" && len(f.play) > 0 {
		f.note("A CDN with hlsCDNSecret must now pass the peer's rules too.", "Add its addresses to the rules for play.")
	}
}
