package config

import (
	"reflect"
	"slices"
	"strings"
)

// NeedsRestart returns the names of the settings that differ in next and that a reload cannot apply.
func (c *Config) NeedsRestart(next *Config) []string {
	var names []string
	after := next.fixedValues()
	for name, before := range c.fixedValues() {
		if !reflect.DeepEqual(before, after[name]) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// fixedValues returns everything that a running peer cannot change, by its name in the log.
func (c *Config) fixedValues() map[string]any {
	var overrides []Origin
	clientHeader := map[string]bool{}
	sendProxy := map[string]bool{}
	paths := map[string][2]string{}
	for _, o := range c.Origins {
		if !o.isStatic() {
			o.APIAuth = ""
			o.Kind = ""
			o.TcURLPort = 0
			o.MaxConnections = 0
			o.MaxMbps = 0
			overrides = append(overrides, o)
			continue
		}
		if o.ClientHeader {
			clientHeader[o.ID] = true
		}
		if o.SendProxy {
			sendProxy[o.ID] = true
		}
		if o.WHIP != "" || o.WHEP != "" {
			paths[o.ID] = [2]string{o.WHIP, o.WHEP}
		}
	}
	values := map[string]any{
		"vhosts": strings.Join(c.VHosts, ","), "limits": c.Limits, "origins (of those that register)": overrides,
		"origins (client_header)": clientHeader, "origins (send_proxy)": sendProxy, "origins (whip, whep)": paths,
	}
	for _, s := range Settings[Config]() {
		if !s.reload {
			values[s.name()] = c.values[s.name()].text
		}
	}
	return values
}
