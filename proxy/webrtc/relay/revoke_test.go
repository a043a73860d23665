package relay

import (
	"bytes"
	"testing"
	"time"

	"github.com/pion/stun/v4"

	"srsx/proxy"
	"srsx/test/kit/waittest"
)

func (b *fixture) hasRevoked(ticket Ticket) bool {
	b.mu.RLock()
	defer b.mu.RUnlock()

	_, isRevoked := b.revoked[ticket.Ufrag]

	return isRevoked
}

func TestDisplacedClientLosesConsent(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{CloseNotifyWait: time.Millisecond})
	ticket := b.ticket(false)
	s := b.expect(t, ticket)
	c := b.client(t)
	b.join(t, c, ticket)
	s.cancel(proxy.ErrOriginLost)
	requireEnd(t, s, nil)
	waittest.Eventually(t, "the session is revoked", func() bool { return b.hasRevoked(ticket) })

	forged := ticket
	request := check(t, ticket)
	forged.Password = "wrong"
	c.send(check(t, forged)) // gets no answer
	c.send(request)
	answer, _ := receive(t, c.conn)
	var m stunMessage
	var code stun.ErrorCodeAttribute
	if !m.parse(answer) || code.GetFrom(&m.Message) != nil || code.Code != stun.CodeForbidden ||
		!m.signedWith(stun.NewShortTermIntegrity(ticket.Password)) || !bytes.Contains(request, m.TransactionID[:]) {
		t.Errorf("answer = %v, %v; want a signed 403 for the authentic check", &m.Message, code)
	}
}

// OBS reconnects after the origin's close_notify, and stops if a 403 comes first.
func TestDrainedClientGetsTheOriginsCloseNotify(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{CloseNotifyWait: time.Hour})
	ticket := b.unroutedTicket(true)
	s := b.expect(t, ticket)
	c := b.client(t)
	relay := b.join(t, c, ticket)

	s.cancel(proxy.ErrMoved)
	requireEnd(t, s, nil)

	closeNotify := append([]byte{dtlsAlert, 0xfe, 0xfd}, random(40)...)
	c.send(check(t, ticket))
	b.originSends(t, relay, closeNotify)

	got, _ := receive(t, c.conn)
	if !bytes.Equal(got, closeNotify) || b.hasRevoked(ticket) {
		t.Errorf("the client got %x; want the origin's alert, and no refusal yet", got)
	}
}

func TestKickedClientIsRefusedAtOnce(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{CloseNotifyWait: time.Hour})
	ticket := b.ticket(false)
	s := b.expect(t, ticket)
	b.join(t, b.client(t), ticket)

	s.cancel(proxy.ErrKicked)
	requireEnd(t, s, nil)

	if !b.hasRevoked(ticket) {
		t.Error("the origin can still reach a client that was kicked")
	}
}
