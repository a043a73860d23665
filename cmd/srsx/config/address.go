package config

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"srsx/cluster/membership/gossip"
	"srsx/lb"
	"srsx/proxy/inet"
	"srsx/proxy/inet/hostnet"
)

// Addresses are those of one listener, each as host:port. There are none if it is off. The peer names the
// first one to clients and to other peers.
type Addresses []string

// First returns the first address, or "".
func (a Addresses) First() string {
	if len(a) == 0 {
		return ""
	}

	return a[0]
}

// parseListeners is parseListener for a list with commas.
func parseListeners(value string) (list Addresses, err error) {
	for item := range strings.SplitSeq(value, ",") {
		addr, err := parseListener(trim(item))
		switch {
		case err != nil:
			return nil, err
		case addr != "":
			list = append(list, addr)
		case item != value:
			return nil, fmt.Errorf("%.64q has an item that is empty or off", value)
		}
	}

	return list, nil
}

// OwnAPI returns the addresses of -api that -http does not serve for it.
func (c *Config) OwnAPI() Addresses {
	return slices.DeleteFunc(slices.Clone(c.API), c.isShared)
}

// OwnAddresses returns those at which a protocol has a listener of its own.
func (c *Config) OwnAddresses(p lb.Protocol) Addresses {
	if p == lb.API {
		return c.OwnAPI()
	}

	return c.AddressesOf(p)
}

// SharedPorts returns the ports at which -http also serves -api.
func (c *Config) SharedPorts() (ports []uint16) {
	for _, addr := range c.API {
		if c.isShared(addr) {
			ports = append(ports, portOf(addr))
		}
	}

	return ports
}

func (c *Config) isShared(addr string) bool {
	return portOf(addr) != 0 && slices.Contains(c.HTTP, addr)
}

// TrustedBy returns the proxies that may name a client at the listener of a flag.
func (c *Config) TrustedBy(flag string) inet.Networks {
	isSelectable := lb.OverTCP.Includes(flag)
	isSelected := slices.Contains(c.TrustedAt, flag)
	if isSelectable && len(c.TrustedAt) > 0 && !isSelected {
		return nil
	}

	// A web server on this host may pass on what a stranger wrote, so only the operator can vouch for loopback. But at
	// the system API this host has all rights, and a forged address gains it nothing.
	trustsLoopback := isSelected || flag == "system-api"
	if trustsLoopback && !c.IsSet("trusted") {
		return inet.Networks{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")}
	}

	return c.Trusted
}

// portOf returns the port of a valid listener.
func portOf(listener string) uint16 {
	_, port, _ := net.SplitHostPort(listener)
	number, _ := strconv.ParseUint(port, 10, 16)

	return uint16(number)
}

// parseListener returns host:port, or an empty string for off.
func parseListener(value string) (string, error) {
	if value == "" || isOff(value) {
		return "", nil
	}
	if strings.Contains(value, ",") {
		return "", fmt.Errorf("%.64q is not a port, ip:port or off; only %s take several", value, lb.OverTCP.List("and"))
	}
	host, port, err := net.SplitHostPort(value)
	if err != nil {
		host = ""
		port = value
	}
	host = strings.TrimSpace(host)
	if host == "*" {
		host = ""
	}
	_, hostErr := netip.ParseAddr(host)
	number, err := strconv.ParseUint(strings.TrimSpace(port), 10, 16)
	isValidHost := host == "" || host == "localhost" || hostErr == nil
	if err != nil || !isValidHost {
		return "", fmt.Errorf("%.64q is not a port, ip:port or off", value)
	}
	return net.JoinHostPort(host, strconv.FormatUint(number, 10)), nil
}

// unbracket turns [::1] into ::1.
func unbracket(host string) string {
	if strings.HasPrefix(host, "[") && strings.HasSuffix(host, "]") {
		return host[1 : len(host)-1]
	}
	return host
}

// hostName has a last label that is not a number (RFC 1123, section 2.1), unlike 10.0.0.256.
var hostName = regexp.MustCompile(`^([\w-]+\.)*\d*[A-Za-z_-][\w-]*\.?$|^\d{12}$`) // or a container's id

// checkHost accepts an IP address, a host name or nothing.
func checkHost(host string) error {
	if _, err := netip.ParseAddr(host); err != nil && host != "" && !hostName.MatchString(host) {
		return fmt.Errorf("%.64q is neither an IP address nor a host name", host)
	}
	return nil
}

// hostOf returns the host of [scheme://]host[:port], with the scheme tcp or udp.
func hostOf(addr string) string {
	if host, _, err := net.SplitHostPort(strings.TrimPrefix(strings.TrimPrefix(addr, "tcp://"), "udp://")); err == nil {
		return host
	}
	return unbracket(addr)
}

func checkSeed(seed string) error { return cmp.Or(gossip.CheckSeed(seed), checkHost(hostOf(seed))) }

// checkAdvertise allows a port outside a cluster, where it is the port of WebRTC's candidate.
func (c *Config) checkAdvertise() error {
	host := c.Advertise
	if !c.Clustered() && checkCandidate(host) == nil {
		host = hostOf(host)
	}
	if err := checkHost(host); err != nil {
		return fmt.Errorf("advertise: %w; want one without a port", err)
	}
	return nil
}

// Socket is a port that the peer opens.
type Socket struct {
	Setting string         // the flag with its dash, or the variable
	Network string         // tcp or udp
	Addr    netip.AddrPort // unspecified for all addresses
}

// Sockets returns the ports that the peer opens.
func (c *Config) Sockets() (sockets []Socket) {
	add := func(setting, listener string, networks ...string) {
		if listener == "" {
			return
		}
		bound, _ := hostnet.Bound(listener)
		for _, network := range networks {
			addr := netip.AddrPortFrom(cmp.Or(bound, netip.IPv4Unspecified()), portOf(listener))
			sockets = append(sockets, Socket{setting, network, addr})
		}
	}
	for _, p := range lb.OverTCP.Protocols() {
		for _, listener := range c.OwnAddresses(p) {
			add("-"+p.String(), listener, "tcp")
		}
	}
	add("-system-api", c.SystemAPI, "tcp")
	add("-rtc", c.RTC, "udp", "tcp")
	add("-srt", c.SRT, "udp")
	add("GO_PPROF", c.Pprof, "tcp")
	if c.Clustered() {
		add("-cluster", c.Cluster, "tcp")
		add("-gossip", c.Gossip, "tcp", "udp")
	}
	return sockets
}

func (s Socket) overlaps(other Socket) bool {
	return s.Network == other.Network && hostnet.Overlap(s.Addr, other.Addr)
}

func (c *Config) checkSockets() error {
	for setting, flags := range map[string][]string{"tls-only": c.TLSOnly, "trusted-at": c.TrustedAt, "ipv4-only": c.IPv4Only} {
		if len(c.SharedPorts()) > 0 && slices.Contains(flags, "api") != slices.Contains(flags, "http") {
			return errors.New(setting + ": api and http share a port, so name both or neither")
		}
	}

	sockets := c.Sockets()
	for i, s := range sockets {
		if j := slices.IndexFunc(sockets[:i], s.overlaps); j >= 0 {
			other := sockets[j]
			if !c.IsSet(strings.TrimPrefix(s.Setting, "-")) {
				s, other = other, s // the error gets the line of the first name
			}
			return fmt.Errorf("%s and %s both listen on %s port %d; give one another port, or off",
				s.Setting, other.Setting, strings.ToUpper(s.Network), s.Addr.Port())
		}
	}
	return nil
}
