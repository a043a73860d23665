package config

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"srsx/lb"
	"srsx/proxy/admin"
	"srsx/proxy/webrtc"
)

// defaultBackendID is the id of the origin that PROXY_DEFAULT_BACKEND_* describe.
const defaultBackendID = "default-backend"

// Origin is an entry of the section "origins". With endpoints it is a static origin. Without, it
// overrides the heartbeat of the origin with this server id or device id.
type Origin struct {
	ID         string   `yaml:"id"`
	Address    string   `yaml:"address"`
	RTMP       []string `yaml:"rtmp"`
	HTTP       []string `yaml:"http"`
	API        []string `yaml:"api"`
	SRT        []string `yaml:"srt"`
	RTC        []string `yaml:"rtc"`
	Weight     *uint32  `yaml:"weight"`
	MaxStreams uint32   `yaml:"max_streams"`
	Labels     []string `yaml:"labels"`
	// ClientHeader sends the client's address in an F3 header before RTMP.
	ClientHeader bool `yaml:"client_header"`
	// SendProxy sends it with the PROXY protocol.
	SendProxy bool `yaml:"send_proxy"`
	// APIAuth is user:password for its HTTP API, if it differs from -origin-api-auth.
	APIAuth string `yaml:"api_auth" json:"-" secret:"true"`
	// WHIP and WHEP are path templates, for an origin whose paths differ from SRS's.
	WHIP string `yaml:"whip"`
	WHEP string `yaml:"whep"`
}

func (o Origin) isStatic() bool {
	return len(o.RTMP)+len(o.HTTP)+len(o.API)+len(o.SRT)+len(o.RTC) > 0
}

// Overrides returns the configured values that replace those of a heartbeat, by id.
func (c *Config) Overrides() map[string]admin.Override {
	overrides := make(map[string]admin.Override)
	for _, o := range c.Origins {
		overrides[o.ID] = admin.Override{Address: o.Address, Weight: o.Weight, MaxStreams: o.MaxStreams, Labels: o.Labels}
	}
	return overrides
}

// entryOf returns the entry for an origin, or the zero value.
func (c *Config) entryOf(origin lb.Origin) Origin {
	for _, o := range c.Origins {
		if o.ID == string(origin.ID) || o.ID == origin.DeviceID {
			return o
		}
	}
	return Origin{}
}

// SendsClientHeader reports whether an origin has client_header set.
func (c *Config) SendsClientHeader(origin lb.Origin) bool { return c.entryOf(origin).ClientHeader }

// SendsProxy reports whether an origin has send_proxy set.
func (c *Config) SendsProxy(origin lb.Origin) bool { return c.entryOf(origin).SendProxy }

// WHIPPaths returns the WHIP and WHEP path templates of an origin.
func (c *Config) WHIPPaths(origin lb.Origin) webrtc.Paths {
	entry := c.entryOf(origin)
	return webrtc.Paths{WHIP: entry.WHIP, WHEP: entry.WHEP}
}

// checkOrigins validates everything in the entries except their endpoints.
func (c *Config) checkOrigins() error {
	seen := make(map[string]bool)
	if c.BackendEnabled {
		seen[defaultBackendID] = true
	}
	for i, o := range c.Origins {
		switch {
		case o.ID == "":
			return fmt.Errorf("origins[%d]: id is missing", i)
		case seen[o.ID]:
			return fmt.Errorf("origins[%d]: id %q is used twice", i, o.ID)
		case o.Weight != nil && *o.Weight > admin.MaxWeight:
			return fmt.Errorf("origin %q: weight is not a number from 0 to %d", o.ID, admin.MaxWeight)
		}
		for _, template := range []string{o.WHIP, o.WHEP} {
			if template != "" && (template[0] != '/' || !strings.Contains(template, "{stream}") || strings.ContainsAny(template, "?# ")) {
				return fmt.Errorf("origin %q: %q is not a path with {stream} in it", o.ID, template)
			}
		}
		seen[o.ID] = true
		if _, err := netip.ParseAddr(o.Address); err != nil && strings.ContainsAny(o.Address, ":/ ") {
			return fmt.Errorf("origin %q: address %q is neither an IP address nor a host name", o.ID, o.Address)
		}
	}
	return nil
}

// resolveStaticOrigins collects the origins that send no heartbeat.
func (c *Config) resolveStaticOrigins() error {
	rules := admin.OriginRules{Overrides: c.Overrides()}
	var errs []error
	add := func(where string, heartbeat admin.Heartbeat) {
		r, err := rules.Static(heartbeat)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", where, err))
		}
		c.StaticOrigins = append(c.StaticOrigins, r)
	}
	for _, o := range c.Origins {
		if o.isStatic() {
			add(fmt.Sprintf("origin %q", o.ID), admin.Heartbeat{
				IP: o.Address, Server: o.ID, Service: "static", PID: "0", DeviceID: o.ID,
				RTMP: o.RTMP, HTTP: o.HTTP, API: o.API, SRT: o.SRT, RTC: o.RTC,
			})
		}
	}
	for _, host := range c.Upstream { // to an edge, an upstream peer is an origin
		add(fmt.Sprintf("upstream %q", host), admin.Heartbeat{
			IP: host, Server: host, Service: "upstream", PID: "0",
			RTMP: []string{"11935"}, HTTP: []string{"18080"}, API: []string{"11985"}, SRT: []string{"20080"}, RTC: []string{"18000"},
		})
	}
	if c.BackendEnabled {
		add("PROXY_DEFAULT_BACKEND_*", admin.Heartbeat{
			IP: c.BackendIP, Server: defaultBackendID, Service: "static", PID: "0",
			RTMP: optional(c.BackendRTMP), HTTP: optional(c.BackendHTTP), API: optional(c.BackendAPI),
			SRT: optional(c.BackendSRT), RTC: optional(c.BackendRTC),
		})
	}
	return errors.Join(errs...)
}

func optional(endpoint string) []string {
	if endpoint == "" {
		return nil
	}
	return []string{endpoint}
}
