package checkup

import (
	"slices"

	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/proxy/admin/doctor"
)

// Exposure is what decides whether other hosts can use a peer without a secret.
type Exposure struct {
	Settings     *config.Config
	PlainCluster bool // the peer has no cluster key, and trusts other hosts by their addresses
}

// Warnings describes what an unauthenticated host can do to this peer.
func (e Exposure) Warnings() (warnings []doctor.Finding) {
	isPlain := func(r lb.Registration) bool { return !lb.IsEncrypted(r.Origin) }
	if e.Settings.IsEdgeWithToken() && slices.ContainsFunc(e.Settings.StaticOrigins, isPlain) {
		warnings = append(warnings, securityWarning(
			"an upstream has no TLS: -upstream-token and the clients' keys travel in clear",
			"write -upstream tls://HOST, or tls: true in its entry of origins"))
	}

	if e.missesShows() {
		warnings = append(warnings, securityWarning(
			"this edge has on_play and no -upstream-token, so it does not hear of the next show: connected viewers get that unchecked",
			"run srsx edge add at upstream, and start this edge as it says"))
	}

	if !e.PlainCluster {
		return warnings
	}

	risk := "the cluster state travels in clear, and a host that forges or takes over a peer's address may change it"
	if e.Settings.TLSCert != "" {
		risk = "certificates do not protect -gossip, so a host that forges or takes over a peer's address may remove peers"
	}

	return append(warnings, securityWarning("-encrypt is not set: "+risk, "make a key with srsx keygen, and restart all peers with it in -encrypt"))
}

// missesShows reports whether an edge guards streams, but has neither a token nor a rule to ask upstream with.
func (e Exposure) missesShows() bool {
	c := e.Settings
	isUnknownUpstream := c.Role.IsEdge() && !c.IsEdgeWithToken() && !c.Clustered()

	return isUnknownUpstream && len(c.Hooks.OnPlay) > 0 && len(c.ClientAccess.Play) == 0
}

func securityWarning(what, do string) doctor.Finding {
	return doctor.Warning("security", what, do).WithCode(doctor.Setup)
}
