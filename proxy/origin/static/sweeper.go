package static

import (
	"context"
	"maps"
	"slices"
	"time"

	"srsx/lb"
	"srsx/lb/group"
)

const (
	// unclaimedRounds outlasts the moment in which peers take over a new shared configuration.
	unclaimedRounds = 3
	// absenceLimit is how long a peer that is away may be the one whose configuration has an origin.
	absenceLimit = 2 * time.Minute
	// peersPerTick slows the questions down in a large group.
	peersPerTick = 10
	// retiredLabel marks an origin that the leader drains because its address has left DNS. Without the
	// mark, that drain could not be told from an operator's when the address returns.
	retiredLabel = "not-in-dns"
)

func isRetired(o lb.Origin) bool { return slices.Contains(o.Labels, retiredLabel) }

// sweeper removes the static origins that no peer wants. One goroutine uses it.
type sweeper struct {
	*Keeper

	lastAlive map[string]time.Time // by the name of a peer; kept by followers too, which may lead next
	unclaimed map[lb.OriginID]int  // rounds in a row
	skip      int                  // ticks until the next round
}

func newSweeper(k *Keeper) *sweeper {
	return &sweeper{Keeper: k, lastAlive: make(map[string]time.Time)}
}

func (s *sweeper) sweep(ctx context.Context) {
	s.observePeers()
	if s.skip > 0 {
		s.skip--
		return
	}
	s.skip = len(s.lastAlive) / peersPerTick
	before := s.unclaimed
	s.unclaimed = make(map[lb.OriginID]int)
	if !s.config.Balancer.Leads() {
		return
	}
	origins := s.config.Balancer.Origins()
	claims := maps.Clone(s.Claims())
	isStray := func(o lb.OriginStatus) bool {
		return o.Static && !slices.Contains(claims[string(ConfiguredID(o.Origin))], o.ID)
	}
	if !slices.ContainsFunc(origins, isStray) {
		return
	}
	complete := s.addOthers(ctx, claims)
	for _, o := range origins {
		_, configured := claims[string(ConfiguredID(o.Origin))]
		mayBeConfigured := !configured && !complete
		if !isStray(o) || mayBeConfigured {
			continue
		}
		s.unclaimed[o.ID] = before[o.ID] + 1
		switch {
		case s.unclaimed[o.ID] < unclaimedRounds:
		case configured:
			_ = s.retire(ctx, o) // the next round tries again
		default:
			s.config.Log.InfoContext(ctx, "static origin is in no peer's configuration", "origin", o.ID)
			s.remove(ctx, []lb.OriginStatus{o})
		}
	}
}

// observePeers remembers a peer for absenceLimit after it has gone, since Redis forgets it at once.
func (s *sweeper) observePeers() {
	members := s.config.Group.States()
	maps.DeleteFunc(members, func(name string, state group.State) bool {
		return name == s.config.Group.Self().Name || state == group.Left
	})

	for name, state := range members {
		if _, seen := s.lastAlive[name]; state == group.Alive || !seen {
			s.lastAlive[name] = time.Now()
		}
	}
	maps.DeleteFunc(s.lastAlive, func(name string, at time.Time) bool {
		_, isMember := members[name]
		return !isMember && time.Since(at) > absenceLimit
	})
}

// addOthers adds the other peers' claims, and reports whether all have answered that count.
func (s *sweeper) addOthers(ctx context.Context, claims Claims) (complete bool) {
	ctx, cancel := context.WithTimeout(ctx, 2*tick)
	defer cancel()

	replies, _ := callClaims.Collect(ctx, s.config.Group.Others(), group.Nothing{})

	silent := maps.Clone(s.lastAlive)
	for _, reply := range replies {
		delete(silent, reply.Peer)
		for id, origins := range reply.Answer {
			all := slices.Concat(claims[id], origins)
			slices.Sort(all)
			claims[id] = slices.Compact(all)
		}
	}
	maps.DeleteFunc(silent, func(_ string, at time.Time) bool { return time.Since(at) > absenceLimit })
	return len(silent) == 0
}

// retire takes the next step with an origin whose address has left DNS. It may still work, as a pod does
// while it terminates, so its streams move away first.
func (s *sweeper) retire(ctx context.Context, o lb.OriginStatus) error {
	balancer := s.config.Balancer
	drained := !o.DrainUntil.IsZero()
	switch {
	case !drained && !isRetired(o.Origin):
		marked := o.Origin
		marked.Labels = append(slices.Clone(o.Labels), retiredLabel)
		slices.Sort(marked.Labels)
		if err := balancer.Register(ctx, lb.Registration{Origin: marked, Replace: true}); err != nil {
			return err
		}
		return balancer.Evacuate(ctx, o.ID, time.Time{})
	case o.Streams > 0 && !drained:
		return balancer.Evacuate(ctx, o.ID, time.Time{})
	case o.Streams > 0:
		return nil
	case !isRetired(o.Origin): // an operator has drained it
		return balancer.ForgetOrigin(ctx, o.ID)
	case !o.WeightPinned:
		return balancer.Remove(ctx, o.ID)
	}
	if err := balancer.Ready(ctx, o.ID); err != nil { // so that it returns with its weight only
		return err
	}
	return balancer.ForgetOrigin(ctx, o.ID)
}
