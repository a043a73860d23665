package config

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/origin/registration"
)

// resolveStaticOrigins collects the origins that send no heartbeat.
func (c *Config) resolveStaticOrigins() error {
	if err := c.checkUpstreamTLS(); err != nil {
		return err
	}

	rules := registration.Rules{Overrides: c.Overrides()}
	for i, o := range c.Origins {
		if !o.isStatic() {
			continue
		}
		err := c.addStatic(rules, registration.Heartbeat{
			IP: o.Address, Server: o.ID, Service: "static", PID: "0", DeviceID: o.ID,
		}.WithEndpoints(o.endpoints()), o.TLS)
		if err != nil {
			return o.wrap(i, err)
		}
	}
	for _, text := range c.Upstream {
		peer, _ := parseUpstream(text) // validated
		err := c.addStatic(rules, peer.heartbeat(), peer.HasTLS)
		if err != nil {
			return fmt.Errorf("upstream %q: %w", peer.Host, err)
		}
	}
	if c.BackendEnabled {
		if err := c.addStatic(rules, c.defaultBackend(), false); err != nil {
			return fmt.Errorf("PROXY_DEFAULT_BACKEND_*: %w", err)
		}
	}
	return nil
}

func (c *Config) addStatic(rules registration.Rules, heartbeat registration.Heartbeat, hasTLS bool) error { //nolint:revive // a property of the origin
	r, err := rules.Static(heartbeat)
	if err != nil {
		return err
	}
	for protocol, endpoints := range r.Origin.Endpoints.Lists() {
		for _, endpoint := range endpoints {
			if err := checkHost(hostOf(endpoint)); err != nil {
				return fmt.Errorf("%s: %w", lb.Protocol(protocol), err)
			}
		}
	}

	if hasTLS {
		r.Origin.Endpoints = encrypted(r.Origin.Endpoints)
	}

	contradicts := func(other lb.Registration) bool {
		return other.Origin.ID == r.Origin.ID && lb.IsEncrypted(other.Origin) != hasTLS
	}
	if slices.ContainsFunc(c.StaticOrigins, contradicts) {
		return errors.New("is listed both with and without TLS")
	}

	c.StaticOrigins = append(c.StaticOrigins, r)
	return nil
}

// defaultBackend has the defaults of SRS's Go proxy. With its RTMP endpoint set, it may be any RTMP
// server and gets only the endpoints that are set: a probe of an API that it lacks would mark it down.
func (c *Config) defaultBackend() registration.Heartbeat {
	endpoint := func(text, atSRS string) []string {
		if c.BackendRTMP == "" {
			text = cmp.Or(text, atSRS)
		}
		if text == "" || isOff(text) {
			return nil
		}
		return []string{text}
	}
	host, _, _ := net.SplitHostPort(strings.TrimPrefix(c.BackendRTMP, "tcp://"))
	if slices.Contains([]string{"", "*", "0.0.0.0", "::"}, host) {
		host = "127.0.0.1"
	}
	return registration.Heartbeat{
		IP: cmp.Or(unbracket(c.BackendIP), host), Server: defaultBackendID, Service: "static", PID: "0",
		RTMP: endpoint(c.BackendRTMP, "1935"), HTTP: endpoint(c.BackendHTTP, "8080"), API: endpoint(c.BackendAPI, "1985"),
		SRT: endpoint(c.BackendSRT, "10080"), RTC: endpoint(c.BackendRTC, "8000"),
	}
}

// CheckStaticOrigins finds the static origins that registration would refuse: more than the limit
// allows, or one that is this peer. ownNames are the peer's host names.
func (c *Config) CheckStaticOrigins(ownNames ...string) error {
	rules := registration.Rules{OwnNames: ownNames}
	for _, s := range c.Sockets() {
		if s.Network == "udp" {
			rules.OwnUDP = append(rules.OwnUDP, s.Addr)
		} else {
			rules.Own = append(rules.Own, s.Addr)
		}
	}
	ids := make(map[lb.OriginID]bool)
	if c.Dev {
		ids["dev"] = true
	}
	for _, r := range c.StaticOrigins {
		ids[r.Origin.ID] = true
		if err := rules.CheckNotSelf(r.Origin); err != nil {
			if i := slices.IndexFunc(c.Origins, func(o Origin) bool { return o.ID == string(r.Origin.ID) }); i >= 0 {
				return c.Origins[i].wrap(i, err)
			}
			return fmt.Errorf("origin %q: %w", r.Origin.ID, err)
		}
	}
	if limit := c.Limits.State().Origins; limit > 0 && len(ids) > limit {
		return fmt.Errorf("origins: %d origins are configured, but the limit is %d; raise origins in the section limits", len(ids), limit)
	}
	return nil
}
