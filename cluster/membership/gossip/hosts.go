package gossip

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// A member can read and change all rules and keys. Without a cluster key, only its address tells a peer from a
// stranger. This file decides which hosts may then use the gossip port and the cluster port.

// hostList has the hosts that may take part without a key, besides the members' own addresses.
type hostList struct {
	lookingUp sync.Mutex // one round of lookups at a time
	lookedUp  time.Time  // guarded by lookingUp

	mu      sync.Mutex
	local   map[netip.Addr]bool      // guarded by mu, as all below; found to be this host
	seeds   []netip.AddrPort         // from the last lookup
	invited map[string]time.Time     // the seeds of Join, with the time of the call
	sources map[string]netip.Addr    // by member id; see Gossip.AdmitsPeer
	refused map[netip.Addr]time.Time // at most maxRefusals
}

func newHostList() *hostList {
	return &hostList{
		local:   make(map[netip.Addr]bool),
		invited: make(map[string]time.Time),
		sources: make(map[string]netip.Addr),
		refused: make(map[netip.Addr]time.Time),
	}
}

// AdmitsPeer reports whether a connection without a key may come from host, and notes a refusal. It may wait for DNS.
//
// member is the id of a caller that knows this cluster's id, or "". A member that has moved, or that calls from
// another address than it advertises, thereby makes its host known.
func (g *Gossip) AdmitsPeer(ctx context.Context, host netip.Addr, member string) bool {
	if m, found := g.Member(member); found && m.State != Left {
		g.hosts.mu.Lock()
		defer g.hosts.mu.Unlock()
		g.hosts.sources[member] = host

		return true
	}

	if g.isKnownHost(host) || g.isThisHost(host) {
		return true
	}

	g.lookUpSeeds(ctx)
	if g.isSeed(host) {
		return true
	}

	g.noteRefusal(ctx, host)

	return false
}

// isKnownHost reports whether a member runs at host, or host has proved to be this one. It does no I/O.
func (g *Gossip) isKnownHost(host netip.Addr) bool {
	if host.IsLoopback() || g.roster.hasMemberAt(host) {
		return true
	}

	g.hosts.mu.Lock()
	defer g.hosts.mu.Unlock()
	for id, source := range g.hosts.sources {
		if source != host {
			continue
		}

		if m, found := g.Member(id); found && m.State != Left {
			return true
		}

		delete(g.hosts.sources, id)
	}

	return g.hosts.local[host]
}

func (r *roster) hasMemberAt(host netip.Addr) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, k := range r.known {
		isMember := k.State != Left && !k.foreign
		if isMember && k.Gossip.Addr() == host {
			return true
		}
	}

	return false
}

// isThisHost asks the kernel only until it has said yes.
func (g *Gossip) isThisHost(host netip.Addr) bool {
	g.hosts.mu.Lock()
	isLocal := g.hosts.local[host]
	g.hosts.mu.Unlock()

	if isLocal || host.IsLoopback() {
		return true
	}

	if g.cfg.IsThisHost == nil || !g.cfg.IsThisHost(host) {
		return false
	}

	g.hosts.mu.Lock()
	defer g.hosts.mu.Unlock()
	g.hosts.local[host] = true

	return true
}

// isSeed reports whether the last lookup has found host.
func (g *Gossip) isSeed(host netip.Addr) bool {
	g.hosts.mu.Lock()
	defer g.hosts.mu.Unlock()

	return slices.ContainsFunc(g.hosts.seeds, func(seed netip.AddrPort) bool { return seed.Addr() == host })
}

// lookUpSeeds resolves all hosts that the operator has named. A flood of strangers causes one round in a joinPause.
func (g *Gossip) lookUpSeeds(ctx context.Context) {
	g.hosts.lookingUp.Lock()
	defer g.hosts.lookingUp.Unlock()

	if time.Since(g.hosts.lookedUp) < joinPause {
		return
	}

	found, _ := resolve(context.WithoutCancel(ctx), g.cfg.lookup, g.namedHosts(), 0) // a failed lookup adds no address
	g.hosts.lookedUp = time.Now()

	g.hosts.mu.Lock()
	defer g.hosts.mu.Unlock()
	g.hosts.seeds = found
}

// namedHosts returns seeds, each as host or host:port.
func (g *Gossip) namedHosts() []string {
	names := slices.Clone(g.cfg.Seeds)
	if g.cfg.Hosts != nil {
		names = append(names, g.cfg.Hosts()...)
	}

	g.hosts.mu.Lock()
	defer g.hosts.mu.Unlock()
	maps.DeleteFunc(g.hosts.invited, func(_ string, at time.Time) bool { return time.Since(at) > inviteTTL })

	return slices.AppendSeq(names, maps.Keys(g.hosts.invited))
}

// invite names the seeds of a join for a while, so that an operator can run that command at both ends.
func (l *hostList) invite(seeds []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, seed := range seeds {
		l.invited[seed] = time.Now()
	}
}

func (g *Gossip) noteRefusal(ctx context.Context, host netip.Addr) {
	if g.roster.refusalLog.Allow(host.String()) {
		g.log.WarnContext(ctx, "a host without the cluster key was refused", "event", "host-refused", "addr", host,
			"do", "if it is yours, name it in -retry-join; srsx status shows the line")
	}

	g.hosts.mu.Lock()
	defer g.hosts.mu.Unlock()
	maps.DeleteFunc(g.hosts.refused, func(_ netip.Addr, at time.Time) bool { return time.Since(at) > refusedHostTTL })

	_, isListed := g.hosts.refused[host]
	if isListed || len(g.hosts.refused) < maxRefusals {
		g.hosts.refused[host] = time.Now()
	}
}

// RefusedHosts returns, in order, the hosts that were refused in the last minutes, and still would be.
func (g *Gossip) RefusedHosts() (hosts []netip.Addr) {
	g.hosts.mu.Lock()
	refused := maps.Clone(g.hosts.refused)
	g.hosts.mu.Unlock()

	for host, at := range refused {
		isAdmitted := g.isKnownHost(host) || g.isSeed(host)
		if time.Since(at) <= refusedHostTTL && !isAdmitted {
			hosts = append(hosts, host)
		}
	}

	slices.SortFunc(hosts, netip.Addr.Compare)

	return hosts
}

// SpansHosts reports whether a member runs on another host, or a seed may lead to one. It does not use DNS.
func (g *Gossip) SpansHosts() bool {
	for _, m := range g.roster.others(anyRecord) {
		if m.State != Left && !g.isThisHost(m.Gossip.Addr()) {
			return true
		}
	}

	return slices.ContainsFunc(g.namedHosts(), func(seed string) bool {
		host, _, _ := splitSeed(seed, 0) // validated
		addr, err := netip.ParseAddr(host)
		if err != nil {
			return host != "localhost"
		}

		return !g.isThisHost(addr)
	})
}

// hostCheck is how a transport without a key tells peers from strangers.
type hostCheck interface {
	// isKnownHost and isSeed do no I/O.
	isKnownHost(host netip.Addr) bool
	isSeed(host netip.Addr) bool
	AdmitsPeer(ctx context.Context, host netip.Addr, member string) bool
}

// hostCheckFor returns nil if every message needs a key.
func (g *Gossip) hostCheckFor(e Encryption) hostCheck {
	hasKey := e.Keyring != nil && len(e.Keyring.GetKeys()) > 0
	if hasKey && !e.AcceptPlain {
		return nil
	}

	return g
}
