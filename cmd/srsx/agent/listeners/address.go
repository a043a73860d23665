package listeners

import (
	"cmp"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"

	"srsx/cluster/membership/gossip"
	"srsx/lb"
	"srsx/proxy/inet"
	"srsx/proxy/inet/hostnet"
)

// AdvertisedHost returns the host at which others reach a listener, given as host:port.
func (set *Set) AdvertisedHost(listener string) string {
	if addr, ok := hostnet.Bound(listener); ok && set.config.Settings.Advertise == "" {
		return addr.String()
	}

	return set.config.Address
}

// Port returns the first port of a listener, or 0 if it is off.
func (set *Set) Port(flag string) uint16 {
	c := set.config.Settings
	if flag == "api" && c.API.First() != c.OwnAPI().First() {
		return c.SharedPorts()[0]
	}

	if ln := set.tcp[flag]; ln != nil {
		return inet.AddrPortOf(ln.Addr()).Port()
	}

	if s := set.udp[flag]; s != nil {
		return s.Addr().Port()
	}

	return 0
}

// HostPort joins a host and a port.
func HostPort(host string, port uint16) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// SystemAddress returns the address at which others reach the system API, if it is on.
func (set *Set) SystemAddress() string {
	if set.config.Settings.SystemAPI == "" {
		return ""
	}

	return HostPort(set.AdvertisedHost(set.config.Settings.SystemAPI), set.Port("system-api"))
}

// MediaPorts returns the ports that edges pull from. An edge offers none.
func (set *Set) MediaPorts() gossip.Ports {
	if set.config.Settings.Role.IsEdge() {
		return gossip.Ports{}
	}

	var ports gossip.Ports
	for _, p := range lb.HasURL.Protocols() {
		ports[p] = set.Port(p.String())
	}

	return ports
}

// MediaHosts returns the addresses of the media listeners that differ from the advertised one.
func (set *Set) MediaHosts() gossip.Hosts {
	c := set.config.Settings
	advertised, err := netip.ParseAddr(set.config.Address)
	if err != nil || !hostnet.Has(advertised) {
		return gossip.Hosts{} // a name or a NAT address, which covers all listeners
	}

	var hosts gossip.Hosts
	for _, p := range lb.HasURL.Protocols() {
		if addr, ok := hostnet.Bound(c.AddressesOf(p).First()); ok && addr != advertised {
			hosts[p] = addr
		}
	}

	return hosts
}

// SystemURL returns the URL at which origins reach the system API.
func (set *Set) SystemURL() string {
	u := url.URL{Scheme: "http", Host: set.SystemAddress()}
	if slices.Contains(set.config.Settings.TLSOnly, "system-api") {
		u.Scheme = "https"
	}

	if ln := set.tcp["system-api"]; ln != nil && IsLoopback(set.config.Settings.SystemAPI) { // -advertise does not lead there
		u.Host = ln.Addr().String()
	}

	return u.String()
}

// LocalURL returns a listener's URL for clients on this host, or "" if the listener is off.
func (set *Set) LocalURL(scheme, flag string) string {
	port := set.Port(flag)
	if port == 0 {
		return ""
	}

	if slices.Contains(set.config.Settings.TLSOnly, flag) {
		scheme += "s"
	}

	bound, _ := hostnet.Bound(set.config.Settings.Listeners()[flag])
	return scheme + "://" + netip.AddrPortFrom(cmp.Or(bound, hostnet.Loopback()), port).String()
}

// IsLoopback reports whether only this host reaches a listener, given as host:port.
func IsLoopback(listener string) bool {
	addr, _ := hostnet.Bound(listener)

	return addr.IsLoopback()
}

// Addrs returns the addresses that the ports are bound to.
func (set *Set) Addrs() (tcp, udp []netip.AddrPort) {
	for _, addrs := range set.addrs {
		for _, addr := range addrs {
			tcp = append(tcp, inet.AddrPortOf(addr))
		}
	}
	for _, s := range set.udp {
		udp = append(udp, s.Addr())
	}

	return tcp, udp
}
