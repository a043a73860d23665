package registration

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy/inet"
	"srsx/proxy/inet/hostnet"
)

// An origin gets whole shows, and the tickets of their viewers. So this file decides which hosts may send a
// heartbeat without a token.

// standing is the ground on which a host may send heartbeats.
type standing int

const (
	stranger   standing = iota
	remembered          // an origin runs there, but no setting says so; this ends when the state forgets that origin
	named               // by a token or a setting, or as a host of the fleet
)

// standingOf judges the sender of a heartbeat. It looks up at most one name.
func (r *Registrar) standingOf(ctx context.Context, rules *Rules, beat Heartbeat, from Caller) standing {
	if from.HasToken || from.Local || rules.names(from.Addr) {
		return named
	}

	if isHost(ctx, rules.overrideOf(beat).Address, from.Addr) {
		return named
	}

	if r.hasOriginAt(from.Addr.String()) {
		return remembered
	}

	if rules.HadOrigin != nil && rules.HadOrigin(from.Addr) {
		return remembered
	}

	return stranger
}

// names reports whether a list of the operator has an address, or a member of the fleet runs there.
func (o Rules) names(addr netip.Addr) bool {
	isMember := o.Peers != nil && slices.Contains(o.Peers.Addrs(), addr)

	return isMember || o.Senders.Contains(addr) || hostnet.IsContainer(addr)
}

// isHost reports whether a host of the configuration, which may be empty, has an address.
func isHost(ctx context.Context, host string, addr netip.Addr) bool {
	if host == "" {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	found, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host) // a failure leaves none

	return slices.ContainsFunc(found, func(a netip.Addr) bool { return a.Unmap() == addr })
}

func (r *Registrar) hasOriginAt(ip string) bool {
	return slices.ContainsFunc(r.balancer.Origins(), func(o lb.OriginStatus) bool { return o.IP == ip })
}

// mayDescribeKnownOrigin is the part of isKnownBehindNAT that needs no ports. Finding those means a connection, and a
// stranger must not choose its address.
func (r *Registrar) mayDescribeKnownOrigin(rules *Rules, beat Heartbeat) bool {
	return r.hasOriginAt(cmp.Or(rules.overrideOf(beat).Address, beat.IP))
}

// isKnownBehindNAT reports whether a heartbeat repeats the addresses of a known origin, whose sender this process
// has not seen. Behind NAT, or with two networks, an origin calls from another address than its own.
// An impostor gains no stream by this.
func (r *Registrar) isKnownBehindNAT(claimed lb.Origin, from Caller) bool {
	sender := r.callerOf(claimed.ID)
	if sender.IsValid() && sender != from.Addr {
		return false
	}

	origin, ok := r.balancer.Origin(claimed.ID)

	return ok && sameAddresses(origin.Origin, claimed)
}

// refuseStranger returns the error for a host that is not listed, with the setting that would admit it.
func (r *Registrar) refuseStranger(rules *Rules, beat Heartbeat, from Caller) error {
	const setToken = "set register-token, and end heartbeat.url in srs.conf with /TOKEN"

	if !from.Addr.IsValid() || from.Addr.IsUnspecified() {
		return WithRemedy(refuse(http.StatusForbidden, "it has no token, and comes through a proxy that is not in -trusted"), setToken)
	}

	hosts := []netip.Addr{from.Addr}
	if own, err := netip.ParseAddr(beat.IP); err == nil && rules.Allow.Contains(own) {
		hosts = append(hosts, own) // the new list must still allow it
	}

	return WithRemedy(refuse(http.StatusForbidden, "it has no token, and its host is not named in -origin-allow"),
		"if that origin is yours, "+r.lineFor(rules, hosts)+"; or "+setToken)
}

// lineFor says how to add hosts to -origin-allow. A new list replaces the private networks, so it has the other origins too.
func (r *Registrar) lineFor(rules *Rules, hosts []netip.Addr) string {
	const maxListed = 16

	list := slices.Clone(rules.Senders)
	add := func(addr netip.Addr) {
		if !list.Contains(addr) {
			list = append(list, netip.PrefixFrom(addr, addr.BitLen()))
		}
	}

	for _, addr := range hosts {
		add(addr)
	}

	for _, o := range r.balancer.Origins() {
		if addr, err := netip.ParseAddr(o.IP); err == nil {
			add(addr)
		}
	}

	if len(list) > maxListed {
		return "list " + hosts[0].String() + " and the networks of all other origins under origin-allow, and run srsx reload"
	}

	return "add the line `origin-allow: " + yamlList(list) + "` to the peer's file, and run srsx reload"
}

func yamlList(list inet.Networks) string {
	texts := make([]string, len(list))
	for i, network := range list {
		texts[i] = network.String()
		if network.IsSingleIP() {
			texts[i] = network.Addr().String()
		}

		if network.Addr().Is6() {
			texts[i] = `"` + texts[i] + `"`
		}
	}

	return "[" + strings.Join(texts, ", ") + "]"
}

// noteStanding remembers the hosts for [Registrar.Unnamed].
func (r *Registrar) noteStanding(from Caller, s standing) {
	if s == named {
		r.unnamed.Remove(from.Addr)
		return
	}

	r.unnamed.Add(from.Addr, time.Now())
}

// Unnamed returns the hosts whose heartbeats pass only because their origins are known, and how to name them.
func (r *Registrar) Unnamed() (hosts []netip.Addr, remedy string) {
	rules := r.rules.Load()
	for _, addr := range r.unnamed.Keys() {
		last, _ := r.unnamed.Peek(addr)
		if time.Since(last) < refusalTTL && !rules.names(addr) {
			hosts = append(hosts, addr)
		}
	}

	if len(hosts) == 0 {
		return nil, ""
	}

	slices.SortFunc(hosts, netip.Addr.Compare)

	return hosts, r.lineFor(rules, hosts)
}
