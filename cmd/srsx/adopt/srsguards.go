package adopt

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/inet"
	"srsx/proxy/origin/kind"
)

const defaultVHost = lb.DefaultVHost

// moveGuards moves address rules and hooks to the peer.
func (s *srsPlanner) moveGuards() (err error) {
	s.publish, err = s.rulesFor("publish")
	if err != nil {
		return err
	}

	s.play, err = s.rulesFor("play")
	if err != nil {
		return err
	}

	s.refuseAppsNamedLikeVHosts()

	hasMovedGuard, err := s.moveHooks()
	if err != nil {
		return err
	}

	judgesAllProtocols := s.oldest.Has(kind.Version{5, 0, 202}, kind.Version{6, 0, 104})
	if len(s.publish)+len(s.play) > 0 && len(s.listeners) > 1 && !judgesAllProtocols {
		s.note("Before 5.0.202 and 6.0.104, SRS applied security only to RTMP. The peer applies it to all protocols.", "With such an SRS, check that the rules admit your other clients.")
	}

	hasLostGuards := hasMovedGuard || len(s.publish)+len(s.play) > 0
	mustStayOpen := s.keepRTSP && s.isOn("rtsp_server")
	isClosed := hasLostGuards || (len(s.widePorts) > 0 && len(s.sites) > 0 && !mustStayOpen)
	if isClosed {
		s.admitOnlyPeers()
	}

	if len(s.widePorts) > 0 && (!isClosed || !judgesAllProtocols) {
		s.danger("SRS opens "+strings.Join(s.widePorts, " and ")+" at all addresses of its host, where the peer's keys do not apply.",
			"Keep that closed in your firewall. From SRS 7.0.67 on, name the version with -server-version, and adopt closes it.")
	}

	return nil
}

// rulesFor translates the security blocks for one direction. It returns nil if all clients are admitted.
func (s *srsPlanner) rulesFor(direction string) ([]rule, error) {
	var first, byVHost []rule
	areEqual := true

	for i, vhost := range s.sites {
		rules, err := translateSecurity(s.securityOf(vhost), direction)
		if err != nil {
			return nil, err
		}

		if i == 0 {
			first = rules
		}
		areEqual = areEqual && reflect.DeepEqual(rules, first)

		for _, r := range rules {
			r.match = vhost.arg(0) + "/*"
			byVHost = append(byVHost, r)
		}
	}

	switch {
	case !areEqual:
		return byVHost, nil
	case len(first) == 1 && !first[0].deny:
		return nil, nil
	default:
		return first, nil
	}
}

// translateSecurity follows SrsSecurity::do_check. Any deny wins, whatever the order. The other clients need an allow
// if the block has one for either direction, or if it has no rules. The last rule of the result is for all clients.
func translateSecurity(security *directive, direction string) (rules []rule, err error) {
	if !security.isOn() {
		return []rule{{}}, nil
	}

	denied, deniesAll, err := readClients(security.all("deny"), direction)
	if err != nil {
		return nil, err
	}

	allowed, allowsAll, err := readClients(security.all("allow"), direction)
	if err != nil {
		return nil, err
	}

	if deniesAll {
		return []rule{{deny: true}}, nil
	}
	if len(denied) > 0 {
		rules = append(rules, rule{from: denied, deny: true})
	}

	hasOnlyDenies := security.get("allow") == nil && security.get("deny") != nil
	if allowsAll || hasOnlyDenies {
		return append(rules, rule{}), nil
	}
	if len(allowed) > 0 {
		rules = append(rules, rule{from: allowed})
	}

	return append(rules, rule{deny: true}), nil
}

// readClients returns the clients that some lines such as "allow play 10.0.0.0/8" name for a direction. SRS
// ignores what it cannot read there, but such a line was meant as a guard.
func readClients(lines []*directive, direction string) (networks inet.Networks, hasAll bool, err error) {
	for _, d := range lines {
		if len(d.ownArgs()) != 2 || (d.arg(0) != "play" && d.arg(0) != "publish") {
			return nil, false, fmt.Errorf("%s: want %s, then play or publish, then one address or all; SRS ignores anything else", d.place(), d.name)
		}
		if d.arg(0) != direction {
			continue
		}
		if d.arg(1) == "all" {
			hasAll = true
			continue
		}

		parsed, err := inet.ParseNetworks(d.arg(1))
		if err != nil || !srsCanMatch(parsed[0]) {
			return nil, false, fmt.Errorf("%s: SRS matches no client with %.64q; write all, an address, or an IPv4 network from /1 to /32", d.place(), d.arg(1))
		}

		networks = append(networks, parsed...)
	}

	return networks, hasAll, nil
}

// srsCanMatch follows srs_get_cidr_mask.
func srsCanMatch(network netip.Prefix) bool {
	return network.IsSingleIP() || (network.Addr().Is4() && network.Bits() > 0)
}

// refuseAppsNamedLikeVHosts closes a gap: the pattern a.example/* also matches the app a.example of any other vhost.
func (s *srsPlanner) refuseAppsNamedLikeVHosts() {
	if !slices.ContainsFunc(slices.Concat(s.publish, s.play), func(r rule) bool { return r.match != "" }) {
		return
	}

	if s.anyVHostHas("http_remux", "hls") && len(s.play) > 0 {
		s.note("A viewer by HTTP must pass the rules of both vhosts if SRS could send it the stream of another one with the same name.",
			"Let viewers name the stream's own vhost, and give the streams of different vhosts different names.")
	}

	if len(s.publish) == 0 {
		s.publish = []rule{{}}
	}

	var patterns []string
	for _, app := range s.vhosts {
		vhosts := []string{"*"}
		if app != defaultVHost && !strings.Contains(app, ".") { // -check takes this name for an app, and would call its rules unreachable
			vhosts = s.vhosts
		}

		for _, vhost := range vhosts {
			patterns = append(patterns, vhost+"/"+app+"/*")
		}
	}

	s.publish = slices.Insert(s.publish, 0, rule{match: strings.Join(patterns, " "), deny: true})
}

