package adopt

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

var typicalKey = regexp.MustCompile(`^(paths|pathdefaults|loglevel|auth\w+|\w+address)$`)

// adoptMediaMTX fills a plan from mediamtx.yml. Names and defaults are in mediamtx.keys.
func (p *plan) adoptMediaMTX() error {
	p.product = "MediaMTX"
	p.table = parseTable(mediaMTXKeys)

	f, err := readMediaMTX(p)
	if err != nil {
		return err
	}

	if !slices.ContainsFunc(slices.Collect(maps.Keys(f.values)), typicalKey.MatchString) {
		return fmt.Errorf("%s has no paths, addresses or users, so it is not a file of MediaMTX", p.path)
	}

	err = f.judgeKeys()
	if err != nil {
		return err
	}

	err = f.moveGuards()
	if err != nil {
		return err
	}

	f.moveRTMP()
	f.moveRTSP()
	if f.serves("hls") {
		f.origin.add("http", f.moveHTTP("http", "hls"))
	}
	f.origin.add("api", slices.Concat(f.moveWebRTC(), f.reachAPI())...)
	if f.serves("srt") {
		old := f.address("srtAddress")
		f.listen("srt", old)
		f.origin.add("srt", f.move("srtAddress", old))
	}

	if len(f.listeners) == 0 {
		return fmt.Errorf("%s has no port that a peer could take over", p.path)
	}

	f.settings.add("origin-pages", "true")
	if f.refusesOtherSites("hls") || f.refusesOtherSites("webrtc") {
		f.settings.add("strict-cors", "true")
	}
	f.turnOffMoQ()
	f.keepLiveView()
	f.carryTrustedProxies()
	f.carryStartTimeouts()
	f.writeUsers()
	f.closeTwins()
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
	err := f.listenTLS(flag, f.text(protocol+"ServerCert"), f.text(protocol+"ServerKey"), a)
	if err != nil {
		f.errs = append(f.errs, err)
	}
}

func (f *mtxFile) moveRTMP() {
	old := f.address("rtmpAddress")
	f.origin.add("rtmp", f.move("rtmpAddress", old))

	if !f.serves("rtmp") { // every origin needs RTMP, but the peer does not offer it
		f.change("rtmp", "true")
		f.change("rtmpEncryption", `"no"`)
		if f.text("rtmpDisable") != "" {
			f.change("rtmpDisable", "false")
		}

		return
	}

	encryption := f.text("rtmpEncryption")
	hasBoth := encryption == "optional"
	hasTLS := hasBoth || encryption == "strict" || f.isOn("rtmpEncryption")

	if hasBoth || !hasTLS {
		f.listen("rtmp", old)
	}
	if hasTLS {
		f.takeTLS("rtmp", "rtmp", f.address("rtmpsAddress"))
		f.change("rtmpEncryption", `"no"`)
	}
}

