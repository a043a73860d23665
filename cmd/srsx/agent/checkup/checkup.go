// Package checkup finds what is wrong with a running peer, for srsx doctor.
package checkup

import (
	"context"
	"net"

	"srsx/cmd/srsx/agent/listeners"
	"srsx/cmd/srsx/backend"
	"srsx/cmd/srsx/config"
	"srsx/cmd/srsx/otlp"
	"srsx/cmd/srsx/reconfig"
	"srsx/lb"
	"srsx/lb/shared"
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/edgelink"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/hook"
	"srsx/proxy/origin/detect"
	"srsx/proxy/origin/static"
	"srsx/proxy/transport/certs"
)

// Checker examines the parts of one peer. It is safe for concurrent use.
type Checker struct {
	Node      string
	Settings  *config.Config // as at the start
	Configs   *reconfig.Manager
	Listeners *listeners.Set
	Store     *shared.Store
	Guard     *access.Guard
	Hooks     *hook.Hooks
	Static    *static.Keeper
	Hub       *edgelink.Hub
	Incidents *Incidents
	Security  func() []doctor.Finding // see [Exposure]
	Edges     func(context.Context) []lb.EdgeLoad
	Kinds     *detect.Detector
	Backend   *backend.Backend

	Traces *otlp.Traces     // nil without a collector
	Certs  *certs.Store     // nil without TLS
	ACME   *certs.ACME      // nil without -acme
	Link   *edgelink.Client // nil without -upstream-token
}

// Diagnose runs the checks of "srsx doctor".
func (c *Checker) Diagnose(ctx context.Context) []doctor.Finding {
	findings := c.Listeners.Findings(ctx)
	findings = append(findings, doctor.Host(c.Configs.Current().HostNeeds())...)
	findings = append(findings, c.Configs.Findings(ctx)...)
	findings = append(findings, edgeFindings(c.Edges(ctx), c.Configs.Current())...)
	findings = append(findings, c.namesakeFindings(ctx)...)
	findings = append(findings, c.originFindings()...)
	findings = append(findings, c.openOriginFindings(ctx)...)
	if c.Backend.Fleet != nil {
		findings = append(findings, c.Backend.Fleet.Findings()...)
	}

	members := c.Backend.Members()
	findings = append(findings, hostOnlyOrigins(members, c.Backend.Balancer.Origins())...)
	findings = append(findings, c.redisHostFindings()...)

	tooOld := c.tooOld(ctx)
	findings = append(findings, releaseFindings(tooOld)...)

	peers := c.doctorPeers(members, tooOld)
	for _, p := range peers {
		if p.Self && p.Cluster != "" {
			host, _, _ := net.SplitHostPort(c.Settings.Cluster) // the advertised host may not be local
			_, port, _ := net.SplitHostPort(p.Cluster)
			findings = append(findings, doctor.Listener(ctx, "cluster", net.JoinHostPort(host, port)))
		}
	}

	return append(findings, doctor.Peers(ctx, peers)...)
}

func (c *Checker) doctorPeers(members []client.Member, tooOld map[string]error) []doctor.Peer {
	var peers []doctor.Peer
	for _, m := range members {
		peer := doctor.Peer{
			Name:    m.Name,
			System:  m.System,
			State:   m.State,
			Version: m.Version,
			Leader:  m.Leader,
			Self:    m.Name == c.Node,

			ServesAlone: m.Name == c.Node && c.Settings.ServeAlone,
		}

		if c.Settings.Clustered() {
			peer.Cluster = m.Addr
			peer.Gossip = m.Gossip
			peer.Voter = m.Role == "leader" || m.Role == "voter"
		}

		if tooOld[m.Name] != nil { // gossip refuses it, which would look like a closed port
			peer.Cluster = ""
		}

		peers = append(peers, peer)
	}

	return peers
}
