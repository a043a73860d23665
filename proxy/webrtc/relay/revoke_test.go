package relay

import (
	"bytes"
	"testing"

	"github.com/pion/stun/v4"

	"srsx/proxy"
)

func TestDisplacedClientLosesConsent(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	ticket := b.ticket(false)
	s := b.expect(t, ticket)
	c := b.client(t)
	b.join(t, c, ticket)
	s.cancel(proxy.ErrOriginLost)
	requireEnd(t, s, nil)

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
