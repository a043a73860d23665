package replicated

import (
	"cmp"
	"context"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/group"
)

// Peers that have lost each other may still reach the same origin. So a peer that works alone takes only its share of
// the room that was free, and the leader leaves that share unused.

// hostMap tells which members can reach an origin.
type hostMap struct {
	self    string // node ID
	members []group.Member
	origins []lb.OriginStatus
}

func runsAt(o *lb.Origin, m group.Member) bool { return m.Addr.IsValid() && o.IP == m.Addr.String() }

// mayUse reports whether another member may have clients at an origin. It cannot if that origin is on this host, and
// the member's whole host is silent, with its origins. A refused connection is an answer.
func (h hostMap) mayUse(other group.Member, o *lb.Origin) bool {
	isHere := slices.ContainsFunc(h.members, func(m group.Member) bool { return m.ID == h.self && runsAt(o, m) })
	isThere := func(o lb.OriginStatus) bool { return runsAt(&o.Origin, other) }
	answers := func(o lb.OriginStatus) bool {
		return isThere(o) && (o.State != lb.Down || o.WhyDown.Has(lb.FaultRefused))
	}

	return !isHere || !slices.ContainsFunc(h.origins, isThere) || slices.ContainsFunc(h.origins, answers)
}

// parties returns the number of members that share an origin, which is 1 if no other may use it.
func (own *ownOrigins) parties(o *lb.Origin) int {
	hosts := hostMap{own.judge.self.Peer, *own.members.Load(), own.judge.Origins()}
	if slices.ContainsFunc(hosts.members, func(m group.Member) bool { return m.ID != hosts.self && hosts.mayUse(m, o) }) {
		return len(hosts.members)
	}

	return 1
}

// streamShare returns how many streams this peer may add to an origin with MaxStreams.
func (own *ownOrigins) streamShare(o *lb.Origin) int {
	return (int(o.MaxStreams) - own.logged[o.ID]) / own.parties(o)
}

// shareLocked returns how many players and added streams this peer may have at an origin while it works alone.
func (st *seating) shareLocked(own *ownOrigins, o *lb.Origin) int {
	policy := st.policy.Load()
	if !policy.Limits.AreStated(o) {
		return fsm.Unlimited
	}

	parties := own.parties(o)
	grant, isKnown := st.grants[o.ID]
	if isKnown && parties > 1 {
		return grant.Alone
	}

	gauge := policy.Gauge(o, own.logged[o.ID], fsm.Load{}, fsm.Scale{Peers: len(*own.members.Load())})

	return cmp.Or(grant.Whole, gauge.Room()) / parties
}

// share is the room at one origin that the leader leaves to silent members.
type share struct{ seats, streams int }

// shareKey names a silent member and an origin.
type shareKey struct {
	peer   string
	origin lb.OriginID
}

// keepShares updates [seatBook.kept]. A share stays as it was when its member fell silent.
func (l *leader) keepShares(context.Context) {
	origins := l.registry.Origins()
	hosts := hostMap{l.group.Self().ID, l.group.Members(), origins}
	silent := slices.DeleteFunc(slices.Clone(hosts.members), func(m group.Member) bool { return m.ID == hosts.self || !l.leases.isSilent(m.ID) })
	before := l.shares
	l.shares = make(map[shareKey]share)
	kept := make(map[lb.OriginID]share)

	for _, m := range silent {
		for _, o := range origins {
			key := shareKey{m.Name, o.ID}
			its, isKnown := before[key]
			if !isKnown {
				its = l.shareOf(m, &o.Origin, len(hosts.members))
			}
			l.shares[key] = its

			if !isKnown && runsAt(&o.Origin, m) {
				l.detector.suspect(o.ID, lb.Verdict{Text: "the peer on its host fell silent"})
			}

			if hosts.mayUse(m, &o.Origin) {
				kept[o.ID] = share{kept[o.ID].seats + its.seats, kept[o.ID].streams + its.streams}
			}
		}
	}

	l.decider.mu.Lock()
	defer l.decider.mu.Unlock()

	l.decider.seats.kept = kept
}

// shareOf returns what a member allows itself at an origin; see streamShare and shareLocked.
func (l *leader) shareOf(m group.Member, o *lb.Origin, members int) (its share) {
	d := l.decider

	l.node.View(func(s *fsm.State) {
		d.mu.Lock()
		defer d.mu.Unlock()

		its.streams = max(int(o.MaxStreams)-s.StreamsOn(o.ID), 0) / members

		if grant, isKnown := d.seats.byPeer.Of(m.ID)[o.ID]; isKnown {
			its.seats = grant.Alone
		} else if d.policy().Limits.AreStated(o) {
			its.seats = max(d.roomLocked(s, o)+d.seats.taken(o.ID), 0) / members
		}
	})

	return its
}

// isSilent reports whether a peer has missed a report.
func (l *leases) isSilent(peer string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	now := time.Now()

	return !l.latest.IsCurrent(peer, now, silentAfter-l.ttl) && l.latest.Listened(now) > silentAfter
}
