// Package load is the leader's account of what the origins carry. Peers report their sessions by
// stream, and the [Ledger] books each stream on the origins of its placement. So a stream that moves takes
// its load along at once, without a new report.
package load

import (
	"cmp"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/group"
)

// YoungAge is how long a new stream counts as at least a typical one, because its audience is still arriving.
const YoungAge = 30 * time.Second

// State is the replicated state, or a snapshot of it.
type State interface {
	Placement(stream lb.Stream) (lb.Placement, bool)
}

// Ledger is not safe for concurrent use.
type Ledger struct {
	streams map[lb.Stream]*stream
	origins map[lb.OriginID]*origin
	peers   *group.Reports[*peer]
	scale   fsm.Scale
}

type stream struct {
	uses   []use   // one for each peer that has sessions
	shares []share // what is booked on each origin of its placement
	young  bool    // see YoungAge
}

type use struct {
	lb.StreamUsage

	peer   string
	report uint64 // number of the peer's report that had it
}

type share struct {
	origin   lb.OriginID
	usage    fsm.Usage
	expected float64
}

type origin struct {
	fsm.Load

	reportedAt time.Time
	// exceeded means that it has had more connections than the default of its kind allows.
	exceeded bool
	reserved map[lb.Stream]fsm.Usage
}

// NewLedger returns an empty ledger.
func NewLedger() *Ledger {
	return &Ledger{streams: make(map[lb.Stream]*stream), origins: make(map[lb.OriginID]*origin), peers: group.NewReports[*peer](time.Time{})}
}

// Of returns the load of an origin, without [fsm.Load.Pending].
func (l *Ledger) Of(id lb.OriginID) fsm.Load {
	if o := l.origins[id]; o != nil {
		return o.Load
	}
	return fsm.Load{}
}

// Scale returns the fleet's averages, as of the last [Ledger.Refresh].
func (l *Ledger) Scale() fsm.Scale { return l.scale }

// Running returns the usage of a stream that has sessions.
func (l *Ledger) Running(name lb.Stream) (fsm.Usage, bool) {
	s := l.streams[name]
	if s == nil || len(s.uses) == 0 {
		return fsm.Usage{}, false
	}
	publisher, players := s.usage()
	return publisher.Plus(players), true
}

// usage counts a publisher that has no session too: the stream is found, or about to get one.
func (s *stream) usage() (publisher, players fsm.Usage) {
	publisher.Connections = 1
	for _, u := range s.uses {
		publisher.Bandwidth = max(publisher.Bandwidth, float64(u.Received))
		players = players.Plus(fsm.Usage{Connections: float64(u.Players), Bandwidth: float64(u.Sent)})
	}
	return publisher, players
}

func (l *Ledger) origin(id lb.OriginID) *origin {
	if l.origins[id] == nil {
		l.origins[id] = &origin{}
	}
	return l.origins[id]
}

// Reserve books a running stream on the origin that was chosen for it, until [Ledger.Release].
func (l *Ledger) Reserve(name lb.Stream, id lb.OriginID) {
	usage, running := l.Running(name)
	if !running {
		return
	}
	l.Release(name, id)
	o := l.origin(id)
	if o.reserved == nil {
		o.reserved = make(map[lb.Stream]fsm.Usage)
	}
	o.reserved[name] = usage
	o.book(share{usage: usage}, 1)
	o.Shifted = o.Shifted.Plus(usage)
}

// Release ends a reservation, if there is one.
func (l *Ledger) Release(name lb.Stream, id lb.OriginID) {
	o := l.origins[id]
	if o == nil {
		return
	}
	if usage, reserved := o.reserved[name]; reserved {
		delete(o.reserved, name)
		o.book(share{usage: usage}, -1)
		o.Shifted = o.Shifted.Plus(usage.Times(-1))
	}
}

// book adds a share n times.
func (o *origin) book(s share, n int) {
	o.Measured += n
	o.Usage = o.Usage.Plus(s.usage.Times(float64(n)))
	o.Expected += s.expected * float64(n)
	if o.Measured == 0 { // drops rounding errors, so that empty origins tie
		o.Usage = fsm.Usage{}
		o.Expected = 0
	}
}

// Observe follows a change that has been applied to the state.
func (l *Ledger) Observe(state State, change fsm.Change, now time.Time) {
	switch change.Kind {
	case fsm.OriginRemoved:
		delete(l.origins, change.Origin)
	case fsm.OriginWentDown:
		l.origin(change.Origin).forgetReport()
	default:
		keepsOrigins := change.Kind == fsm.Held || change.Kind == fsm.Published || change.Kind == fsm.Unpublished
		if !change.Stream.IsZero() && !keepsOrigins {
			l.observeStream(state, change, now)
		}
	}
}

func (l *Ledger) observeStream(state State, change fsm.Change, now time.Time) {
	s := l.streams[change.Stream]
	if s == nil {
		if change.Kind == fsm.Placed {
			l.origin(change.Origin).Shifted.Connections++
		}
		return
	}
	l.Release(change.Stream, change.Origin)
	l.shift(s, -1)
	l.rebook(state, change.Stream, s, now)
	l.shift(s, 1)
}

func (l *Ledger) shift(s *stream, n float64) {
	for _, booked := range s.shares {
		if o := l.origins[booked.origin]; o != nil {
			o.Shifted = o.Shifted.Plus(booked.usage.Times(n))
		}
	}
}

// Restore books all streams again, after a snapshot has replaced the state.
func (l *Ledger) Restore(state State, now time.Time) {
	for name, s := range l.streams {
		l.rebook(state, name, s, now)
	}
}

// rebook books a stream on the origins that it has now. Each gets the publisher, and they share the
// players. A move counts as complete from its start.
func (l *Ledger) rebook(state State, name lb.Stream, s *stream, now time.Time) {
	for _, booked := range s.shares {
		if o := l.origins[booked.origin]; o != nil {
			o.book(booked, -1)
		}
	}
	s.shares = s.shares[:0]
	p, placed := state.Placement(name)
	if !placed {
		if len(s.uses) == 0 {
			delete(l.streams, name)
		}
		return
	}
	staying, leaving := Destinations(&p)
	publisher, players := s.usage()
	each := share{usage: publisher.Plus(players.Times(1 / float64(len(staying))))}
	s.young = now.Sub(p.PlacedAt) < YoungAge
	if s.young {
		each.expected = max(l.scale.Typical-each.usage.Connections, 0)
	}
	for _, each.origin = range staying {
		s.shares = append(s.shares, each)
	}
	for _, id := range leaving {
		s.shares = append(s.shares, share{origin: id})
	}
	for _, booked := range s.shares {
		l.origin(booked.origin).book(booked, 1)
	}
}

// Destinations divides the origins of a placement by whether they have the stream once its move is over.
func Destinations(p *lb.Placement) (staying, leaving []lb.OriginID) {
	staying = []lb.OriginID{p.Origin}
	var replaced lb.OriginID
	for _, c := range p.Copies {
		if c.State == lb.Leaving {
			leaving = append(leaving, c.Origin)
			continue
		}
		staying = append(staying, c.Origin)
		replaced = cmp.Or(replaced, c.Replaces)
	}
	if i := slices.Index(staying, replaced); i >= 0 {
		staying = slices.Delete(staying, i, i+1)
		leaving = append(leaving, replaced)
	}
	return staying, leaving
}
