package gossip

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/netip"
	"slices"
)

// retriers is how many live peers, on average, retry a failed one in each round.
const retriers = 8

// ownShareOf returns the failed peers that this one tries in a round. A peer that sees more than
// retriers live ones takes at most one, by chance. An overloaded cluster fails many peers
// by mistake, and an exchange with each would keep it overloaded.
func (g *Gossip) ownShareOf(failed []Member) []Member {
	if len(failed) == 0 {
		return nil
	}

	peers := 1 + len(g.live())
	if peers <= retriers {
		return failed
	}

	if rand.IntN(peers) < retriers*len(failed) {
		return []Member{failed[rand.IntN(len(failed))]}
	}

	return nil
}

// rejoinTargets returns the seeds and some failed peers, in random order.
func (g *Gossip) rejoinTargets(seeds []netip.AddrPort) []netip.AddrPort {
	failed := g.roster.others(isFailed)
	targets := slices.DeleteFunc(slices.Clone(seeds), func(a netip.AddrPort) bool {
		return slices.ContainsFunc(failed, func(m Member) bool { return m.Gossip == a })
	})
	for _, m := range g.ownShareOf(failed) {
		targets = append(targets, m.Gossip)
	}

	targets = slices.DeleteFunc(targets, func(a netip.AddrPort) bool { return !a.IsValid() })
	rand.Shuffle(len(targets), func(i, j int) { targets[i], targets[j] = targets[j], targets[i] })
	return targets
}

// joinMissing exchanges state with the targets that are not live. It takes a few at a time, because
// one answer may show that the rest are live. During churn it adds one random live peer.
func (g *Gossip) joinMissing(ctx context.Context, targets []netip.AddrPort) (reached int, err error) {
	var batch []netip.AddrPort
	live := g.live()
	settling, moved := g.roster.churn()
	churning := settling || moved
	if churning && len(live) > 0 {
		batch = append(batch, live[rand.IntN(len(live))].Gossip)
	}
	for ; ; batch, live = nil, g.live() {
		found := make(map[netip.AddrPort]bool, len(live))
		for _, m := range live {
			found[m.Gossip] = true
		}
		targets = slices.DeleteFunc(targets, func(a netip.AddrPort) bool { return found[a] })
		size := min(len(targets), maxParallelJoins)
		batch = append(batch, targets[:size]...)
		targets = targets[size:]
		if len(batch) == 0 || ctx.Err() != nil {
			return reached, err
		}
		answered, failures := g.joinAll(ctx, batch)
		reached += answered
		err = errors.Join(err, failures)
	}
}
