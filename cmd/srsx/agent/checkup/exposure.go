package checkup

import (
	"net"
	"slices"

	"srsx/cmd/srsx/agent/listeners"
	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/inet"
)

// Exposure is what decides whether other hosts can use a peer without a secret.
type Exposure struct {
	Settings         *config.Config
	SystemAPI        net.Listener // nil if off
	OpenRegistration bool         // origins register without a token
	PlainCluster     bool         // the peer is in a Raft cluster without a key
}

// Warnings describes what an unauthenticated host can do to this peer.
func (e Exposure) Warnings() (warnings []doctor.Finding) {
	anyHostRegisters := e.OpenRegistration && !e.Settings.Access().LocalRegistration
	if ln := e.SystemAPI; ln != nil && anyHostRegisters && !inet.AddrPortOf(ln.Addr()).Addr().IsLoopback() {
		warnings = append(warnings, securityWarning(
			"the system API listens beyond this host and -register-token is not set: "+
				"any host that reaches it may register an origin in -origin-allow and get streams",
			"set -register-token, and append /TOKEN to heartbeat.url in each srs.conf"))
	}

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

	if !e.lacksClusterKey() {
		return warnings
	}

	risk := "any host that reaches -gossip and -cluster may join, read and change the cluster state, and remove peers"
	if e.Settings.TLSCert != "" {
		risk = "certificates do not protect -gossip, and any host that reaches it may list and remove peers"
	}

	return append(warnings, securityWarning("-encrypt is not set: "+risk, "make a key with srsx keygen, and restart all peers with it in -encrypt"))
}

// missesShows reports whether an edge guards streams, but has neither a token nor a rule to ask upstream with.
func (e Exposure) missesShows() bool {
	c := e.Settings
	isUnknownUpstream := c.Role.IsEdge() && !c.IsEdgeWithToken() && !c.Clustered()

	return isUnknownUpstream && len(c.Hooks.OnPlay) > 0 && len(c.ClientAccess.Play) == 0
}

// lacksClusterKey reports whether other hosts can use the cluster ports without a key.
func (e Exposure) lacksClusterKey() bool {
	isReachable := !listeners.IsLoopback(e.Settings.Gossip) || !listeners.IsLoopback(e.Settings.Cluster)
	return e.PlainCluster && isReachable
}

func securityWarning(what, do string) doctor.Finding {
	return doctor.Warning("security", what, do).WithCode(doctor.Setup)
}
