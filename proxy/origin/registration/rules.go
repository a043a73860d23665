package registration

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"srsx/lb"
	"srsx/proxy/inet"
	"srsx/proxy/inet/hostnet"
	"srsx/proxy/transport/uplink"
)

// Rules restrict and complete the registrations of origins.
type Rules struct {
	Allow     inet.Networks                     // allowed origin addresses
	Senders   inet.Networks                     // hosts that the operator allows to register without a token
	HadOrigin func(netip.Addr) bool             // a host had an origin before a restart that lost the state; optional
	Own       []netip.AddrPort                  // this peer's TCP listeners
	OwnUDP    []netip.AddrPort                  // and its UDP ports
	OwnNames  []string                          // this peer's names and addresses, besides localhost
	Overrides map[string]Override               // by server id or device id
	Peers     interface{ Addrs() []netip.Addr } // the fleet; optional
}

// Override holds configured values that replace or extend an origin's heartbeat.
type Override struct {
	Address    string // replaces ip, for origins that register an internal address
	Weight     *uint32
	MaxStreams uint32
	Labels     []string
	Ports      Ports
}

// Registration validates and converts a heartbeat. Errors name the field.
func (o Rules) Registration(b Heartbeat) (lb.Registration, error) {
	for _, field := range []struct{ name, value string }{
		{"ip", b.IP}, {"server", b.Server}, {"service", b.Service}, {"pid", string(b.PID)},
	} {
		if field.value == "" {
			return lb.Registration{}, badField(field.name, "is missing")
		}
	}
	if len(b.RTMP) == 0 {
		return lb.Registration{}, badField("rtmp", "is missing: an origin without RTMP is not served (SRS sends it with heartbeat { ports on; })")
	}
	return o.complete(b, cmp.Or(o.overrideOf(b).Address, b.IP))
}

// Static converts a configured origin. It needs no IP if every endpoint has a host.
func (o Rules) Static(b Heartbeat) (lb.Registration, error) {
	if len(b.RTMP) == 0 {
		return lb.Registration{}, badField("rtmp", "is missing: an origin without RTMP is not served")
	}
	r, err := o.complete(b, b.IP)
	if err != nil {
		return lb.Registration{}, err
	}
	if r.Origin.IP == "" {
		r.Origin.IP, _, _ = net.SplitHostPort(r.Origin.Endpoints.RTMP[0])
	}
	r.Origin.Static = true
	r.Replace = true
	return r, nil
}

func (o Rules) overrideOf(b Heartbeat) Override {
	if over, ok := o.Overrides[b.Server]; ok {
		return over
	}
	return o.Overrides[b.DeviceID]
}

// complete builds the registration of an origin at host.
func (o Rules) complete(b Heartbeat, host string) (lb.Registration, error) {
	for _, field := range []struct{ name, value string }{
		{"ip", b.IP}, {"server", b.Server}, {"service", b.Service}, {"pid", string(b.PID)}, {"device_id", b.DeviceID},
	} {
		hasControl := strings.ContainsFunc(field.value, func(r rune) bool { return r < ' ' || r == 0x7f })
		if len(field.value) > maxField || hasControl {
			return lb.Registration{}, badField(field.name, "is too long or holds control characters")
		}
	}
	over := o.overrideOf(b)
	origin := lb.Origin{
		ID:          lb.OriginID(b.Server),
		Incarnation: lb.Incarnation{Server: b.Server, Service: b.Service, PID: string(b.PID)},
		DeviceID:    b.DeviceID, IP: host, Weight: lb.DefaultWeight,
		MaxStreams: over.MaxStreams, Labels: slices.Sorted(slices.Values(over.Labels)),
	}
	if over.Weight != nil {
		origin.Weight = *over.Weight
	}
	for _, p := range lb.AnyTrait.Protocols() {
		endpoints, err := b.completeEndpoints(p, host)
		if err != nil {
			return lb.Registration{}, badField(p.String(), err.Error())
		}
		origin.Endpoints = origin.Endpoints.With(p, endpoints)
	}
	return lb.Registration{Origin: origin, Load: b.Summaries.load}, nil
}

func (b Heartbeat) completeEndpoints(p lb.Protocol, host string) (endpoints []string, _ error) {
	sent := b.endpoints().Of(p)
	if len(sent) > maxEndpoints {
		return nil, fmt.Errorf("has more than %d endpoints", maxEndpoints)
	}

	var scheme string
	if p.Has(lb.OverUDP) {
		scheme = "udp"
	}

	for _, text := range sent {
		endpoint, err := parseEndpoint(text, b.IP, host, scheme)
		if err != nil {
			return nil, err
		}

		endpoints = append(endpoints, endpoint)
	}

	return endpoints, nil
}

