package load

import (
	"maps"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// originReportTTL is how long an origin's own report counts. SRS sends one every ten seconds.
const originReportTTL = time.Minute

// Report is what a peer observes. Peers exchange it as JSON, so its field names must not change.
type Report struct {
	Peer    string
	Streams []lb.StreamUsage `json:",omitempty"`
	Ejected []lb.OriginID    `json:",omitempty"`
	// RoundTrips replaces the earlier ones, unless it is nil.
	RoundTrips map[lb.OriginID]time.Duration
	// TTL is the time after which the leader forgets the report.
	TTL time.Duration
}

type peer struct {
	id         string
	reports    uint64
	streams    []lb.Stream
	ejected    []lb.OriginID
	roundTrips map[lb.OriginID]time.Duration // not changed, only replaced; nil: not reported yet
}

// Record replaces a peer's earlier report.
func (l *Ledger) Record(state State, r Report, now time.Time) {
	p := l.peers.Of(r.Peer)
	if p == nil {
		p = &peer{id: r.Peer}
	}

	l.peers.Hear(r.Peer, p, now.Add(r.TTL))
	p.ejected = r.Ejected
	if r.RoundTrips != nil {
		p.roundTrips = r.RoundTrips
	}

	l.replaceUses(state, p, r.Streams, now)
}

// replaceUses books the sessions of a peer in place of those that it has reported before.
func (l *Ledger) replaceUses(state State, p *peer, usages []lb.StreamUsage, now time.Time) {
	p.reports++
	earlier := p.streams
	p.streams = make([]lb.Stream, len(usages))
	for i, usage := range usages {
		p.streams[i] = usage.Stream
		s := l.streams[usage.Stream]
		if s == nil {
			s = &stream{}
			l.streams[usage.Stream] = s
		}

		s.uses = slices.DeleteFunc(s.uses, func(u use) bool { return u.peer == p.id })
		s.uses = append(s.uses, use{usage, p.id, p.reports})
		l.rebook(state, usage.Stream, s, now)
	}

	isOutdated := func(u use) bool { return u.peer == p.id && u.report != p.reports }
	for _, name := range earlier {
		if s := l.streams[name]; s != nil && slices.ContainsFunc(s.uses, isOutdated) {
			s.uses = slices.DeleteFunc(s.uses, isOutdated)
			l.rebook(state, name, s, now)
		}
	}
}

// RecordFixed notes that a peer has got a session that cannot move, until its next report.
func (l *Ledger) RecordFixed(peerID string, name lb.Stream) {
	p := l.peers.Of(peerID)
	s := l.streams[name]
	if p == nil || s == nil {
		return // without these reports the stream does not move anyway
	}

	i := slices.IndexFunc(s.uses, func(u use) bool { return u.peer == peerID })
	if i < 0 {
		i = len(s.uses)
		s.uses = append(s.uses, use{lb.StreamUsage{Stream: name}, peerID, p.reports})
		p.streams = append(p.streams, name)
	}

	s.uses[i].Fixed = true
}

// RecordOrigin replaces what an origin has said about itself.
func (l *Ledger) RecordOrigin(id lb.OriginID, reported lb.Load, now time.Time) {
	o := l.origin(id)
	o.reportedAt = now
	o.CPUPercent = max(reported.CPUPercent, 0.001) // an idle origin reports 0, which would mean unknown
	o.HostCPUPercent = reported.HostCPUPercent
	o.Connections = float64(reported.Connections)
	o.Shifted = fsm.Usage{}
	if reported.DefaultMaxConnections > 0 && reported.Connections > reported.DefaultMaxConnections {
		o.exceeded = true
	}

	o.MaxConnections = float64(reported.DefaultMaxConnections)
	if o.exceeded {
		o.MaxConnections = 0
	}
}

func (o *origin) forgetReport() {
	o.Load = fsm.Load{Measured: o.Measured, Usage: o.Usage, Expected: o.Expected}
	o.reportedAt = time.Time{}
}

// Refresh drops the reports that are too old, and renews the [Ledger.Scale]. Call it every few seconds.
// peers is the number of members. They all check the origins, also one whose reports do not arrive.
func (l *Ledger) Refresh(state State, now time.Time, peers int) {
	for _, p := range l.peers.Forget(now, 0) {
		l.replaceUses(state, p, nil, now)
	}

	const minDemand = 10 // below it, an origin's CPU says little about its streams
	var total fsm.Usage
	var cpu, demand float64
	for _, id := range slices.Sorted(maps.Keys(l.origins)) { // in order, so that the sums are repeatable
		o := l.origins[id]
		if now.Sub(o.reportedAt) > originReportTTL {
			o.forgetReport()
		}

		total = total.Plus(o.Usage)
		if reported := l.scale.Demand(o.Usage.Plus(o.Shifted.Times(-1))); reported >= minDemand && o.CPUPercent > 0 {
			cpu += min(o.CPUPercent, 100)
			demand += reported
		}
	}

	l.scale = fsm.Scale{Typical: l.medianConnections(), Bitrate: total.Bandwidth / max(total.Connections, 1), CPUCost: cpu / max(demand, 1)}
	l.scale.Peers = max(l.peers.Len(), peers)
}

// medianConnections takes a sample of the streams that have their audience.
func (l *Ledger) medianConnections() float64 {
	const sampleSize = 1001
	var sample []float64
	for _, s := range l.streams {
		if len(sample) == sampleSize {
			break
		}

		if len(s.uses) > 0 && len(s.shares) > 0 && !s.young {
			sample = append(sample, s.shares[0].usage.Connections)
		}
	}

	if len(sample) == 0 {
		return 1
	}

	slices.Sort(sample)
	return max(sample[(len(sample)-1)/2], 1)
}

// RoundTrips returns those from a peer to the origins, or nil. The caller must not change them.
func (l *Ledger) RoundTrips(peerID string) map[lb.OriginID]time.Duration {
	if p := l.peers.Of(peerID); p != nil {
		return p.roundTrips
	}

	return nil
}

// Publisher returns the peer that has a stream's publisher.
func (l *Ledger) Publisher(name lb.Stream) (peerID string, known bool) {
	if s := l.streams[name]; s != nil {
		for _, u := range s.uses {
			if u.Published {
				return u.peer, true
			}
		}
	}

	return "", false
}

// Ejected returns the origins that at least one peer avoids.
func (l *Ledger) Ejected() map[lb.OriginID]bool {
	ejected := make(map[lb.OriginID]bool)
	for _, p := range l.peers.All() {
		for _, id := range p.ejected {
			ejected[id] = true
		}
	}

	return ejected
}

// ShareOn returns what is booked on an origin for a stream.
func (l *Ledger) ShareOn(name lb.Stream, id lb.OriginID) fsm.Usage {
	if s := l.streams[name]; s != nil {
		for _, booked := range s.shares {
			if booked.origin == id {
				return booked.usage
			}
		}
	}

	return fsm.Usage{Connections: 1}
}

// The results of [Ledger.Obstacle], as operators see them.
const (
	Found       = "it came to its origin without srsx"
	Unpublished = "it has no publisher"
	Moving      = "it is changing origins"
	Fixed       = "a client cannot follow it"
	Unmeasured  = "a peer has not reported its clients"
)

// Obstacle says why a stream cannot move now without the risk of a cut, or returns "".
func (l *Ledger) Obstacle(p *lb.Placement) string {
	_, hasPublisher := l.Publisher(p.Stream)
	isSilent := func(h lb.Holder) bool { return l.peers.Of(h.Peer) == nil }
	switch {
	case p.Found():
		return Found
	case !p.Publishing:
		return Unpublished
	case l.IsFixed(p.Stream):
		return Fixed
	case slices.ContainsFunc(p.Copies, func(c lb.Copy) bool { return c.State != lb.Live }):
		return Moving
	case !hasPublisher, slices.ContainsFunc(p.Holders, isSilent):
		return Unmeasured
	default:
		return ""
	}
}

// Needs is what the sessions of a stream need of its next origin. See [lb.StreamUsage] for the fields.
type Needs struct {
	NeedsKind, BoundToKind bool
	PlaysHLS               bool
	Source                 lb.Protocol
	Plays                  lb.Protocols
	Seats                  int
}

// Needs sums up the reports of all peers.
func (l *Ledger) Needs(name lb.Stream) (n Needs) {
	s := l.streams[name]
	if s == nil {
		return n
	}

	for _, u := range s.uses {
		n.NeedsKind = n.NeedsKind || u.NeedsKind
		n.BoundToKind = n.BoundToKind || u.BoundToKind
		n.PlaysHLS = n.PlaysHLS || u.PlaysHLS
		n.Plays |= u.Plays
		n.Seats += u.Seats
		if u.Published {
			n.Source = u.Source
		}
	}
	return n
}

// Peers returns the number of peers that report.
func (l *Ledger) Peers() int { return l.peers.Len() }

// IsFixed reports whether a stream has a session that cannot follow it to another origin.
func (l *Ledger) IsFixed(name lb.Stream) bool {
	s := l.streams[name]
	return s != nil && slices.ContainsFunc(s.uses, func(u use) bool { return u.Fixed })
}