// moveHTTP moves the server of HLS or of WebRTC, and returns its new port.
func (f *mtxFile) moveHTTP(flag, protocol string) string {
	old := f.address(protocol + "Address")
	if f.isOn(protocol + "Encryption") {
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

	port := f.moveHTTP("api", "webrtc")

	udpKey := f.keyInForce("webrtcICEUDPMuxAddress", "webrtcLocalUDPAddress")
	if !f.surelyHas(udpKey) {
		udpKey = "webrtcICEUDPMuxAddress"
	}

	udp := address{port: 8189}
	if f.text(udpKey) == "" {
		f.note("A peer needs a fixed UDP port for WebRTC, and the file names none.", "Open port 8189 for UDP and TCP in your firewall.")
	} else {
		udp = f.address(udpKey)
	}

	f.listenRTC(udp)
	media := f.move(udpKey, udp)

	tcpKey := f.keyInForce("webrtcICETCPMuxAddress", "webrtcLocalTCPAddress")
	if f.text(tcpKey) == "" {
		f.origin.add("rtc", media)
	} else {
		f.noteRTCOverTCP(f.address(tcpKey))
		f.change(tcpKey, f.atOrigin(media))
		f.origin.add("rtc", "udp://:"+media, "tcp://:"+media)
	}

	f.settings.add("rtc-candidate", f.list(f.keyInForce("webrtcICEHostNAT1To1IPs", "webrtcAdditionalHosts"))...)

	return []string{port}
}

// reachAPI returns the port of the Control API, if the peer may use it. That API stays where it is. If it
// is off, it is turned on, but only on loopback and only for the peer.
func (f *mtxFile) reachAPI() []string {
	old := f.address("apiAddress")
	if !f.isOn("api") && f.originIP.IsLoopback() && !f.isOn("apiEncryption") {
		if login := f.reserveAPI(); login != "" {
			f.origin.add("api_auth", login)
			f.change("api", "true")

			return []string{f.move("apiAddress", old)}
		}
	}

	login, mayCall := f.apiLogin(f.users)
	isReachable := f.isOn("api") && (old.host == "" || old.host == f.originIP.String())
	if !isReachable || !mayCall || f.isOn("apiEncryption") {
		f.tie("The peer cannot use this origin's Control API. With several origins, it does not find what is published directly there, or its cameras.",
			"If you have those, turn on that API for a user with the action api. Add its port to api in the origin's entry, and the login as api_auth.")

		return nil
	}

	f.origin.add("api_auth", login...)

	return []string{strconv.Itoa(int(old.port))}
}

// keepsMoQ reports whether Media over QUIC stays on. MediaMTX does not start without it if its Web UI uses it.
func (f *mtxFile) keepsMoQ() bool {
	return f.keepMoQ || (f.isOn("ui") && f.text("uiLiveProtocol") == "moq")
}

// turnOffMoQ closes the ports that MediaMTX opens by default, and that no peer can take over.
func (f *mtxFile) turnOffMoQ() {
	if !f.isOn("moq") || f.keepsMoQ() {
		return
	}

	if f.surelyHas("moq") {
		f.change("moq", "false")
		f.usual(mayBreak, "The copy turns off Media over QUIC, by which clients would get past the peer.", "If your clients need it, add -keep-moq.")

		return
	}

	f.variables = append(f.variables, "MTX_MOQ='no'") // an earlier version refuses the key, but ignores the variable
	f.danger("From version 1.19 on, Media over QUIC is on by default. Clients get past the peer by it, at ports 8892 and 8893.",
		"Start MediaMTX with MTX_MOQ=no. Or name its version with -server-version, and the copy turns it off.")
}

// keepLiveView lets the Web UI show streams by HLS. By WebRTC, a browser would have to reach the origin's moved port.
func (f *mtxFile) keepLiveView() {
	if !f.isOn("ui") || f.text("uiLiveProtocol") != "webrtc" {
		return
	}

	what := "The Web UI at " + f.text("uiAddress") + " can no longer show streams by WebRTC, because that port has moved behind the peer."
	if !f.serves("hls") {
		f.note(what, "Turn on hls, and run adopt again. Or watch them at the peer.")
		return
	}

	f.change("uiLiveProtocol", "hls")
	f.note(what, "The copy lets it use HLS, which has more delay. Check that it plays your codecs.")
}

func (f *mtxFile) refusesOtherSites(protocol string) bool {
	isListed := f.mayHave(protocol+"AllowOrigins") && f.text(protocol+"AllowOrigins") != "*"

	return f.text(protocol+"AllowOrigin") != "*" || (isListed && !slices.Contains(f.list(protocol+"AllowOrigins"), "*"))
}

// carryTrustedProxies needs one list, which each listener of the peer either believes or not.
func (f *mtxFile) carryTrustedProxies() {
	trusted := []string{"none"}

	var flags []string
	for _, server := range []struct{ flag, key string }{
		{"rtmp", "rtmpTrustedProxies"}, {"http", "hlsTrustedProxies"}, {"api", "webrtcTrustedProxies"}, {"rtsp", "rtspTrustedProxies"},
	} {
		own := slices.Compact(slices.Sorted(slices.Values(f.list(server.key))))
		if len(own) == 0 || len(f.listeners[server.flag]) == 0 {
			continue
		}
		if len(flags) > 0 && !slices.Equal(own, trusted) {
			f.errs = append(f.errs, fmt.Errorf("%s: %s differs from that of another protocol, but a peer has one list; make them equal", f.place(server.key), server.key))
		}

		trusted = own
		flags = append(flags, server.flag)
	}

	f.settings.add("trusted", trusted...)
	f.settings.add("trusted-at", flags...)

	if slices.Contains(flags, "http") || slices.Contains(flags, "api") {
		f.danger("If a trusted web server sends no X-Forwarded-For, the peer believes the header Forwarded. MediaMTX ignored that one.",
			"Let your web server set X-Forwarded-For.")
	}
}

// carryStartTimeouts lets players wait for a source on demand as long as MediaMTX does for its slowest path.
func (f *mtxFile) carryStartTimeouts() {
	const (
		usual  = 10 * time.Second // MediaMTX's default, for which the peer needs no setting
		margin = 5 * time.Second  // so that the player gets the origin's own answer
	)

	longest := usual
	for _, g := range f.all {
		if !strings.HasSuffix(fold(g.key), "ondemandstarttimeout") || g.value == "" {
			continue
		}

		timeout, err := time.ParseDuration(g.value)
		if err != nil {
			f.note(fmt.Sprintf("adopt cannot read %s %.64q.", g.name, g.value), "Write a longer time as source-timeout in the peer's file.")
		}

		longest = max(longest, timeout)
	}

	if longest > usual {
		f.settings.add("source-timeout", (longest + margin).String())
	}
}
