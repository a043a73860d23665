package replicated

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/liveness"
)

// maxSpareSeats is how many seats a peer gets in advance, so that most players need not wait for the leader.
const maxSpareSeats = 8

var errTwoIDs = errors.New("the origin has restarted, and still has streams under its old id")

// seatClaim replaces a peer's earlier claim. Peers exchange it and its reply as JSON.
type seatClaim struct {
	Peer    string
	Origins map[lb.OriginID]seatNeed
}

type seatNeed struct{ Taken, Waiting int }

type seatReply struct {
	Grants   map[lb.OriginID]seatGrant
	TooEarly bool // the leader has noted the taken seats, and grants no others yet
}

// seatGrant is how many players a peer may have at an origin.
type seatGrant struct {
	Seats int
	Alone int // while no leader answers; it includes an even share of the free seats
	Whole int `json:",omitempty"` // if no other peer had players there
}

// seatBook is the leader's record of its grants. decider.mu guards it.
type seatBook struct {
	byPeer   *group.Reports[map[lb.OriginID]seatGrant]
	byOrigin map[lb.OriginID]int
	// completeAt is when all peers have had the time to claim their seats from this leader.
	completeAt time.Time

	// A peer that is alive and unheard still serves its players, so it keeps an even share of their seats.
	unheard map[string]bool // by node ID
	shares  map[lb.OriginID]int
	// kept replaces those if members may work alone.
	kept map[lb.OriginID]share
}

func newSeatBook() seatBook {
	return seatBook{
		byPeer:   group.NewReports[map[lb.OriginID]seatGrant](time.Time{}),
		byOrigin: make(map[lb.OriginID]int),
		unheard:  make(map[string]bool),
		shares:   make(map[lb.OriginID]int),
	}
}

func (b *seatBook) isComplete() bool { return !time.Now().Before(b.completeAt) }

func (b *seatBook) add(grants map[lb.OriginID]seatGrant, times int) {
	for id, grant := range grants {
		b.byOrigin[id] += times * grant.Seats
		if b.byOrigin[id] == 0 {
			delete(b.byOrigin, id)
		}
	}
}

// expire frees the seats of silent peers, whose players will come back at others.
func (b *seatBook) expire() {
	for _, grants := range b.byPeer.Forget(time.Now(), 0) {
		b.add(grants, -1)
	}
}

// taken returns the seats of all peers at an origin.
func (b *seatBook) taken(id lb.OriginID) int {
	if !b.isComplete() {
		return b.byOrigin[id]
	}

	return b.byOrigin[id] + len(b.unheard)*b.shares[id] + b.kept[id].seats
}

// noteUnheardLocked takes the other peers that should claim seats. A share stays as it is while one is unheard.
func (d *decider) noteUnheardLocked(s *fsm.State, others []group.Member) {
	book := &d.seats

	clear(book.unheard)
	for _, peer := range others {
		if book.byPeer.Of(peer.ID) == nil {
			book.unheard[peer.ID] = true
		}
	}

	if len(book.unheard) == 0 {
		clear(book.shares)
		return
	}

	for o := range s.EachOrigin() {
		if book.shares[o.ID] == 0 && d.policy().Limits.AreStated(o) {
			seats := max(d.roomLocked(s, o)+book.byOrigin[o.ID], 0)
			book.shares[o.ID] = (seats + len(others)) / (len(others) + 1)
		}
	}
}

func (l *leader) handleSeats(claim seatClaim) (reply seatReply) {
	l.node.View(func(s *fsm.State) { reply = l.decider.grantSeats(s, claim) })
	return reply
}

