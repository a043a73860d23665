package relay

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/origin/fingerprint"
	"srsx/test/kit/waittest"
)

// expect signals a session at the relay.
func (b *fixture) expect(tb testing.TB, t Ticket) *fakeSession {
	tb.Helper()
	s, err := b.lb.open(tb.Context(), proxy.Request{Stream: t.Stream, Publish: t.Publish})
	if err != nil {
		tb.Fatal(err)
	}
	err = b.Expect(t, s, nil)
	if err != nil {
		tb.Fatal(err)
	}
	return s
}

// unroutedTicket is a session whose origin chose its credentials.
func (b *fixture) unroutedTicket(publish bool) Ticket {
	t := b.ticket(publish)
	t.ID = "4pb5zu90"
	t.Ufrag = "4pb5zu90"
	t.Password = "0123456789abcdef0123456789abcdef"
	return t
}

func requireEnd(tb testing.TB, s *fakeSession, want error) {
	tb.Helper()
	waittest.Eventually(tb, "the session ends", func() bool { ended, _ := s.end(); return ended })
	if _, err := s.end(); !errors.Is(err, want) {
		tb.Errorf("the session ended with %v; want %v", err, want)
	}
}

func requireNoState(tb testing.TB, b *fixture) {
	tb.Helper()
	waittest.Eventually(tb, "no flow, path or ufrag is left", func() bool {
		b.mu.RLock()
		defer b.mu.RUnlock()
		return len(b.open)+len(b.flows)+len(b.paths)+len(b.pending) == 0
	})
}

// The flow adopts the session that signalling opened.
func TestMediaTakesTheSessionOver(t *testing.T) {
	for name, publish := range map[string]bool{"publish": true, "play": false} {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t, "127.0.0.1:0", Config{})
			ticket := b.unroutedTicket(publish)
			s := b.expect(t, ticket)
			c := b.client(t)
			at := b.join(t, c, ticket, useCandidate{})
			for n := range 3 {
				c.send(media(n))
				receive(t, b.origin)
				b.originSends(t, at, media(n))
				receive(t, c.conn)
			}
			b.sweepNow()
			s.mu.Lock()
			in := s.in
			out := s.out
			s.mu.Unlock()
			if (publish && (in != 300 || out != 0)) || (!publish && (in != 0 || out != 300)) {
				t.Errorf("%d bytes in and %d out were counted; want the 300 of media", in, out)
			}
			if n := len(b.lb.opened()); n != 1 {
				t.Errorf("%d sessions were opened; want 1", n)
			}
			b.advance(31 * time.Second)
			b.sweepNow()
			requireEnd(t, s, errIdle)
			requireNoState(t, b)
		})
	}
}

func TestSessionWithoutMediaEnds(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	s := b.expect(t, b.unroutedTicket(true))
	b.sweep(time.Now().Add(mediaTimeout - time.Second))
	if ended, _ := s.end(); ended {
		t.Fatal("the session ended before its time")
	}
	b.sweep(time.Now().Add(mediaTimeout + time.Second))
	requireEnd(t, s, errNoMedia)
	requireNoState(t, b)
}

func TestReusedUfragReplacesSession(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	ticket := b.unroutedTicket(true)
	previous := b.expect(t, ticket)
	later := b.expect(t, ticket)
	requireEnd(t, previous, errReplaced)
	if ended, _ := later.end(); ended {
		t.Error("the later session ended")
	}
	// The same holds for a session with media.
	b.join(t, b.client(t), ticket)
	last := b.expect(t, ticket)
	requireEnd(t, later, errReplaced)
	b.join(t, b.client(t), ticket)
	if ended, _ := last.end(); ended || b.Flows() != 1 {
		t.Errorf("ended = %v with %d flows; want the last session to be the only one", ended, b.Flows())
	}
	b.endLocal(ticket.ID)
	requireEnd(t, last, nil)
	requireNoState(t, b)
}

func TestRestartWithTheUfragOfAnotherSessionReplacesIt(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	waiting := b.unroutedTicket(true)
	s := b.expect(t, waiting)
	restarted := waiting
	restarted.ID = "elsewhere"
	b.Restart(restarted)
	requireEnd(t, s, errReplaced)
	b.endLocal("elsewhere")
	requireNoState(t, b)
}

