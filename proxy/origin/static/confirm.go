package static

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"srsx/lb"
)

// confirmTimeout bounds the lookup of [Keeper.Confirm], which a publisher waits for.
const confirmTimeout = 500 * time.Millisecond

// Confirm must come before a publisher dials an origin. If the origin's name has got an address since the
// last lookup, it has the keeper follow that first, and returns true. Read the origin again then.
//
// Otherwise the publisher would reach the new server, just before the origin is pinned to the old one.
func (k *Keeper) Confirm(ctx context.Context, o lb.Origin) (changed bool) {
	if !o.Static || !k.hasNewAddress(ctx, nameOf(o)) {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, confirmTimeout+dialTimeout)
	defer cancel()

	select {
	case k.turn <- struct{}{}:
		go k.refreshUrgently(context.WithoutCancel(ctx), cancel)
		<-ctx.Done()
	case <-ctx.Done():
	}

	return true
}

func (k *Keeper) hasNewAddress(ctx context.Context, host string) bool {
	known := k.last.Load().followed[host]
	if len(known) == 0 {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()

	found, _ := k.config.Lookup(ctx, "ip", host) // the dial reports a failure

	return slices.ContainsFunc(found, func(addr netip.Addr) bool { return !slices.Contains(known, addr.Unmap()) })
}

// refreshUrgently has the turn, and calls done afterwards.
func (k *Keeper) refreshUrgently(ctx context.Context, done func()) {
	defer done()
	defer func() { <-k.turn }()

	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()

	k.refresh(ctx)
}