const setAddress = "set its address under origins in the configuration file"

// admit checks an origin's addresses. Every peer will connect to them, so they could be used for
// server-side request forgery. own is the origin's configured address, or "".
func (o Rules) admit(origin lb.Origin, caller Caller, own string) error {
	if err := o.admitHost("ip", origin.IP, caller, own); err != nil {
		return err
	}
	for _, e := range endpointsOf(origin) {
		if e.host == origin.IP {
			continue
		}
		if err := o.admitHost(e.field, e.host, caller, own); err != nil {
			return err
		}
	}

	if err := o.CheckNotSelf(origin); err != nil {
		return WithRemedy(err, "give the origin other ports than this peer has")
	}

	if !caller.Local && listensOnlyOnLoopback(origin, own) {
		return WithRemedy(refuse(http.StatusForbidden, "it listens only on loopback, and runs on another host than this peer"),
			"let it listen for the peers, behind the firewall of docs/guides/origins.md")
	}

	return nil
}

// listensOnlyOnLoopback reports whether an origin has the ports of the shipped srs.conf, which lead to another server at
// any other host. own is its configured address, or "".
func listensOnlyOnLoopback(origin lb.Origin, own string) bool {
	return !slices.ContainsFunc(endpointsOf(origin), func(e hostPort) bool {
		addr, _ := netip.ParseAddr(e.host)
		return !addr.IsLoopback() || e.host == own
	})
}

func (o Rules) admitHost(field, host string, caller Caller, own string) error {
	if own != "" && host == own {
		return nil
	}
	addr, err := netip.ParseAddr(host)
	if err != nil {
		return WithRemedy(badField(field, "is not an IP address; a name needs an entry in the configuration"), setAddress)
	}
	zone := addr.Zone()
	addr = addr.Unmap()
	isBroadcast := addr == netip.AddrFrom4([4]byte{255, 255, 255, 255})
	switch {
	case addr.IsUnspecified(), addr.IsMulticast(), addr.IsLinkLocalUnicast(), zone != "", isBroadcast:
		return WithRemedy(refuse(http.StatusForbidden, "field "+field+" is not a valid origin address"), setAddress)
	case addr == caller.Addr, o.Allow.Contains(addr), caller.Local && hostnet.Has(addr):
		return nil
	default:
		return WithRemedy(refuse(http.StatusForbidden, "field "+field+" is neither the caller's address nor in -origin-allow"),
			"add "+addr.String()+" to -origin-allow")
	}
}

// CheckNotSelf returns an error if an endpoint is one of this peer's listeners.
func (o Rules) CheckNotSelf(origin lb.Origin) error {
	for _, e := range endpointsOf(origin) {
		listeners := o.Own
		if lb.OverUDP.Includes(e.field) {
			listeners = o.OwnUDP
		}
		if o.isOwn(listeners, e.host, e.port) {
			return refuse(http.StatusForbidden, "field "+e.field+" names this peer's own listener: it would relay to itself")
		}
	}
	return nil
}

type hostPort struct{ field, host, port string }

// endpointsOf splits an origin's completed endpoints.
func endpointsOf(origin lb.Origin) (all []hostPort) {
	for i, list := range origin.Endpoints.Lists() {
		for _, endpoint := range list {
			if _, rest, ok := strings.Cut(endpoint, "://"); ok {
				endpoint = rest
			}
			host, port, _ := net.SplitHostPort(uplink.Address(endpoint))
			all = append(all, hostPort{lb.Protocol(i).String(), host, port})
		}
	}
	return all
}

// isOwn reports whether host and port lead to one of this peer's listeners.
func (o Rules) isOwn(listeners []netip.AddrPort, host, port string) bool {
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return false
	}
	addr, err := netip.ParseAddr(host)
	isIP := err == nil
	addr = addr.Unmap().WithZone("")
	for _, own := range listeners {
		if uint64(own.Port()) != n {
			continue
		}
		isBound := isIP && own.Addr().Unmap() == addr
		isUnderWildcard := isIP && own.Addr().IsUnspecified() && hostnet.Has(addr)
		if o.isOwnName(host) || isBound || isUnderWildcard {
			return true
		}
	}
	return false
}

// isOwnName reports whether host names this peer. It does not use DNS, whose answer could change.
func (o Rules) isOwnName(host string) bool {
	host = strings.ToLower(strings.TrimSuffix(host, "."))
	return host == "localhost" || strings.HasSuffix(host, ".localhost") || slices.ContainsFunc(o.OwnNames, func(name string) bool {
		return strings.EqualFold(strings.TrimSuffix(name, "."), host)
	})
}
