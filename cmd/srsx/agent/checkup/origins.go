package checkup

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/inet/hostnet"
)

// originFindings says what origins can no longer do behind a peer. A peer cannot read their settings, so it cannot
// tell whether that matters. The level is therefore unknown, which srsx status does not show.
func (c *Checker) originFindings() (findings []doctor.Finding) {
	settings := c.Configs.Current()
	origins := c.Backend.Balancer.Origins()

	note := func(what, do string) {
		findings = append(findings, doctor.Finding{Check: "behind a peer", Level: doctor.Unknown, What: what, Do: do})
	}

	hasOwnOrigins := !settings.Role.IsEdge() && slices.ContainsFunc(origins, func(o lb.OriginStatus) bool { return o.ID != "dev" })
	if lost, remedies := lostAbilities(settings); hasOwnOrigins && len(lost) > 0 {
		note(strings.Join(lost, "; "), "srsx adopt FILE reads an origin's file, and writes these settings: "+strings.Join(remedies, "; "))
	}

	mayRename := slices.ContainsFunc(origins, func(o lb.OriginStatus) bool { return c.Kinds.Of(o.Origin).MayRename })
	hasPools := slices.ContainsFunc(settings.Rules, func(r config.Rule) bool { return r.Pool != "" })
	if mayRename && len(origins) > 1 && !hasPools {
		note("if on_publish at nginx renames a stream by a redirect, viewers of the new name may get an origin that lacks it",
			`keep both names at one origin by a rule with a pool; see "Keep streams at one origin" in docs/guides/adopt.md`)
	}

	return slices.Concat(findings, c.rtspFindings(settings, origins), awaitedOrigins(settings, origins))
}

// lostAbilities returns what the settings of the peer do not make up for.
func lostAbilities(settings *config.Config) (lost, remedies []string) {
	if !settings.JudgesAddresses() {
		lost = append(lost, "address rules and hooks at an origin see the peer's address in place of the client's, so they no longer protect")
		remedies = append(remedies, "the sections access and hooks, or access: {} if you need no rules")
	}

	if len(settings.HTTP) > 0 && !settings.OriginPages && settings.Static == "" {
		lost = append(lost, "an origin's own pages and files are not served")
		remedies = append(remedies, "origin-pages")
	}

	return lost, remedies
}

// awaitedOrigins names the entries that have an address, but have not become an origin.
func awaitedOrigins(settings *config.Config, origins []lb.OriginStatus) (findings []doctor.Finding) {
	for _, entry := range settings.Origins {
		isRegistered := slices.ContainsFunc(origins, func(o lb.OriginStatus) bool { return string(o.ID) == entry.ID || o.DeviceID == entry.ID })
		if isRegistered || !entry.LacksPorts() {
			continue
		}

		finding := doctor.Finding{Check: "entry " + entry.ID, Level: doctor.Unknown, What: config.NoPorts, Do: config.AddPorts}
		if len(origins) == 0 {
			finding.Level = doctor.Warn
		}

		findings = append(findings, finding)
	}

	return findings
}

// hostOnlyOrigins names the origins whose address leads to another server at each host, if proxies run on several.
// The peers cannot correct an address that an operator has written, or the only one on which an origin listens.
func hostOnlyOrigins(members []client.Member, origins []lb.OriginStatus) (findings []doctor.Finding) {
	hosts := make(map[netip.Addr]bool) // this one is the zero address
	for _, m := range members {
		addr, _ := hostnet.Bound(cmp.Or(m.Gossip, m.System))
		if !hostnet.IsRemote(addr) {
			addr = netip.Addr{}
		}

		if role := proxy.PeerRole(m.Serves); role == proxy.RoleProxy || role == proxy.RoleBoth {
			hosts[addr] = true
		}
	}

	for _, o := range origins {
		if len(hosts) < 2 || len(o.Endpoints.RTMP) == 0 {
			continue
		}

		endpoint := o.Endpoints.RTMP[0]
		if addr, _ := hostnet.Bound(endpoint); hostnet.IsHostOnly(addr) {
			findings = append(findings, doctor.Warning("address of "+o.Name(),
				endpoint+" leads to another server at each host, so viewers may not find their stream",
				"let the origin listen for all peers, behind the firewall of docs/guides/origins.md, and correct its entry under origins if it has one"))
		}
	}

	return findings
}
