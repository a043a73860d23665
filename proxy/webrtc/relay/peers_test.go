package relay

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/test/kit/waittest"
)

// The stream is learned from the peers, or by finding its hash among the placements.
func TestFlowOfAnotherPeerGetsASession(t *testing.T) {
	for name, known := range map[string]bool{"a peer knows it": true, "no peer knows it": false} {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t, "127.0.0.1:0", Config{})
			ticket := b.ticket(true)
			if known {
				remote := ticket
				remote.Kind = "whip"
				answer, _ := json.Marshal(remote)
				b.setPeers(func([]byte) []byte { return answer })
			}
			b.lb.place(lb.Stream{VHost: "v", App: "live", Name: "other"})
			b.join(t, b.client(t), ticket)
			waittest.Eventually(t, "a session is opened", func() bool { return len(b.lb.opened()) == 1 })
			s := b.lb.opened()[0]
			if r := s.request; r.Stream != stream || !r.Publish || r.Kind != "whip" || r.Protocol != lb.RTC || !r.Client.IsValid() {
				t.Errorf("the session is for %+v; want the stream's publisher", r)
			}
			b.advance(31 * time.Second)
			b.sweepNow()
			requireEnd(t, s, errIdle)
		})
	}
}

// A refusal of the router ends the flow.
func TestFlowOfAnotherPeerCountsAgainstLimits(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	b.lb.refuse(fmt.Errorf("open: %w", &proxy.LimitError{Limit: "sessions per address"}))
	b.client(t).send(check(t, b.ticket(true)))
	requireNoState(t, b)
}

// joinUnplaced connects a player whose stream has left its origin, as after a restart of its peer.
func (b *fixture) joinUnplaced(t *testing.T) (c *client, at netip.AddrPort) {
	t.Helper()

	b.lb.mu.Lock()
	clear(b.lb.placed)
	b.lb.mu.Unlock()

	c = b.client(t)

	return c, b.join(t, c, b.ticket(false))
}

// The next show may begin at that origin.
func TestGuardedMediaWaitsForTheSession(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{GuardsPlaying: func() bool { return true }})
	c, at := b.joinUnplaced(t)

	handshake := append([]byte{22}, random(20)...)
	b.originSends(t, at, media(100))
	b.originSends(t, at, handshake)
	if got, _ := receive(t, c.conn); !bytes.Equal(got, handshake) {
		t.Fatal("a player without a session gets media")
	}

	b.lb.place(stream)
	waittest.Eventually(t, "the admitted player gets media", func() bool {
		b.originSends(t, at, media(100))
		b.originSends(t, at, handshake)
		got, _ := receive(t, c.conn)

		return !bytes.Equal(got, handshake)
	})
}

func TestPlayerWithoutASessionEndsWithItsMedia(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	c, at := b.joinUnplaced(t)

	for range 3 {
		b.originSends(t, at, media(100))
		b.originSends(t, at, media(100)) // by its arrival, the first is counted
		receive(t, c.conn)
		receive(t, c.conn)

		b.advance(strayTimeout - time.Second)
		b.sweepNow()
	}

	for range 2 {
		b.advance(strayTimeout + time.Second)
		b.sweepNow()
	}

	requireNoState(t, b)
}

// Placing the stream could send it to another origin.
func TestFlowPlacesNothing(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	ticket := b.ticket(true)
	answer, _ := json.Marshal(ticket)
	b.setPeers(func([]byte) []byte { return answer })
	b.lb.mu.Lock()
	clear(b.lb.placed)
	b.lb.mu.Unlock()
	b.join(t, b.client(t), ticket)
	<-b.asked
	b.mu.RLock()
	var f *flow
	for f = range b.open {
	}
	b.mu.RUnlock()
	waittest.Eventually(t, "the flow has learnt of its stream", func() bool { _, ok := f.request(); return ok })
	if n := len(b.lb.opened()); n != 0 {
		t.Errorf("%d sessions were opened; want none", n)
	}
}

func TestUnknownUfragIsAskedOnce(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	ticket := b.unroutedTicket(true)
	answer, _ := json.Marshal(ticket)
	b.setPeers(func(q []byte) []byte {
		if strings.Contains(string(q), ticket.Ufrag) {
			return answer
		}
		return nil
	})
	c := b.client(t)
	unknown := ticket
	unknown.Ufrag = "unknown1"
	for range 50 {
		c.send(check(t, unknown))
	}
	waittest.Eventually(t, "50 checks are dropped", func() bool { return b.dropped(dropUnknown) == 50 })
	if first := <-b.asked; !strings.Contains(first, unknown.Ufrag) {
		t.Errorf("the peers were asked %s; want %s", first, unknown.Ufrag)
	}
	// ICE retransmits, and a later check finds the ticket.
	waittest.Eventually(t, "the session of another peer has its flow here", func() bool {
		c.send(check(t, ticket))
		return b.Flows() == 1
	})
	if q := <-b.asked; !strings.Contains(q, `"find":"`+ticket.Ufrag+`"`) {
		t.Errorf("asked %s; want the ufrag", q)
	}
	for len(b.asked) > 0 {
		if again := <-b.asked; strings.Contains(again, unknown.Ufrag) {
			t.Errorf("the peers were asked twice about one ufrag: %s", again)
		}
	}
}

