package identity

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"

	"srsx/cluster/membership/gossip"
	"srsx/cluster/node"
	clusterpeer "srsx/cluster/peer"
	"srsx/cmd/srsx/config"
	"srsx/proxy/inet/hostnet"
)

// ChooseAddress returns the host to advertise for listeners that are bound to all addresses. It
// fails if this peer must join other hosts and has no route to them.
func ChooseAddress(ctx context.Context, c *config.Config, dir *node.DataDir, log *slog.Logger) (string, error) {
	if c.Advertise != "" {
		return c.Advertise, nil
	}

	if !c.Clustered() {
		return defaultAddress().String(), nil
	}

	for _, listener := range []string{c.Cluster, c.Gossip} {
		if addr, ok := hostnet.Bound(listener); ok {
			return addr.String(), nil
		}
	}

	// A member stays on its cluster's network, even if the seeds are on another.
	for _, peer := range clusterpeer.SavedAddrs(dir) {
		if source, ok := hostnet.SourceTo(peer); ok && !hostnet.Has(peer) && source.IsPrivate() == peer.IsPrivate() {
			return source.String(), nil
		}
	}

	seeds, lookupErr := gossip.ResolveSeeds(ctx, slices.Concat(c.Join, c.RetryJoin))
	seeds = slices.DeleteFunc(seeds, netip.Addr.IsLoopback)
	for _, seed := range seeds {
		if source, ok := hostnet.SourceTo(seed); ok && !source.IsLoopback() {
			return source.String(), nil
		}
	}

	guess := defaultAddress()
	if len(seeds) > 0 && guess.IsLoopback() {
		return "", fmt.Errorf("no address of this host leads to %s: set -advertise to the address at which other peers reach this one", seeds[0])
	}

	if len(seeds) > 0 || lookupErr != nil || guess.IsLoopback() {
		log.WarnContext(ctx, "no route to other peers is known: set -advertise if they cannot reach this address", "addr", guess)
	}

	return guess.String(), nil
}

// defaultAddress returns this host's first private address, else its first public one, else
// loopback.
func defaultAddress() netip.Addr {
	addrs, _ := hostnet.Addrs()
	if len(addrs) == 0 {
		return hostnet.Loopback()
	}

	return addrs[max(0, slices.IndexFunc(addrs, netip.Addr.IsPrivate))]
}
