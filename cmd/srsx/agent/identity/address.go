package identity

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"

	"srsx/cluster/membership/gossip"
	"srsx/cluster/node"
	clusterpeer "srsx/cluster/peer"
	"srsx/cmd/srsx/config"
	"srsx/proxy/inet/hostnet"
)

// ErrNoNetwork means that this peer needs other hosts, and its own has no address yet.
var ErrNoNetwork = errors.New("this host has no address that leads to other hosts")

// ChooseAddress returns the host to advertise for listeners that are bound to all addresses. It
// fails only with [ErrNoNetwork].
func ChooseAddress(ctx context.Context, c *config.Config, dir *node.DataDir, log *slog.Logger) (string, error) {
	if c.Advertise != "" {
		return c.Advertise, nil
	}

	if !c.Clustered() {
		guess := defaultAddress()
		if guess.IsLoopback() && c.LB == "redis" && mayBeRemote(ctx, c.RedisHost) {
			return "", ErrNoNetwork
		}

		return guess.String(), nil
	}

	for _, listener := range []string{c.Cluster, c.Gossip} {
		if addr, ok := hostnet.Bound(listener); ok {
			return addr.String(), nil
		}
	}

	// A member stays on its cluster's network, even if the seeds are on another.
	members := slices.DeleteFunc(clusterpeer.SavedAddrs(dir), hostnet.Has)
	for _, peer := range members {
		if source, ok := hostnet.SourceTo(peer); ok && source.IsPrivate() == peer.IsPrivate() {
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
	needsOthers := len(members) > 0 || len(seeds) > 0 || lookupErr != nil // DNS needs the network too
	if needsOthers && guess.IsLoopback() {
		return "", ErrNoNetwork
	}

	if len(seeds) > 0 || lookupErr != nil || guess.IsLoopback() {
		log.WarnContext(ctx, "no route to other peers is known: set -advertise if they cannot reach this address", "addr", guess)
	}

	return guess.String(), nil
}

// mayBeRemote is false if host or host:port is known to be on loopback.
func mayBeRemote(ctx context.Context, host string) bool {
	addrs, _ := gossip.ResolveSeeds(ctx, []string{host}) // a failure leaves none

	return !slices.ContainsFunc(addrs, netip.Addr.IsLoopback)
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
