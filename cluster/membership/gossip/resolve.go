package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// resolve returns the current addresses of the seeds.
func resolve(ctx context.Context, lookup lookupFunc, seeds []string, defaultPort uint16) ([]netip.AddrPort, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var addrs []netip.AddrPort
	var errs []error
	for _, seed := range seeds {
		host, port, err := splitSeed(seed, defaultPort)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		found, err := lookup(ctx, host)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", seed, err))
		}
		for _, addr := range found {
			addrs = append(addrs, netip.AddrPortFrom(addr.Unmap(), port))
		}
	}
	return addrs, errors.Join(errs...)
}

// ResolveSeeds returns the seeds' addresses, IPv4 first, and an error for unresolved ones.
func ResolveSeeds(ctx context.Context, seeds []string) ([]netip.Addr, error) {
	found, err := resolve(ctx, lookupHost, seeds, 0)
	addrs := make([]netip.Addr, len(found))
	for i, seed := range found {
		addrs[i] = seed.Addr()
	}
	slices.SortStableFunc(addrs, ipv4First)
	return addrs, err
}

// splitSeed parses host or host:port. An IPv6 address without a port needs no brackets.
func splitSeed(seed string, defaultPort uint16) (host string, port uint16, err error) {
	if addr, notLiteral := netip.ParseAddr(strings.Trim(seed, "[]")); notLiteral == nil {
		return addr.String(), defaultPort, nil
	}
	if !strings.Contains(seed, ":") {
		return seed, defaultPort, nil
	}
	host, text, err := net.SplitHostPort(seed)
	if err != nil {
		return "", 0, fmt.Errorf("address to join %q: %w", seed, err)
	}
	number, err := strconv.ParseUint(text, 10, 16)
	if err != nil || number == 0 || host == "" {
		return "", 0, fmt.Errorf("address to join %q is not host or host:port", seed)
	}
	return host, uint16(number), nil
}

// CheckSeed validates the syntax of a seed.
func CheckSeed(text string) error {
	if strings.TrimSpace(text) == "" {
		return errors.New("address to join is empty")
	}
	_, _, err := splitSeed(text, 1)
	return err
}

type lookupFunc func(ctx context.Context, host string) ([]netip.Addr, error)

func lookupHost(ctx context.Context, host string) ([]netip.Addr, error) {
	if addr, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{addr}, nil
	}
	return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
}

// advertised returns the IP address to advertise; memberlist does not accept host names.
func advertised(ctx context.Context, cfg Config) (netip.Addr, error) {
	if cfg.Advertise != "" {
		found, err := cfg.lookup(ctx, cfg.Advertise)
		if err != nil {
			return netip.Addr{}, fmt.Errorf("address to advertise: %w", err)
		}
		return slices.MinFunc(found, ipv4First).Unmap(), nil
	}
	host, _, err := net.SplitHostPort(cfg.Listen)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("gossip address: %w", err)
	}
	if addr, err := netip.ParseAddr(host); err == nil && !addr.IsUnspecified() {
		return addr.Unmap(), nil
	}
	return netip.Addr{}, fmt.Errorf("%s is every address of this host: -advertise has to say which one others use", cfg.Listen)
}

func ipv4First(a, b netip.Addr) int { return a.Unmap().BitLen() - b.Unmap().BitLen() }
