package config

import (
	"fmt"
	"strconv"
	"strings"

	"srsx/lb"
	"srsx/lb/locate"
)

// PublicPort returns what -public-ports says about a listener.
func (c *Config) PublicPort(flag string) (port lb.EdgePort, isMapped bool) {
	for _, entry := range c.PublicPorts {
		if listener, mapped, _ := parsePublicPort(entry); listener == flag { // validated
			return mapped, true
		}
	}

	return port, false
}

func parsePublicPort(entry string) (listener string, port lb.EdgePort, err error) {
	listener, text, _ := strings.Cut(entry, "=")
	text, hasTLS := strings.CutSuffix(text, "+tls")
	number, err := strconv.ParseUint(text, 10, 16)

	isListener := lb.OverTCP.Includes(listener) || (lb.HasURL.Includes(listener) && !hasTLS)
	if err != nil || number == 0 || !isListener {
		return "", port, fmt.Errorf("%q: want srt=PORT, or %s with =PORT or =PORT+tls", entry, lb.OverTCP.List("or"))
	}

	return listener, lb.EdgePort{Number: uint16(number), TLS: hasTLS}, nil
}

func (c *Config) checkPublic() error {
	for _, entry := range c.PublicPorts {
		if _, _, err := parsePublicPort(entry); err != nil {
			return fmt.Errorf("public-ports: %w", err)
		}
	}

	if c.PublicHost == "" {
		return nil
	}

	if err := locate.CheckHost(c.PublicHost); err != nil {
		return fmt.Errorf("public-host: %w; ports go into -public-ports", err)
	}

	if c.Role.IsEdge() && !c.Clustered() && c.LB != "redis" && c.UpstreamToken == "" {
		c.Warnings = append(c.Warnings, "public-host: without -upstream-token, upstream does not know this edge and sends it no viewers")
	}

	return nil
}
