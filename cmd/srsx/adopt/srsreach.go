package adopt

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/inet"
	"srsx/proxy/inet/hostnet"
)

// The same rules are only as strict if the peer sees the same clients, addresses and vhosts as SRS did.

// keepFamilies closes IPv6 where SRS had none. To SRS, a port alone means IPv4.
func (s *srsPlanner) keepFamilies() error {
	var flags []string
	for _, flag := range lb.HasURL.Names() {
		all := s.taken[flag]
		lacksIPv6 := func(a address) bool {
			return a.host == "" && !slices.Contains(all, address{port: a.port, isIPv6: true})
		}

		at := slices.IndexFunc(all, lacksIPv6)
		if at < 0 {
			continue
		}
		if slices.ContainsFunc(all, func(a address) bool { return a.isIPv6 }) {
			return fmt.Errorf("%s: the peer's listener %s has IPv6 at all its ports or at none; write an IPv4 address before port %s, or add [::]:%[3]s",
				s.path, flag, all[at])
		}

		flags = append(flags, flag)
	}

	s.settings.add("ipv4-only", flags...)

	return nil
}

// carryTrust lets a web server on this host name its clients. SRS believes X-Forwarded-For from any host, but
// its rules for HTTP-FLV and RTMP judge the connection. So a host that they refuse may name no client.
func (s *srsPlanner) carryTrust() error {
	refusesThisHost := slices.ContainsFunc(s.sites, func(vhost *directive) bool {
		return s.mountOf(vhost) != "" && !admits(s.playRules(vhost), hostnet.Loopback())
	})
	hasHTTP := len(s.listeners["http"])+len(s.listeners["api"]) > 0

	whom := "only from 127.0.0.1, and from there also X-Real-IP and Forwarded"
	if refusesThisHost || !hasHTTP {
		whom = "from no host"
		s.settings.add("trusted", "none")
	} else {
		s.settings.add("trusted", "127.0.0.1")
		s.settings.add("trusted-at", lb.SpeaksHTTP.Names()...)
	}

	if hasHTTP && len(s.publish)+len(s.play)+len(s.hooks) > 0 {
		s.danger("SRS believed X-Forwarded-For from any host, except in its rules for HTTP-FLV. The peer believes it "+whom+
			". Behind a web server or CDN that it does not believe, all clients are admitted or refused by that server's address.",
			"If you have one in front, let it set that header, and list it under trusted in the peer's file.")
	}

	return nil
}

// mountOf returns the address of a vhost's HTTP-FLV, or "". One that starts with a slash answers any Host.
func (s *srsPlanner) mountOf(vhost *directive) string {
	if len(s.listeners["http"]) == 0 || !s.isOnIn(vhost, "http_remux") {
		return ""
	}

	mount := cmp.Or(cmp.Or(s.values(vhost, "http_remux.mount")...), s.defaultOf("vhost.http_remux.mount"))

	return strings.TrimPrefix(strings.ReplaceAll(mount, "[vhost]", vhost.arg(0)), defaultVHost)
}

// checkMounts fails if a viewer can get the HTTP-FLV of one vhost by the rules of another.
func (s *srsPlanner) checkMounts() error {
	mustWarn := s.hasPlayHook
	for _, owner := range s.sites {
		remedy := s.remedyForMount(owner)
		for _, named := range s.sites {
			if remedy == "" || named == owner {
				continue
			}

			what := fmt.Sprintf("SRS also serves the HTTP-FLV of %s to a viewer that names %s", owner.arg(0), named.arg(0))
			if admitsMore(s.playRules(named), s.playRules(owner)) {
				return fmt.Errorf("%s: %s, and the peer could apply the wrong rules. %s, or give both the same rules for play", owner.place(), what, remedy)
			}
			if mustWarn {
				s.danger(what+". Then on_play may get the wrong vhost.", remedy+", if the hook judges the vhost.")
				mustWarn = false // one example is enough
			}
		}
	}

	return nil
}

// remedyForMount returns "" if the peer applies a vhost's rules to all viewers of its HTTP-FLV. For the default
// vhost, it does so for each stream that it knows.
func (s *srsPlanner) remedyForMount(vhost *directive) string {
	mount := s.mountOf(vhost)

	switch {
	case mount == "" || strings.HasPrefix(mount, vhost.arg(0)+"/"):
		return ""
	case vhost.arg(0) != defaultVHost:
		return "Start its mount with [vhost]"
	case s.makesStreams() && len(s.listeners["api"]) == 0:
		return "Turn on http_api, by which the peer finds the streams that SRS makes"
	default:
		return ""
	}
}

// casters returns the blocks stream_caster that are on. The variables of SRS 8 change each, or stand for one.
func (s *srsPlanner) casters() []*directive {
	all := s.root.all("stream_caster")
	if len(all) == 0 {
		all = []*directive{{name: "stream_caster"}}
	}

	return slices.DeleteFunc(all, func(caster *directive) bool { return !caster.isOn() && cmp.Or(s.values(caster, "enabled")...) != "on" })
}

func (s *srsPlanner) makesStreams() bool {
	var sources []*directive
	for _, vhost := range s.sites {
		sources = slices.Concat(sources, vhost.all("ingest"), vhost.all("transcode"), vhost.all("exec"))
	}

	return len(s.casters()) > 0 || slices.ContainsFunc(sources, (*directive).isOn)
}

func (s *srsPlanner) playRules(vhost *directive) []rule {
	rules, _ := translateSecurity(s.securityOf(vhost), "play") // moveGuards has reported the error

	return rules
}

// admits applies the result of translateSecurity.
func admits(rules []rule, client netip.Addr) bool {
	at := slices.IndexFunc(rules, func(r rule) bool { return len(r.from) == 0 || r.from.Contains(client) })

	return !rules[at].deny
}

// admitsMore reports whether a admits a client that b refuses. Verdicts change only at the borders of networks.
func admitsMore(a, b []rule) bool {
	borders := []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()}
	for _, r := range slices.Concat(a, b) {
		borders = append(borders, bordersOf(r.from)...)
	}

	return slices.ContainsFunc(borders, func(client netip.Addr) bool { return admits(a, client) && !admits(b, client) })
}

// bordersOf returns the first address of each network, and the first one after it.
func bordersOf(networks inet.Networks) (borders []netip.Addr) {
	for _, network := range networks {
		bytes := network.Addr().AsSlice()
		for bit := network.Bits(); bit < 8*len(bytes); bit++ {
			bytes[bit/8] |= 0x80 >> (bit % 8)
		}

		last, _ := netip.AddrFromSlice(bytes)
		borders = append(borders, network.Addr(), last.Next())
	}

	return borders
}
