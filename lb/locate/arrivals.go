package locate

import (
	"net/netip"
	"time"

	"srsx/lb"
)

// A peer never probes an edge's public address: it may be unable to reach that, and an edge could name any host. It
// watches whether its redirects arrive. A client may ignore them on purpose, so one client only bars itself, and a
// single arrival clears the edge.
const (
	ownMisses     = 3 // redirects of one client, after which it is sent elsewhere
	missedClients = 5 // after which the edge is unreached
	maxMissed     = 4096
)

// misses has the redirects to one listener of an edge, since a viewer last arrived there.
type misses struct {
	byClient map[netip.Prefix]streak
	clients  streak // counts each client once
}

// streak counts events.
type streak struct {
	count    int
	last     time.Time
	complete time.Time // when the count reached its limit
}

func (s streak) next(limit int, now time.Time) streak {
	s.count++
	s.last = now
	if s.count == limit {
		s.complete = now
	}

	return s
}

// holds reports whether enough viewers have had time to arrive, and the last one was sent within some time.
func (s streak) holds(within time.Duration, now time.Time) bool {
	return !s.complete.IsZero() && now.Sub(s.complete) > missedTime && now.Sub(s.last) < within
}

// NoteSent records a redirect to the listener of an edge.
func (b *Board) NoteSent(name, listener string, client netip.Addr, now time.Time) {
	e := b.find(name)
	if e == nil || e.Arrivals == nil {
		return
	}

	m := e.missed[listener]
	if m.byClient == nil || len(m.byClient) == maxMissed {
		m.byClient = make(map[netip.Prefix]streak)
	}

	own, isKnown := m.byClient[siteOf(client)]
	if !isKnown {
		m.clients = m.clients.next(missedClients, now)
	}

	m.byClient[siteOf(client)] = own.next(ownMisses, now)
	e.missed[listener] = m
}

// bars reports whether a client must go elsewhere. From time to time a new client may try an unreached edge.
func (m misses) bars(client netip.Addr, now time.Time) bool {
	return m.clients.holds(trialInterval, now) || m.byClient[siteOf(client)].holds(missMemory, now)
}

// unreachedListener returns a listener at which this peer's viewers do not arrive, or "".
func (e *edge) unreachedListener(now time.Time) string {
	for _, listener := range lb.SpeaksHTTP.Names() {
		if e.missed[listener].clients.holds(missMemory, now) {
			return listener
		}
	}

	return ""
}

// siteOf returns the addresses that one customer may have: one of IPv4, or a /48 of IPv6 (RFC 6177).
func siteOf(client netip.Addr) netip.Prefix {
	client = client.Unmap()
	site, _ := client.Prefix(min(client.BitLen(), 48)) // within its length

	return site
}

// NoteSent records that this peer has redirected a viewer to an edge.
func (l *Locator) NoteSent(edge, listener string, client netip.Addr) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.board.NoteSent(edge, listener, client, time.Now())
}