// moveHooks moves the four hooks that a peer has, and reports whether one of them admits clients. The peer has one
// set for all vhosts.
func (s *srsPlanner) moveHooks() (hasMovedGuard bool, err error) {
	err = s.requireDefaultVHost("vhost.http_hooks.enabled")
	if err != nil {
		return false, err
	}

	for _, vhost := range s.sites {
		if len(s.hookURLs(vhost, "on_connect")) > 0 {
			err = s.keepHook(vhost.place(), "this vhost has on_connect, which a peer lacks (use on_publish and on_play)")
			if err != nil {
				return false, err
			}
		}
	}

	events := []string{"on_publish", "on_play", "on_unpublish", "on_stop"}
	for _, event := range events {
		differs := func(vhost *directive) bool {
			return !slices.Equal(s.hookURLs(vhost, event), s.hookURLs(s.sites[0], event))
		}
		if at := slices.IndexFunc(s.sites, differs); at >= 0 {
			return false, s.keepUnequalHooks(s.sites[at], event)
		}
	}

	if len(s.sites) == 0 {
		return false, nil
	}

	for _, event := range events {
		s.hooks.add(event, s.hookURLs(s.sites[0], event)...)
	}
	if len(s.hooks) == 0 {
		return false, nil
	}

	for _, event := range events {
		s.unset("vhost.http_hooks." + event)
		for _, vhost := range s.sites {
			vhost.get("http_hooks").remove(event)
		}
	}

	s.hasPlayHook = len(s.hookURLs(s.sites[0], "on_play")) > 0
	if slices.ContainsFunc(s.hooks, func(line string) bool { return strings.Contains(line, `"https://`) }) {
		s.hooks.add("certificate", "any")
		s.note("SRS accepted any certificate of a hook, and so does the peer.", "If your hooks have valid certificates, remove certificate: any from the peer's file.")
	}

	s.chooseHookFormat()
	s.hooks.add("timeout", hookTimeout)
	s.note("The peer waits only 4 s for a hook, and sends IDs of its own, also as stream_id.",
		"Let your application answer within that time, and find streams in the API by their names.")
	if s.makesStreams() {
		s.danger("The hooks are no longer asked about the streams of ingest, transcode, exec and stream_caster.", "Check that your application does not need those calls.")
	}

	return s.hasGuardingHook(), nil
}

// chooseHookFormat keeps the fields that the hook is used to. One that guards only some names would admit an HLS
// viewer whose stream has another.
func (s *srsPlanner) chooseHookFormat() {
	plainNames := []kind.Version{{7, 0, 176}, {8, 0, 61}}
	if !s.newest.Has(plainNames...) {
		s.hooks.add("format", "old-srs")
		return
	}

	if s.oldest.Has(kind.Version{8}) {
		s.hooks.add("format", "srs-8")
	} else {
		s.hooks.add("format", "srs")
	}

	mayBeSRS8 := s.newest.Has(kind.Version{8}) && !s.oldest.Has(kind.Version{8})
	if mayBeSRS8 && len(s.listeners["srt"])+len(s.listeners["rtc"]) > 0 {
		s.note("For SRT, WHIP and WHEP, the hooks get param without a question mark, as from SRS 7. SRS 8 sends one.",
			"If you have SRS 8, run adopt again with its -server-version, such as 8.0.99.")
	}

	if s.hasPlayHook && !s.oldest.Has(plainNames...) {
		s.danger("For HLS, on_play gets the stream as cam. SRS before 7.0.176 sent cam.m3u8.",
			"If your hook relies on that, run adopt again with the whole -server-version, such as 6.0.191.")
	}
}

func (s *srsPlanner) hookURLs(vhost *directive, event string) []string {
	if !s.isOnIn(vhost, "http_hooks") {
		return nil
	}

	return s.values(vhost, "http_hooks."+event)
}

func (s *srsPlanner) hasGuardingHook() bool {
	return slices.ContainsFunc(s.sites, func(vhost *directive) bool {
		return len(s.hookURLs(vhost, "on_publish"))+len(s.hookURLs(vhost, "on_play")) > 0
	})
}

func (s *srsPlanner) keepUnequalHooks(vhost *directive, event string) error {
	s.keepHooks = s.keepHooks || !s.hasGuardingHook()

	return s.keepHook(vhost.place(), fmt.Sprintf("the vhosts %s and %s differ in %s, but a peer has one set of hooks (each call names its vhost)",
		s.sites[0].arg(0), vhost.arg(0), event))
}

// admitOnlyPeers closes the origin by its own rules. Loopback is not enough, because its SRT port may be open
// at all addresses. By HTTP, SRS judges X-Forwarded-For, so the peer must not send that.
func (s *srsPlanner) admitOnlyPeers() {
	s.settings.add("hide-clients", "true")
	for _, path := range securityPaths() {
		s.unset(path)
	}

	var block strings.Builder
	block.WriteString("security { enabled on;")
	for _, peer := range networkTexts(s.peers) {
		fmt.Fprintf(&block, " allow publish %s; allow play %s;", peer, peer)
	}
	block.WriteString(" }")

	for _, vhost := range s.root.all("vhost") {
		if old := vhost.get("security"); old != nil {
			old.file.replace(old.start, old.end, block.String())
		} else {
			vhost.add(block.String())
		}
	}
}
