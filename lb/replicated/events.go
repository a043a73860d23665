package replicated

import (
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

const (
	journalLength = 8192 // events for History
	maxEndings    = 8192 // events for Endings
	eventBuffer   = 1024 // events that a subscriber may lag behind
)

// eventKinds lists the changes that subscribers see.
var eventKinds = map[fsm.ChangeKind]lb.EventKind{ //nolint:gochecknoglobals // a constant table
	fsm.Placed:         lb.StreamPlaced,
	fsm.Replaced:       lb.StreamReplaced,
	fsm.Moved:          lb.StreamMoved,
	fsm.Forgotten:      lb.StreamForgotten,
	fsm.Released:       lb.StreamReleased,
	fsm.Published:      lb.StreamPublished,
	fsm.Unpublished:    lb.StreamUnpublish,
	fsm.Promoted:       lb.StreamPromoted,
	fsm.CopyJoining:    lb.CopyJoining,
	fsm.CopyLive:       lb.CopyLive,
	fsm.CopyLeaving:    lb.CopyLeaving,
	fsm.CopyDropped:    lb.CopyDropped,
	fsm.OriginCameUp:   lb.OriginUp,
	fsm.OriginWentDown: lb.OriginDown,
	fsm.OriginDrains:   lb.OriginDraining,
	fsm.OriginDrained:  lb.OriginDrained,
	fsm.OriginRemoved:  lb.OriginRemoved,
}

// journal stores recent events and delivers new ones. Guarded by replica.mu.
type journal struct {
	ring        []lb.Event
	oldest      int        // position in ring
	endings     []lb.Event // separate, because a busy cluster overwrites the ring quickly
	subscribers map[chan lb.Event]bool
	closed      bool
}

func (j *journal) add(c fsm.Change, at time.Time) {
	kind, visible := eventKinds[c.Kind]
	if !visible {
		return
	}

	if c.Kind == fsm.OriginWentDown {
		c.Reason = lb.DecodeVerdict(c.Reason).Text
	}

	if c.Kind == fsm.Moved && j.undoesFailover(c) {
		c.Reason = "failover called off"
	}

	j.addEvent(lb.Event{At: at, Kind: kind, Stream: c.Stream, Origin: c.Origin, From: c.From, Generation: c.Generation, Reason: c.Reason})
}

// undoesFailover reports whether a move returns a stream to an origin from which it has failed over without
// its publisher. The command has no reason of its own.
func (j *journal) undoesFailover(move fsm.Change) bool {
	for age := range len(j.ring) {
		e := &j.ring[(j.oldest+len(j.ring)-1-age)%len(j.ring)]
		if e.Stream != move.Stream {
			continue
		}

		if e.Kind == lb.StreamReplaced && e.From == move.Origin {
			return true
		}

		if e.Kind == lb.StreamPublished || e.Kind == lb.StreamMoved {
			return false
		}
	}

	return false
}

func (j *journal) addEvent(e lb.Event) {
	if len(j.ring) < journalLength {
		j.ring = append(j.ring, e)
	} else {
		j.ring[j.oldest] = e
		j.oldest = (j.oldest + 1) % journalLength
	}

	j.addEnding(e)
	for events := range j.subscribers {
		select {
		case events <- e:
		default:
			j.unsubscribe(events) // too slow; it must resync
		}
	}
}

// addEnding stores e if it ends sessions.
func (j *journal) addEnding(e lb.Event) {
	endsSessions := e.Kind == lb.StreamMoved || e.Kind == lb.StreamForgotten || e.Kind == lb.OriginDrained || e.Kind == lb.OriginRemoved
	if !endsSessions {
		return
	}

	if len(j.endings) >= maxEndings {
		j.endings = j.endings[1:]
	}

	e.At = time.Time{}
	e.Reason = ""
	j.endings = append(j.endings, e)
}

func (j *journal) unsubscribe(events chan lb.Event) {
	if j.subscribers[events] {
		delete(j.subscribers, events)
		close(events)
	}
}

func (j *journal) unsubscribeAll() {
	for events := range j.subscribers {
		j.unsubscribe(events)
	}
}

// Events implements lb.Balancer.
func (r *replica) Events() (events <-chan lb.Event, cancel func()) {
	r.mu.Lock()
	defer r.mu.Unlock()

	c := make(chan lb.Event, eventBuffer)
	r.journal.subscribers[c] = true
	if r.journal.closed {
		r.journal.unsubscribe(c)
	}

	return c, func() {
		r.mu.Lock()
		defer r.mu.Unlock()

		r.journal.unsubscribe(c)
	}
}

func (r *replica) closeEvents() {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.journal.closed = true
	r.journal.unsubscribeAll()
}

// History implements lb.Balancer.
func (r *replica) History(s lb.Stream) (events []lb.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()

	j := &r.journal
	for i := range j.ring {
		if e := j.ring[(j.oldest+i)%len(j.ring)]; e.Stream == s {
			events = append(events, e)
		}
	}

	return events
}

// Endings implements lb.Balancer.
func (r *replica) Endings() []lb.Event {
	r.mu.Lock()
	defer r.mu.Unlock()

	return slices.Clone(r.journal.endings)
}

// mergeEndings adds the endings that this peer missed by installing a snapshot. If
// there are any, it ends all subscriptions, so that subscribers read Endings again.
func (r *replica) mergeEndings(endings []lb.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()

	known := make(map[lb.Event]bool)
	for _, e := range r.journal.endings {
		known[e] = true
	}

	for _, e := range endings {
		e.At = (time.Time{})
		if known[e] {
			continue
		}

		r.journal.addEnding(e)
		r.journal.unsubscribeAll()
		s := r.sessions[e.Stream]
		if e.Kind != lb.StreamForgotten || s == nil || s.generation > e.Generation {
			continue
		}

		// As in publish, unless a backup has restored the placement since.
		if p, _, _ := r.Lookup(e.Stream); p.Generation != s.generation {
			delete(r.sessions, e.Stream)
		}
	}
}

func (r *replica) announceSuspects(suspects []lb.SuspectStream, at time.Time) {
	for _, found := range suspects {
		r.mu.Lock()
		r.journal.addEvent(lb.Event{At: at, Kind: lb.StreamSuspected, Stream: found.Stream, Reason: found.Reason()})
		r.mu.Unlock()
	}
}
