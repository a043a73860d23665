package config

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"

	"golang.org/x/sync/errgroup"

	"srsx/proxy/gate/hook"
	"srsx/proxy/inet"
)

// A token of the API can write the shared configuration. It must not make a peer call any address that
// it likes, so each peer's own settings limit the addresses. Those of the peer's file have no limit.

// HookConfig returns the configuration of the hook client.
func (c *Config) HookConfig() hook.Config {
	config := c.Hooks.Config()
	if c.IsShared("hooks") {
		config.CheckAddr = c.checkHookAddr
	}
	return config
}

func (c *Config) checkHookAddr(addr netip.Addr) error {
	addr = addr.Unmap().WithZone("")
	isOrdinary := addr.IsGlobalUnicast() || addr.IsLoopback() // clouds serve credentials at a link-local address
	isDefault := len(c.HookAllow) == 0
	if c.HookAllow.Contains(addr) || (isDefault && isOrdinary) {
		return nil
	}
	return fmt.Errorf("%s is not in -hook-allow", addr)
}

func (c *Config) checkOriginAddr(addr netip.Addr) error {
	addr = addr.Unmap().WithZone("")
	if !c.OriginAllow.Contains(addr) {
		return fmt.Errorf("%s is not in -origin-allow", addr)
	}
	return nil
}

// OriginHosts returns the hosts that the operator allows to register without a token. The default of
// -origin-allow names none: a private network has strangers too.
func (c *Config) OriginHosts() inet.Networks {
	if c.IsSet("origin-allow") {
		return c.OriginAllow
	}

	return c.SystemAllow
}

// sharedHost is a host that the shared configuration names.
type sharedHost struct {
	path  string // of the value
	host  string
	check func(netip.Addr) error
}

func (c *Config) sharedHosts() (hosts []sharedHost) {
	if c.IsShared("hooks") {
		urls := c.Hooks.urls()
		for _, key := range slices.Sorted(maps.Keys(urls)) {
			for i, text := range urls[key] {
				u, _ := url.Parse(text) // validated
				hosts = append(hosts, sharedHost{fmt.Sprintf("hooks: %s[%d]", key, i), u.Hostname(), c.checkHookAddr})
			}
		}
	}
	if c.IsShared("origins") {
		for i, o := range c.Origins {
			for _, host := range c.hostsOf(o) {
				hosts = append(hosts, sharedHost{fmt.Sprintf("origins[%d]", i), host, c.checkOriginAddr})
			}
		}
	}
	if c.IsShared("channels") {
		hosts = append(hosts, c.channelHosts()...)
	}
	return hosts
}

// hostsOf returns the hosts that an entry of "origins" makes the peer connect to.
func (c *Config) hostsOf(o Origin) []string {
	hosts := []string{o.Address}
	for _, r := range c.StaticOrigins {
		if string(r.Origin.ID) != o.ID {
			continue
		}
		for _, endpoint := range slices.Concat(r.Origin.Endpoints.Lists()...) {
			hosts = append(hosts, hostOf(endpoint))
		}
	}
	slices.Sort(hosts)
	return slices.DeleteFunc(slices.Compact(hosts), func(host string) bool { return host == "" })
}

// Resolver looks up host names, as a [net.Resolver] does.
type Resolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// CheckSharedHosts returns an error if a shared hook, origin or channel has an address that this peer's
// settings do not allow. A name that cannot be resolved before ctx ends is only a warning: its host may
// not run yet.
func (c *Config) CheckSharedHosts(ctx context.Context, resolver Resolver) (warnings []string, err error) {
	return checkHosts(ctx, resolver, c.sharedHosts())
}

func checkHosts(ctx context.Context, resolver Resolver, hosts []sharedHost) (warnings []string, err error) {
	const maxLookups = 16 // at once
	addrs := make([][]netip.Addr, len(hosts))
	first := make(map[string]int) // many channels have the same host
	var lookups errgroup.Group
	lookups.SetLimit(maxLookups)
	for i, h := range hosts {
		if _, seen := first[h.host]; seen {
			continue
		}
		first[h.host] = i
		if addr, err := netip.ParseAddr(h.host); err == nil {
			addrs[i] = []netip.Addr{addr}
			continue
		}
		lookups.Go(func() error {
			addrs[i], _ = resolver.LookupNetIP(ctx, "ip", h.host)
			return nil
		})
	}
	_ = lookups.Wait()
	for _, h := range hosts {
		i := first[h.host]
		if len(addrs[i]) == 0 && len(warnings) < maxWarnings {
			warnings = append(warnings, fmt.Sprintf("%s: %s cannot be resolved", h.path, h.host))
		}
		for _, addr := range addrs[i] {
			if err := h.check(addr); err != nil {
				return nil, fmt.Errorf("%s: %w", h.path, err)
			}
		}
	}
	return warnings, nil
}
