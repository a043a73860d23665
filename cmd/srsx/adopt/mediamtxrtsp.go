package adopt

import (
	"cmp"
	"slices"
	"strings"
)

// moveRTSP gives the peer the ports of RTSP and RTSPS. The origin keeps one plain port, with only TCP.
func (f *mtxFile) moveRTSP() {
	if !f.serves("rtsp") || f.keepRTSP {
		return
	}

	old := f.address("rtspAddress")
	encryptionKey := f.keyInForce("encryption", "rtspEncryption")
	encryption := cmp.Or(f.text(encryptionKey), "no")
	hasBoth := encryption == "optional"
	hasTLS := hasBoth || encryption == "strict" || f.isOn(encryptionKey)

	if hasBoth || !hasTLS {
		f.listen("rtsp", old)
	}
	if hasTLS {
		f.takeRTSPS()
		f.change(encryptionKey, `"no"`)
	}

	port := f.movedPort(old)
	f.origin.add("rtsp", port)

	// Commands call localhost:$RTSP_PORT, and MediaMTX takes only one address.
	hasCommands := slices.ContainsFunc(f.all, func(g given) bool { return strings.Contains(g.value, "RTSP_PORT") })
	if hasCommands && old.host == "" && !f.originIP.IsLoopback() {
		f.change("rtspAddress", quote(":"+port))
		f.danger("The origin's RTSP port "+port+" listens on all addresses, for the commands that use RTSP_PORT.", "Let only the peers reach it, by the firewall.")
	} else {
		f.change("rtspAddress", f.atOrigin(port))
	}

	f.moveRTSPTransports()
	f.noteRTSPClients()
}

func (f *mtxFile) takeRTSPS() {
	cert := cmp.Or(f.text("serverCert"), f.text("rtspServerCert"), "server.crt")
	key := cmp.Or(f.text("serverKey"), f.text("rtspServerKey"), "server.key")
	if err := f.listenTLS("rtsp", cert, key, f.address("rtspsAddress")); err != nil {
		f.errs = append(f.errs, err)
	}

	f.note("With RTSPS, the peer sends the media within TLS. It has no SRTP.", "Set such clients to TCP, or add -keep-rtsp.")
}

func (f *mtxFile) moveRTSPTransports() {
	key := f.keyInForce("protocols", "rtspTransports")
	if !f.surelyHas(key) {
		key = "protocols"
	}

	transports := f.list(key)
	offers := func(name string) bool {
		return f.hasPlainPort["rtsp"] && (len(transports) == 0 || slices.Contains(transports, name))
	}
	f.change(key, "[tcp]")

	if offers("udp") {
		f.usual(mayBreak, "RTSP by UDP now uses two ports for each track, from the range rtsp-udp.",
			"With a firewall or in a container, set rtsp-udp in the peer's file, and open that range. With off, clients use TCP.")
	} else {
		f.settings.add("rtsp-udp", "off")
	}

	refused := "within HTTP or WebSocket"
	if offers("multicast") {
		refused = "by multicast, and " + refused
	}

	f.usual(mayBreak, "The peer refuses RTSP "+refused+".", "If your clients need that, add -keep-rtsp.")
}

func (f *mtxFile) noteRTSPClients() {
	if slices.Contains(f.list(f.keyInForce("authMethods", "rtspAuthMethods")), "digest") {
		f.danger("The peer asks RTSP clients for Basic, which does not hide their password. Clients that know only Digest fail.", "Use RTSPS, or add -keep-rtsp.")
	}

	redirects := func(g given) bool {
		return g.value != "" && (strings.EqualFold(g.key, "path.sourceRedirect") || strings.EqualFold(g.key, "path.fallback"))
	}
	if slices.ContainsFunc(f.all, redirects) {
		f.note("The peer does not pass on the redirects of sourceRedirect and fallback.", "Give RTSP players the other address, use a channel, or add -keep-rtsp.")
	}
}