func TestPendingSessionsAreBounded(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	for n := range maxPending {
		b.Restart(Ticket{ID: "id", Ufrag: fmt.Sprintf("ufrag%d", n)})
	}
	s, err := b.lb.open(t.Context(), proxy.Request{Stream: stream})
	if err != nil {
		t.Fatal(err)
	}
	ticket := b.unroutedTicket(true)
	err = b.Expect(ticket, s, nil)
	if !errors.Is(err, lb.ErrLimit) {
		t.Errorf("Expect = %v; want %v", err, lb.ErrLimit)
	}
	requireEnd(t, s, lb.ErrLimit)
	if notified := <-b.notified; notified.ID != ticket.ID {
		t.Errorf("the origin was notified of %q; want %q", notified.ID, ticket.ID)
	}
	b.endLocal("id")
	requireNoState(t, b)
}

func TestChecksKeepASession(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	ticket := b.unroutedTicket(false)
	s := b.expect(t, ticket)
	c := b.client(t)
	for range 10 {
		b.join(t, c, ticket)
		b.advance(20 * time.Second)
		b.sweepNow()
	}
	if ended, err := s.end(); ended {
		t.Errorf("the session ended: %v", err)
	}
}

func TestDTLSAlertEndsSession(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	ticket := b.unroutedTicket(false)
	s := b.expect(t, ticket)
	c := b.client(t)
	alert := append([]byte{dtlsAlert, 0xfe, 0xfd}, random(40)...)
	b.join(t, c, ticket)
	c.send(alert)
	receive(t, b.origin)
	b.advance(alertGrace - time.Second)
	b.join(t, c, ticket) // a check cancels the alert
	b.advance(2 * time.Second)
	b.sweepNow()
	if ended, _ := s.end(); ended {
		t.Fatal("a client that still checks is taken to be gone")
	}
	c.send(alert)
	receive(t, b.origin)
	b.advance(alertGrace + time.Second)
	b.sweepNow()
	requireEnd(t, s, nil)
}

// A kick ends the flow, notifies origin and peers, and blocks later checks.
func TestKickedSessionStaysEnded(t *testing.T) {
	for name, media := range map[string]bool{"with media": true, "before media": false} {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t, "127.0.0.1:0", Config{})
			ticket := b.ticket(true)
			s := b.expect(t, ticket)
			c := b.client(t)
			if media {
				b.join(t, c, ticket)
			}
			s.cancel(proxy.ErrKicked)
			requireEnd(t, s, nil)
			select {
			case notified := <-b.notified:
				if notified.Resource != ticket.Resource {
					t.Errorf("the origin is told to end %q; want %q", notified.Resource, ticket.Resource)
				}
			case <-time.After(testTimeout):
				t.Error("the origin was not notified")
			}
			waittest.Eventually(t, "the peers are notified", func() bool {
				select {
				case q := <-b.asked:
					return strings.Contains(q, `"ended":"`+ticket.ID+`"`)
				default:
					return false
				}
			})
			requireNoState(t, b)
			c.send(check(t, ticket))
			waittest.Eventually(t, "the next check is dropped", func() bool { return b.dropped(dropEnded) == 1 })
		})
	}
}

// The peer may be back before its clients give up.
func TestShutdownDoesNotNotifyOrigin(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	ticket := b.ticket(true)
	s := b.expect(t, ticket)
	b.join(t, b.client(t), ticket)
	s.cancel(proxy.ErrShutdown)
	requireEnd(t, s, nil)
	requireNoState(t, b)
	b.work.Wait()
	if len(b.notified)+len(b.asked) != 0 {
		t.Error("origin or peers are notified of a shutdown")
	}
}

func TestDrainLetsOwnSessionsBegin(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	here := b.ticket(true)
	elsewhere := b.ticket(false)
	b.expect(t, here)
	b.Drain()
	b.client(t).send(check(t, elsewhere))
	waittest.Eventually(t, "a session of another peer is dropped", func() bool { return b.dropped(dropEnded) == 1 })
	b.join(t, b.client(t), here)
}

