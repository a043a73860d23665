package adopt

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// noteTheRest names what stays at SRS, where the operator may not expect that.
func (s *srsPlanner) noteTheRest() {
	if s.isOn("rtsp_server") && s.keepRTSP {
		s.noteSidePort("RTSP", s.value("rtsp_server.listen"))
		s.note("If rules or hooks have moved to the peer, SRS refuses RTSP clients of other hosts.", "Run adopt without -keep-rtsp.")
	}

	if s.value("http_api.auth.rtc_bearer_enabled") == "on" {
		s.note("SRS still asks WebRTC clients for its token, which the peer passes on.", "Keep the role proxy.")
	}

	for _, caster := range s.casters() {
		ports := []string{cmp.Or(s.values(caster, "listen")...)}
		if caster.get("sip").isOn() {
			ports = append(ports, cmp.Or(caster.get("sip.listen").arg(0), s.defaultOf("stream_caster.sip.listen")))
		}

		s.noteSidePort("stream_caster", ports...)
	}

	s.noteAPIPaths()

	if s.isOn("exporter") {
		s.tie("The exporter stays at SRS, "+s.value("exporter.listen")+".", "Scrape each origin.")
	}

	if s.value("http_api.raw_api.allow_reload") == "on" && s.isOn("http_api.raw_api") {
		s.note("A peer refuses raw?rpc=reload.", "Send it to the origin's new API port.")
	}

	for _, vhost := range s.sites {
		s.noteVHost(vhost)
	}

	s.noteEdge()
}

// noteAPIPaths names what the port of the API served, and the peer does not.
func (s *srsPlanner) noteAPIPaths() {
	if s.apiPort == "" {
		return
	}

	callTheOrigin := "call the origin at " + s.atOrigin(s.apiPort) + "."
	isGB28181 := func(caster *directive) bool { return cmp.Or(s.values(caster, "caster")...) == "gb28181" }
	if slices.ContainsFunc(s.casters(), isGB28181) {
		s.note("The peer does not serve /gb/v1/publish/, by which a SIP server announces each GB28181 camera.", "Let that server "+callTheOrigin)
	}

	s.usual(mayBreak, "The peer does not pass on SRS's /metrics and /api/v1/forwards/.", "If a program uses them, let it "+callTheOrigin)
}

func (s *srsPlanner) noteVHost(vhost *directive) {
	if hasRefer(vhost) {
		s.note("refer stays at SRS, and still refuses RTMP clients of other pages.", "Keep the role proxy: an edge of srsx would serve them.")
	}

	for _, path := range []string{"http_remux.mount", "hls.hls_m3u8_file"} {
		section, _, _ := strings.Cut(path, ".")
		pattern := cmp.Or(s.values(vhost, path)...)
		if s.isOnIn(vhost, section) && pattern != "" && !strings.Contains(pattern, "[app]/[stream].") {
			s.danger(fmt.Sprintf("%s %s does not end in [app]/[stream], so the peer may take it for another stream.", path, pattern),
				"Try these addresses with a client that must be refused, and again after you have added a second origin.")
		}
	}
}

// hasRefer also knows the directives of SRS 2.
func hasRefer(vhost *directive) bool {
	return vhost.get("refer").isOn() || vhost.get("refer").arg(0) != "" || vhost.get("refer_play") != nil || vhost.get("refer_publish") != nil
}

// clusterOf returns the block with a vhost's mode. In SRS 2, that is the vhost itself.
func clusterOf(vhost *directive) *directive { return cmp.Or(vhost.get("cluster"), vhost) }

// noteEdge says how the peer can replace an edge, unless that edge has a guard or a setting of its own.
func (s *srsPlanner) noteEdge() {
	isOrigin := func(vhost *directive) bool { return clusterOf(vhost).get("mode").arg(0) != "remote" }
	if len(s.sites) == 0 || slices.ContainsFunc(s.sites, isOrigin) {
		return
	}

	const what = "This SRS is an edge. It goes on pulling from its origins, behind the peer."

	origins := s.values(clusterOf(s.sites[0]), "origin")
	for _, vhost := range s.sites {
		cluster := clusterOf(vhost)
		hasGuard := cluster.get("token_traverse").arg(0) == "on" || hasRefer(vhost) || s.keepHooks
		hasOwnRoute := cluster.get("vhost") != nil || cluster.get("protocol") != nil || !slices.Equal(s.values(cluster, "origin"), origins)
		if hasGuard || hasOwnRoute {
			s.note(what, "Keep it. A peer cannot replace token_traverse, refer, a kept hook, or a vhost with a route of its own.")
			return
		}
	}

	var entries []string
	for i, origin := range origins {
		if !strings.Contains(origin, ":") {
			origin += ":1935"
		}

		entries = append(entries, fmt.Sprintf("{id: origin-%d, rtmp: %s}", i+2, quote(origin)))
	}

	s.note(what, "To retire it later, add role: both to the peer's file, and static: FOLDER if it has pages. List these origins in its place: "+strings.Join(entries, ", "))
}
