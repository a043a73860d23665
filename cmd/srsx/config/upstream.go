package config

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"srsx/lb"
	"srsx/proxy/origin/registration"
)

// UpstreamPeer is an entry of -upstream, such as tls://proxy.example.com?http=443.
type UpstreamPeer struct {
	Host   string
	HasTLS bool
	Ports  map[string]uint16 // by the listener's flag; 0: it is off
}

func defaultUpstreamPorts() map[string]uint16 {
	ports := make(map[string]uint16)
	for _, s := range Settings[Config]() {
		if lb.AnyTrait.Includes(s.Flag) {
			ports[s.Flag] = portOf(":" + s.Default)
		}
	}

	return ports
}

// CheckUpstream checks one entry of -upstream.
func CheckUpstream(text string) error {
	_, err := parseUpstream(text)

	return err
}

func parseUpstream(text string) (u UpstreamPeer, _ error) {
	address, query, _ := strings.Cut(text, "?")
	u.Host, u.HasTLS = cutTLSScheme(address)
	u.Host = unbracket(u.Host)
	if strings.Contains(u.Host, "://") || u.Host == "" {
		return u, fmt.Errorf("%.64q is neither HOST nor tls://HOST", text)
	}

	if err := checkHost(u.Host); err != nil {
		return u, fmt.Errorf("%w; name other ports as in HOST?http=443&api=8443", err)
	}

	u.Ports = defaultUpstreamPorts()
	for pair := range strings.FieldsFuncSeq(query, func(r rune) bool { return r == '&' }) {
		flag, number, _ := strings.Cut(pair, "=")
		port, err := strconv.ParseUint(number, 10, 16)
		_, isListener := u.Ports[flag]
		if err != nil || !isListener {
			return u, fmt.Errorf("%.64q: want %s with =PORT", pair, lb.AnyTrait.List("or"))
		}

		u.Ports[flag] = uint16(port)
	}

	return u, nil
}

// String leaves out the default ports.
func (u UpstreamPeer) String() string {
	query := url.Values{}
	for flag, usual := range defaultUpstreamPorts() {
		if u.Ports[flag] != usual {
			query.Set(flag, strconv.Itoa(int(u.Ports[flag])))
		}
	}

	text := strings.TrimSuffix(u.Host+"?"+query.Encode(), "?")
	if u.HasTLS {
		return "tls://" + text
	}

	return text
}

// heartbeat describes the peer as an origin, which it is to an edge.
func (u UpstreamPeer) heartbeat() registration.Heartbeat {
	port := func(p lb.Protocol) []string {
		flag := p.String()
		if u.Ports[flag] == 0 {
			return nil
		}

		return []string{strconv.Itoa(int(u.Ports[flag]))}
	}

	id := u.Host
	if api := u.Ports["api"]; api != defaultUpstreamPorts()["api"] { // a host may have several peers
		id = fmt.Sprintf("%s-%d", id, api)
	}

	return registration.Heartbeat{IP: u.Host, Server: id, Service: "upstream", PID: "0"}.WithEndpoints(lb.EndpointsFrom(port))
}
