package agent

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"

	"srsx/proxy/admin/doctor"
	"srsx/proxy/inet"
	"srsx/proxy/transport/datagram"
)

// runDoctor runs the checks of "srsx doctor".
func (a *agent) runDoctor(ctx context.Context) []doctor.Finding {
	var findings []doctor.Finding
	for flag, ln := range a.tcp {
		findings = append(findings, doctor.Listener(ctx, flag, ln.Addr().String()))
	}
	for flag, socket := range a.udp {
		findings = append(findings, doctor.Bound(flag, socket.Addr().String()))
	}
	slices.SortFunc(findings, func(a, b doctor.Finding) int { return cmp.Compare(a.Check, b.Check) })
	findings = append(findings, doctor.Host(a.current().HostNeeds())...)
	findings = append(findings, a.configs.Findings(ctx)...)
	if redis, ok := a.group.(*redisGroup); ok {
		findings = append(findings, redis.findings()...)
	}
	if a.raft != nil {
		findings = append(findings, a.raft.migrationFindings()...)
	}

	peers := a.doctorPeers()
	for _, p := range peers {
		if p.Self && p.Cluster != "" {
			host, _, _ := net.SplitHostPort(a.config.Cluster) // the advertised host may not be local
			_, port, _ := net.SplitHostPort(p.Cluster)
			findings = append(findings, doctor.Listener(ctx, "cluster", net.JoinHostPort(host, port)))
		}
	}
	return append(findings, doctor.Peers(ctx, peers)...)
}

func (a *agent) doctorPeers() []doctor.Peer {
	var peers []doctor.Peer
	for _, m := range a.members() {
		peer := doctor.Peer{
			Name:    m.Name,
			System:  m.System,
			State:   m.State,
			Version: m.Version,
			Leader:  m.Leader,
			Self:    m.Name == a.node,

			Unexplained: m.Insecure && m.Serves == "",
		}
		if a.raft != nil {
			peer.Cluster = m.Addr
			peer.Gossip = m.Gossip
			peer.Voter = m.Role == "leader" || m.Role == "voter"
		}
		peers = append(peers, peer)
	}
	return peers
}

// warnSmallBuffers logs a warning if the kernel granted a UDP socket less than it asked for.
func (a *agent) warnSmallBuffers(ctx context.Context) {
	for _, socket := range a.udp {
		in, out := socket.Buffers()
		do := "sysctl -w"
		if in < datagram.SocketBuffer {
			do += fmt.Sprintf(" net.core.rmem_max=%d", datagram.SocketBuffer)
		}
		if out < datagram.SocketBuffer {
			do += fmt.Sprintf(" net.core.wmem_max=%d", datagram.SocketBuffer)
		}
		if min(in, out) < datagram.SocketBuffer {
			a.log.WarnContext(ctx, "socket buffers are small: bursts of SRT and WebRTC are lost", "in", in, "out", out, "do", do)
			return
		}
	}
}

// securityWarnings describes what an unauthenticated host can do to this peer.
func (a *agent) securityWarnings() (warnings []doctor.Finding) {
	anyHostRegisters := a.openRegistration.Load() && !a.config.Access().LocalRegistration
	if ln := a.tcp["system-api"]; ln != nil && anyHostRegisters && !inet.AddrPortOf(ln.Addr()).Addr().IsLoopback() {
		warnings = append(warnings, doctor.Warning("security",
			"the system API listens beyond this host and -register-token is not set: "+
				"any host that reaches it may register an origin in -origin-allow and get streams",
			"set -register-token, and append /TOKEN to heartbeat.url in each srs.conf"))
	}
	if !a.lacksClusterKey() {
		return warnings
	}

	risk := "any host that reaches -gossip and -cluster may join, read and change the cluster state, and remove peers"
	if a.config.TLSCert != "" {
		risk = "certificates do not protect -gossip, and any host that reaches it may list and remove peers"
	}
	return append(warnings, doctor.Warning("security", "-encrypt is not set: "+risk, "make a key with srsx keygen, and restart all peers with it in -encrypt"))
}

// lacksClusterKey reports whether other hosts can use the cluster ports without a key.
func (a *agent) lacksClusterKey() bool {
	isReachable := !isLoopback(a.config.Gossip) || !isLoopback(a.config.Cluster)
	return a.raft != nil && !a.raft.Encrypted() && isReachable
}

func isLoopback(listener string) bool {
	host, _, _ := net.SplitHostPort(listener)
	addr, err := netip.ParseAddr(host)
	if err != nil {
		return host == "localhost"
	}
	return addr.IsLoopback()
}

// systemURL returns the URL at which origins reach the system API.
func (a *agent) systemURL() string {
	u := url.URL{Scheme: "http", Host: a.systemAddress()}
	if slices.Contains(a.config.TLSOnly, "system-api") {
		u.Scheme = "https"
	}
	if ln := a.tcp["system-api"]; ln != nil && isLoopback(a.config.SystemAPI) { // -advertise does not lead there
		u.Host = ln.Addr().String()
	}
	return u.String()
}
