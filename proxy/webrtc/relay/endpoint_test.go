package relay

import (
	"errors"
	"testing"

	"github.com/pion/stun/v4"

	"srsx/proxy"
	"srsx/proxy/transport/datagram"
	"srsx/proxy/webrtc/sdp"
)

// echo is an endpoint that sends back what it gets.
type echo struct {
	send   func(b []byte, out *datagram.Sender)
	began  chan struct{}
	closed chan struct{}
	ends   error
}

func newEcho() *echo { return &echo{began: make(chan struct{}), closed: make(chan struct{}, 8)} }

func (e *echo) Run(send func(b []byte, out *datagram.Sender)) error {
	e.send = send
	close(e.began)
	<-e.closed
	return e.ends
}

func (e *echo) Receive(b []byte, out *datagram.Sender) {
	<-e.began
	e.send(b, out)
}

func (e *echo) Close() { e.closed <- struct{}{} }

// expectLocal signals a session that terminates at the relay.
func (b *fixture) expectLocal(tb testing.TB, t Ticket, end Endpoint) *fakeSession {
	tb.Helper()
	s, err := b.lb.open(tb.Context(), proxy.Request{Stream: t.Stream})
	if err != nil {
		tb.Fatal(err)
	}
	err = b.Expect(t, s, end)
	if err != nil {
		tb.Fatal(err)
	}
	return s
}

// requireAnswer sends a check and requires an authenticated response.
func requireAnswer(tb testing.TB, c *client, t Ticket) {
	tb.Helper()
	request := check(tb, t, useCandidate{})
	c.send(request)
	got, _ := receive(tb, c.conn)
	answer := &stun.Message{Raw: got}
	if err := answer.Decode(); err != nil {
		tb.Fatal(err)
	}
	if err := answer.Check(stun.NewShortTermIntegrity(t.Password), stun.Fingerprint); err != nil || answer.Type != stun.BindingSuccess {
		tb.Errorf("the check is answered by %s, %v; want success", answer, err)
	}
}

func TestLocalEndpoint(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	ticket := b.unroutedTicket(false)
	end := newEcho()
	s := b.expectLocal(t, ticket, end)
	c := b.client(t)
	requireAnswer(t, c, ticket)
	c.send(media(7))
	if got, _ := receive(t, c.conn); string(got) != string(media(7)) {
		t.Errorf("the client got %x; want what the endpoint sent", got)
	}

	again := ticket
	again.Ufrag = "after"
	again.Password = "0123456789abcdef0123456789abcdeg"
	restart := Restart{Own: sdp.Credentials{Ufrag: again.Ufrag, Password: again.Password}}
	if !b.RestartHere(ticket.ID, restart) || b.RestartHere("other", restart) {
		t.Error("RestartHere must succeed only for a known session")
	}
	requireAnswer(t, c, again)

	if reply := b.Answer([]byte(`{"topic":"webrtc","find":"` + ticket.Ufrag + `"}`)); reply != nil {
		t.Errorf("another peer got %s; want no ticket for a local session", reply)
	}
	end.ends = errors.New("done")
	end.Close()
	requireEnd(t, s, end.ends)
	requireNoState(t, b)
}

func TestEndpointWithoutAClientIsClosed(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	end := newEcho()
	s := b.expectLocal(t, b.unroutedTicket(false), end)
	b.End(b.unroutedTicket(false).ID, Home{})
	requireEnd(t, s, nil)
	<-end.closed
}
