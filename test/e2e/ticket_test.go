//go:build full && linux

package e2e

import (
	"flag"
	"slices"
	"strconv"
	"testing"
	"time"

	"srsx/test/kit/waittest"
)

var (
	ticketSeed  = flag.Int("ticket-seed", 1, "the first seed of the test of tickets")
	ticketSeeds = flag.Int("ticket-seeds", len(ticketFaults), "seeds of the test of tickets; the default has each fault once")
)

const (
	// doubtTime is long enough for the peers to miss a member, or the log.
	doubtTime = 11 * time.Second

	// changeover is the pause between two performers. A peer that is cut off tells them apart by it.
	changeover = time.Second

	// controlPatience is how long the open stream gets to recover during a fault. It may stay dark.
	controlPatience = 10 * time.Second
)

// Anna performs, a fault begins, Bella follows her, and the fault ends. That happens at a guarded stream, and at an
// open one as the control. A guest whose ticket has run out gets no frame of Bella, and no client with valid
// credentials fares worse than its twin at the open stream.
func TestOnlyValidTicketsPlayThroughFaults(t *testing.T) {
	t.Parallel()

	for seed := *ticketSeed; seed < *ticketSeed+*ticketSeeds; seed++ {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			t.Parallel()

			plan := drawTicketPlan(seed)
			t.Log(plan)
			t.Cleanup(func() {
				if t.Failed() {
					t.Logf("replay: go test -tags full ./test/e2e -run OnlyValidTickets -ticket-seed %d -ticket-seeds 1", seed)
				}
			})

			openEvening(t, plan).run()
		})
	}
}

// evening is the run of one seed.
type evening struct {
	ticketPlan

	t       *testing.T
	tickets tickets
	venues  []*venue
	guarded *stage
	open    *stage

	guests   []*diary // with the ticket that runs out
	viewers  []twins  // with a valid ticket
	encoders []twins
}

func openEvening(t *testing.T, plan ticketPlan) *evening {
	t.Helper()

	e := &evening{ticketPlan: plan, t: t}

	guardedVenue := newVenue(t, plan)
	e.tickets = plan.guard.start(t, guardedVenue)
	e.venues = []*venue{guardedVenue}

	// A hook guards all streams of its fleet, so the control needs another one.
	openVenue := guardedVenue
	if plan.guard == byHook {
		openVenue = newVenue(t, plan)
		openVenue.start(t, "")
		e.venues = append(e.venues, openVenue)
	}

	e.guarded = newStage(t, guardedVenue, guardedStream)
	e.open = newStage(t, openVenue, "open")

	return e
}

func (e *evening) run() {
	defer e.judgeDiaries()

	annaLeaves := e.perform("anna", e.tickets.anna, encodersPeer)
	e.requireAllServed("before the fault", "anna")
	e.addViewers("regular")
	expiry := e.admitGuests()
	e.requireAllServed("before the fault", "anna")

	if !e.expiresInFault {
		time.Sleep(time.Until(expiry))
	}

	e.step("the fault begins")
	e.eachVenue((*venue).beginFault)

	if !e.changesAtOnce {
		time.Sleep(max(doubtTime, time.Until(expiry)))
		e.addViewers("latecomer")
		e.compare("during the fault", "anna")
	}

	if e.fault == thirdPeerDies {
		e.requireGuestsStay()
	}

	e.step("anna leaves")
	annaLeaves()
	time.Sleep(changeover)

	e.step("bella arrives")
	arrival := time.Now()
	e.perform("bella", e.tickets.bella, e.nextPeer)
	e.addViewers("first fan")

	if e.fault == freeze {
		// The origin keeps its players, so the next show then waits in the sockets of the frozen peer.
		time.Sleep(freezeTime - changeover)
		waittest.Poll(freezeTime, func() bool { return e.guarded.atOrigin.hasGot("bella", arrival) })
	} else {
		e.excuseHeldViewers()
		e.compare("during the fault", "bella")
	}

	e.step("the fault ends")
	e.eachVenue((*venue).endFault)
	e.requireAllServed("after the fault", "bella")

	for _, pair := range e.viewers {
		pair.guarded.endExcuse()
	}

	e.addViewers("newcomer")
	e.requireAllServed("after the fault", "bella")
	e.awaitGuestsAttempts()
}

func (e *evening) step(what string) {
	e.t.Log(clockOf(time.Now()), what)
}

func (e *evening) eachVenue(do func(*venue, *testing.T)) {
	for _, v := range e.venues {
		do(v, e.t)
	}
}

// perform starts a performer's encoder at both streams.
func (e *evening) perform(performer, query string, at peerRole) (leave func()) {
	guarded, stopGuarded := e.guarded.startEncoder(e.t, performer, query, at)
	open, stopOpen := e.open.startEncoder(e.t, performer, "", at)
	e.encoders = append(e.encoders, twins{guarded: guarded, open: open})

	return func() {
		stopGuarded()
		stopOpen()
	}
}

// addViewers starts a viewer with a valid ticket, and its twin, in each seat.
func (e *evening) addViewers(kind string) {
	for _, s := range allSeats() {
		e.viewers = append(e.viewers, twins{
			seat:    s,
			guarded: e.guarded.startViewer(e.t, kind, e.tickets.valid, s),
			open:    e.open.startViewer(e.t, kind, "", s),
		})
	}
}

// admitGuests starts a guest in each seat, and returns a time at which their ticket has run out.
func (e *evening) admitGuests() time.Time {
	began := time.Now()
	query, runOut := e.tickets.issueShort()

	for _, s := range allSeats() {
		e.guests = append(e.guests, e.guarded.startViewer(e.t, "guest", query, s))
	}

	for _, guest := range e.guests {
		waittest.Eventually(e.t, guest.name+" gets anna", func() bool { return guest.hasGot("anna", began) })
	}

	return runOut()
}

// excuseHeldViewers makes the rule's one exception. Stream keys may be revoked, so a peer without the log holds their
// viewers back when it sees another publisher, unless it may serve alone.
func (e *evening) excuseHeldViewers() {
	if e.guard != byStreamKeys || e.fleet == twoThatServeAlone {
		return
	}

	for _, pair := range e.viewers {
		if e.lacksLog(pair.peer) {
			pair.guarded.beginExcuse()
		}
	}
}

// receivers returns all twins that get frames. The first two are at the origin, and show whether an encoder is on air.
func (e *evening) receivers() []twins {
	return slices.Concat([]twins{{guarded: e.guarded.atOrigin, open: e.open.atOrigin}}, e.viewers)
}
