//go:build full && linux

package e2e

import (
	"fmt"
	"math/rand/v2"
)

type ticketFault string

const (
	guestsPeerIsCutOff   ticketFault = "the guests' peer is cut off"
	encodersPeerIsCutOff ticketFault = "the encoder's peer is cut off"
	redisIsAway          ticketFault = "Redis is away, and comes back empty"
	freeze               ticketFault = "a peer stands still"
	crash                ticketFault = "a peer is killed, and starts again"
	ownPeerDies          ticketFault = "a peer with clients stays dead"
	thirdPeerDies        ticketFault = "a peer without clients stays dead"
	hotRestarts          ticketFault = "a peer has two hot restarts"
)

var ticketFaults = []ticketFault{
	guestsPeerIsCutOff, encodersPeerIsCutOff, redisIsAway, freeze, crash, ownPeerDies, thirdPeerDies, hotRestarts,
}

type ticketFleet string

const (
	threeWithRaft     ticketFleet = "three peers with Raft"
	twoThatServeAlone ticketFleet = "two peers that may serve alone"
	threeWithRedis    ticketFleet = "three peers with Redis"
)

// peerRole names a peer by what it has at the start. The encoder's peer has viewers too.
type peerRole string

const (
	encodersPeer peerRole = "the encoder's peer"
	guestsPeer   peerRole = "the guests' peer"
	thirdPeer    peerRole = "the third peer"
)

// ticketPlan is what a seed has drawn.
type ticketPlan struct {
	fault ticketFault
	fleet ticketFleet
	guard ticketGuard

	leader   peerRole
	victim   peerRole // of the fault; empty if that is Redis
	nextPeer peerRole // where the next performer arrives

	changesAtOnce  bool // the performers change before the peers have noticed the fault
	expiresInFault bool // the guests' ticket is still valid when the fault begins
	originIsSRS    bool // with its API and quirks; otherwise it has no API, and keeps its HTTP viewers between shows
	saysGoodbye    bool // an encoder sends FCUnpublish, and so gets no grace
}

// drawTicketPlan takes the faults and the guards in turn, so that 24 seeds in a row have each pair of them.
func drawTicketPlan(seed int) ticketPlan {
	// With this salt, the default seeds have each fleet, a frozen peer of guests, and the death of a leader.
	const salt = 330292

	random := rand.New(rand.NewPCG(uint64(seed), salt))
	p := ticketPlan{fault: ticketFaults[seed%len(ticketFaults)], guard: ticketGuards[seed%len(ticketGuards)]}

	switch p.fault {
	case redisIsAway:
		p.fleet = threeWithRedis
	case thirdPeerDies:
		p.fleet = drawOne(random, threeWithRaft, threeWithRedis)
	default:
		p.fleet = drawOne(random, threeWithRaft, twoThatServeAlone, threeWithRedis)
	}

	switch p.fault {
	case redisIsAway:
	case guestsPeerIsCutOff:
		p.victim = guestsPeer
	case encodersPeerIsCutOff:
		p.victim = encodersPeer
	case thirdPeerDies:
		p.victim = thirdPeer
	default:
		p.victim = drawOne(random, encodersPeer, guestsPeer)
	}

	p.leader = drawOne(random, p.roles()...)
	p.nextPeer = drawOne(random, p.roles()...)
	p.originIsSRS = drawOne(random, false, true)
	p.saysGoodbye = drawOne(random, false, true)

	// A peer that stands still for long counts as crashed. After a third peer's death, the guests must first show that they stay.
	p.changesAtOnce = p.fault == freeze
	if p.fault != freeze && p.fault != thirdPeerDies {
		p.changesAtOnce = drawOne(random, false, true)
	}

	// A peer in doubt asks a hook only now and then.
	if p.guard != byHook && !p.changesAtOnce {
		p.expiresInFault = drawOne(random, false, true)
	}

	return p
}

func (p ticketPlan) roles() []peerRole {
	if p.fleet == twoThatServeAlone {
		return []peerRole{encodersPeer, guestsPeer}
	}

	return []peerRole{encodersPeer, guestsPeer, thirdPeer}
}

func (p ticketPlan) isPartition() bool {
	return p.fault == guestsPeerIsCutOff || p.fault == encodersPeerIsCutOff
}

// lacksLog reports whether a peer of a fleet of three runs without the majority or Redis during the fault.
func (p ticketPlan) lacksLog(peer peerRole) bool {
	if p.isPartition() {
		return peer == p.victim
	}

	return p.fault == redisIsAway
}

func (p ticketPlan) String() string {
	return fmt.Sprintf("%s, %s: %s. Victim: %q, leader: %q, bella at %q, at once: %t, expires in the fault: %t, SRS: %t, goodbye: %t",
		p.fleet, p.guard, p.fault, p.victim, p.leader, p.nextPeer, p.changesAtOnce, p.expiresInFault, p.originIsSRS, p.saysGoodbye)
}