func TestLookupsAreRateLimited(t *testing.T) {
	a := newLookupLimiter()
	now := time.Now()
	asked := func(addrs, each int) (n int) {
		for i := range addrs {
			for j := range each {
				if a.allow(fmt.Appendf(nil, "ufrag%d-%d-%d", i, j, now.UnixNano()), addrOf(i), now) {
					n++
				}
			}
		}
		return n
	}
	if n := asked(1, 1000); n != lookupsPerAddr {
		t.Errorf("one address: %d lookups in a second; want %d", n, lookupsPerAddr)
	}
	if n := asked(1000, 3); n != lookupBurst-lookupsPerAddr {
		t.Errorf("a thousand addresses: %d lookups; want the rest of the burst, %d", n, lookupBurst-lookupsPerAddr)
	}
	now = now.Add(time.Second)
	if n := asked(1000, 3); n != lookupRate {
		t.Errorf("a second later: %d lookups; want %d", n, lookupRate)
	}
	for range 2 * maxUnknown / lookupRate {
		now = now.Add(time.Second)
		asked(2*lookupRate, 1)
	}
	if n := len(a.unknown); n > maxUnknown || n > lookupRate*int(unknownTTL/time.Second)+lookupBurst {
		t.Errorf("%d ufrags are remembered", n)
	}
}

func TestPeerReturnsKnownTickets(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	find := func(name string) (t Ticket, ok bool) {
		answer := b.Answer([]byte(`{"topic":"webrtc","find":"` + name + `"}`))
		return t, json.Unmarshal(answer, &t) == nil
	}
	waits := b.unroutedTicket(true)
	runs := b.ticket(false)
	s := b.expect(t, waits)
	b.join(t, b.client(t), runs)
	for _, want := range []Ticket{waits, runs} {
		if got, ok := find(want.Ufrag); !ok || got.Password != want.Password || got.ID != want.ID {
			t.Errorf("find %s = %+v, %v; want its ticket", want.Ufrag, got, ok)
		}
	}
	if _, ok := find("nothing0"); ok {
		t.Error("an unknown ufrag is answered")
	}
	for _, garbage := range []string{"", "{", "[]", "null", `{"topic":"webrtc","find":7}`, strings.Repeat("[", 100_000)} {
		if answer := b.Answer([]byte(garbage)); answer != nil {
			t.Errorf("Answer to %.20q = %q; want nothing", garbage, answer)
		}
	}
	// The other peer has the media now, and holds the stream.
	b.sweep(time.Now().Add(handoverGrace + time.Second))
	requireEnd(t, s, errNoMedia)
	b.Answer([]byte(`{"topic":"webrtc","ended":"` + runs.ID + `"}`))
	requireNoState(t, b)
}

func TestConcurrentStreamSearches(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	for n := range 100 {
		b.lb.place(lb.Stream{VHost: "v", App: "live", Name: strconv.Itoa(n)})
	}
	type found struct {
		stream lb.Stream
		ok     bool
	}
	results := make(chan found, 100)
	for n := range 100 {
		go func() {
			s := lb.Stream{VHost: "v", App: "live", Name: strconv.Itoa(n)}
			got := b.streams.find(streamKey{"o", HashStream(s)})
			results <- found{got, got == s}
		}()
	}
	for range 100 {
		if r := <-results; !r.ok {
			t.Errorf("found %v", r.stream)
		}
	}
	if s := b.streams.find(streamKey{"o", StreamHash{1}}); !s.IsZero() {
		t.Errorf("found %v for an unknown hash", s)
	}
	if s := b.streams.find(streamKey{"p", HashStream(stream)}); !s.IsZero() {
		t.Errorf("found %v on another origin", s)
	}
}

func TestWaitingSearchesShareOneScan(t *testing.T) {
	const searches = 20
	scans := 0
	finder := streamFinder{list: func(lb.ListQuery) ([]lb.Placement, int) {
		scans++
		return nil, 0
	}}
	finder.scanning.Lock() // an earlier scan is running
	var searching sync.WaitGroup
	for n := range byte(searches) {
		searching.Go(func() { finder.find(streamKey{"o", StreamHash{n}}) })
	}
	waittest.Eventually(t, "all searches join the batch", func() bool {
		finder.mu.Lock()
		defer finder.mu.Unlock()
		return finder.next != nil && len(finder.next.streams) == searches
	})
	finder.scanning.Unlock()
	searching.Wait()
	finder.find(streamKey{})
	if scans != 2 {
		t.Errorf("%d scans; want one for the batch and one for the later search", scans)
	}
}

func (b *fixture) requireAsked(t *testing.T, message string, about ...lb.Stream) {
	t.Helper()
	waittest.Eventually(t, "the peers get "+message, func() bool { return len(b.asked) > 0 })
	if got, want := <-b.asked, fmt.Sprint(message, about); got != want {
		t.Errorf("the peers got %s; want %s", got, want)
	}
}

func TestTicketIsSoughtAtTheHoldersFirst(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	ticket := b.ticket(true)
	b.join(t, b.client(t), ticket)
	b.requireAsked(t, `{"find":"`+ticket.Ufrag+`"}`, stream)
	b.requireAsked(t, `{"find":"`+ticket.Ufrag+`"}`)
}

func TestOnlyAKickIsAnnouncedToAllPeers(t *testing.T) {
	for cause, about := range map[error][]lb.Stream{proxy.ErrKicked: nil, proxy.ErrMoved: {stream}} {
		b := newFixture(t, "127.0.0.1:0", Config{})
		ticket := b.ticket(false)
		b.expect(t, ticket).cancel(cause)
		b.requireAsked(t, `{"ended":"`+ticket.ID+`"}`, about...)
	}
}

// A page may ask any peer before it publishes again.
func TestOtherPeersLearnThatAPublisherWasKicked(t *testing.T) {
	other := newFixture(t, "127.0.0.1:0", Config{})
	b := newFixture(t, "127.0.0.1:0", Config{})
	b.setPeers(other.Answer)
	ticket := b.ticket(true)

	b.expect(t, ticket).cancel(proxy.ErrKicked)

	waittest.Eventually(t, "the other peer knows", func() bool { return other.WasKicked(ticket.ID) })
}