// grantSeats answers a claim. It never takes back a seat that is in use.
func (d *decider) grantSeats(s *fsm.State, claim seatClaim) seatReply {
	d.mu.Lock()
	defer d.mu.Unlock()

	book := &d.seats
	reply := seatReply{Grants: make(map[lb.OriginID]seatGrant), TooEarly: !book.isComplete()}
	book.add(book.byPeer.Of(claim.Peer), -1)
	book.byPeer.Hear(claim.Peer, reply.Grants, time.Now().Add(claimTTL))
	delete(book.unheard, claim.Peer)

	peers := book.byPeer.Len()
	for id, need := range claim.Origins {
		o, _ := s.Origin(id)
		free := d.roomLocked(s, &o) - need.Taken
		for _, old := range d.oldIDs(s, &o) {
			free -= s.StreamsOn(old) + book.byOrigin[old] + claim.Origins[old].Taken
		}

		if reply.TooEarly || free < 0 {
			free = 0
		}

		grant := need.grant(free, peers)
		grant.Whole = d.roomLocked(s, &o) + book.taken(id)
		reply.Grants[id] = grant
	}

	book.add(reply.Grants, 1)

	return reply
}

func (d *decider) roomLocked(s *fsm.State, o *lb.Origin) int {
	gauge := d.policy().Gauge(o, s.StreamsOn(o.ID), d.loadLocked(o.ID), d.ledger.Scale())
	return gauge.Room()
}

// grant serves the waiting players from the free seats. The spare seats of all peers take at most an eighth of the rest.
func (n seatNeed) grant(free, peers int) seatGrant {
	served := min(n.Waiting, free)
	share := (free - served + peers - 1) / peers

	return seatGrant{Seats: n.Taken + served + min(share/8, maxSpareSeats), Alone: n.Taken + served + share}
}

// checkRoomKnownLocked makes a stream wait while the leader cannot tell whether its origin has room, or keeps that for viewers.
func (d *decider) checkRoomKnownLocked(s *fsm.State, id, from lb.OriginID) error {
	o, _ := s.Origin(id)
	if !d.policy().Limits.AreStated(&o) {
		return nil
	}

	if !d.seats.isComplete() && s.StreamsOn(id) > 0 {
		return undecided(errTooEarly)
	}

	if old, _ := s.Origin(from); old.ID != "" && o.IsSameServer(&old) { // its sessions may be there already
		return nil
	}

	hasStreams := func(old lb.OriginID) bool { return s.StreamsOn(old) > 0 }
	if slices.ContainsFunc(d.oldIDs(s, &o), hasStreams) {
		return undecided(errTwoIDs)
	}

	if d.roomLocked(s, &o) <= s.StreamsOn(id)+d.pending.sizes[id] && d.isFleetReturning(s) {
		return fmt.Errorf("%w: %s keeps room for viewers, while other origins may return", fsm.ErrNoRoom, o.Name())
	}

	return nil
}

// isFleetReturning reports whether all origins that are up have just started, and others are still down. The first
// one back would otherwise fill its seats with encoders, and no viewer could watch them.
func (d *decider) isFleetReturning(s *fsm.State) (isAnyMissing bool) {
	origins := s.Origins()

	for _, o := range origins {
		if o.State == lb.Up && d.clock.now().Sub(o.UpSince) >= fleetReturnTime {
			return false
		}

		hasNewID := func(other lb.Origin) bool { return other.State != lb.Down && other.IsSameServer(&o) }
		isAnyMissing = isAnyMissing || (o.State == lb.Down && !slices.ContainsFunc(origins, hasNewID))
	}

	return isAnyMissing
}

// oldIDs returns the earlier ids of a server that has just started. Sessions that were quicker than its
// heartbeat are connected to it, and still count under those.
func (d *decider) oldIDs(s *fsm.State, o *lb.Origin) (ids []lb.OriginID) {
	if d.clock.now().Sub(o.UpSince) >= 2*liveness.ProbeTimeout { // the verdict on the old id may take a whole probe
		return nil
	}

	for other := range s.EachOrigin() {
		if other.UpSince.Before(o.UpSince) && o.IsSameServer(other) {
			ids = append(ids, other.ID)
		}
	}

	return ids
}
