package config

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"srsx/cluster/membership/gossip"
	"srsx/proxy/inet/hostnet"
)

// parseListener returns host:port, or an empty string for off.
func parseListener(value string) (string, error) {
	if value == "" || isOff(value) {
		return "", nil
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
		_, port, err := net.SplitHostPort(listener)
		if err != nil {
			return // off
		}
		number, _ := strconv.ParseUint(port, 10, 16)
		bound, _ := hostnet.Bound(listener)
		for _, network := range networks {
			addr := netip.AddrPortFrom(cmp.Or(bound, netip.IPv4Unspecified()), uint16(number))
			sockets = append(sockets, Socket{setting, network, addr})
		}
	}
	add("-rtmp", c.RTMP, "tcp")
	add("-http", c.HTTP, "tcp")
	add("-api", c.API, "tcp")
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
	a := s.Addr
	b := other.Addr
	samePort := s.Network == other.Network && a.Port() != 0 && a.Port() == b.Port()
	sameAddress := a == b || a.Addr().IsUnspecified() || b.Addr().IsUnspecified()
	return samePort && sameAddress
}

func (c *Config) checkSockets() error {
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