func TestFlowsAreBounded(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{MaxFlows: 3})
	for range 3 {
		b.join(t, b.client(t), b.ticket(true))
	}
	b.client(t).send(check(t, b.ticket(true)))
	waittest.Eventually(t, "one more is dropped", func() bool { return b.dropped(dropFull) == 1 })
	if n := b.Flows(); n != 3 {
		t.Errorf("Flows = %d; want 3", n)
	}
}

// An ICE restart changes the credentials but not the flow, at whichever peer it was signalled.
func TestRestartKeepsTheFlow(t *testing.T) {
	for _, where := range []string{"here", "at another peer", "before media"} {
		t.Run(where, func(t *testing.T) {
			b := newFixture(t, "127.0.0.1:0", Config{})
			ticket := b.unroutedTicket(true)
			s := b.expect(t, ticket)
			again := ticket
			again.Ufrag = "again123"
			again.Password = "fedcba9876543210fedcba9876543210"
			c := b.client(t)
			switch where {
			case "before media":
				b.Restart(again)
				b.join(t, c, again)
			case "here":
				at := b.join(t, c, ticket)
				b.Restart(again)
				if now := b.join(t, c, again); now != at {
					t.Errorf("the origin sees %v after the restart; want %v as before", now, at)
				}
			default:
				at := b.join(t, c, ticket)
				answer, _ := json.Marshal(again)
				b.setPeers(func([]byte) []byte { return answer })
				request := check(t, again)
				c.send(request)
				<-b.asked
				waittest.Eventually(t, "the restart is known", func() bool {
					b.mu.RLock()
					defer b.mu.RUnlock()
					return b.flows[again.Ufrag] != nil
				})
				if now := b.join(t, c, again); now != at {
					t.Errorf("the origin sees %v after the restart; want %v as before", now, at)
				}
			}
			if b.Flows() != 1 || len(b.lb.opened()) != 1 {
				t.Errorf("%d flows, %d sessions; want one of each", b.Flows(), len(b.lb.opened()))
			}
			for n := range 2 * maxUfrags { // and again
				again.Ufrag = fmt.Sprintf("again%d", n)
				b.Restart(again)
				b.join(t, c, again)
			}
			b.mu.RLock()
			if len(b.flows) != maxUfrags {
				t.Errorf("%d ufrags lead to the flow; want %d", len(b.flows), maxUfrags)
			}
			b.mu.RUnlock()
			b.endLocal(ticket.ID)
			requireEnd(t, s, nil)
			requireNoState(t, b)
		})
	}
}

// A ticket cannot send media to an unregistered or restarted origin.
func TestOnlyRegisteredOriginsGetMedia(t *testing.T) {
	for name, change := range map[string]func(t *Ticket){
		"unknown":   func(t *Ticket) { t.Origin = "other" },
		"restarted": func(t *Ticket) { t.Incarnation = fingerprint.Full{1} },
	} {
		b := newFixture(t, "127.0.0.1:0", Config{})
		ticket := b.unroutedTicket(true)
		change(&ticket)
		b.expect(t, ticket)
		b.client(t).send(check(t, ticket))
		waittest.Eventually(t, name+": the check is dropped", func() bool { return b.dropped(dropOrigin) == 1 })
		if n := b.Flows(); n != 0 {
			t.Errorf("%s: %d flows; want none", name, n)
		}
	}
}

// A host name is resolved in the background.
func TestOriginWithAName(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	_, port, _ := net.SplitHostPort(b.origin.LocalAddr().String())
	b.lb.serveAt("udp://localhost:" + port)
	ticket := b.ticket(true)
	c := b.client(t)
	waittest.Eventually(t, "the flow is there", func() bool {
		c.send(check(t, ticket))
		return b.Flows() == 1
	})
	request := check(t, ticket)
	c.send(request)
	waittest.Eventually(t, "a check comes to the origin", func() bool {
		got, _ := receive(t, b.origin)
		return string(got) == string(request)
	})
}
