package relay

import (
	"testing"

	"srsx/proxy/panics"
	"srsx/proxy/transport/datagram"
	"srsx/test/kit/proxytest"
)

type panicsInReceive struct{ *echo }

func (panicsInReceive) Receive([]byte, *datagram.Sender) { panic("test") }

type panicsInRun struct{ *echo }

func (panicsInRun) Run(func([]byte, *datagram.Sender)) error { panic("test") }

func TestPanicEndsOneFlow(t *testing.T) {
	for _, where := range []string{"UDP", "TCP", "endpoint's goroutine"} {
		t.Run(where, func(t *testing.T) {
			recorded := proxytest.ExpectPanics(t)
			b := newFixture(t, "127.0.0.1:0", Config{})
			neighbour := b.client(t)
			from := b.join(t, neighbour, b.ticket(false))
			ticket := b.unroutedTicket(false)
			var victim *fakeSession
			switch where {
			case "UDP":
				victim = b.expectLocal(t, ticket, panicsInReceive{newEcho()})
				c := b.client(t)
				requireAnswer(t, c, ticket)
				c.send(media(1))
			case "TCP":
				victim = b.expectLocal(t, ticket, panicsInReceive{newEcho()})
				c := dial(t, b.overTCP(t))
				put(t, c, check(t, ticket))
				c.next(t)
				put(t, c, media(1))
				requireClosed(t, c)
			default:
				victim = b.expectLocal(t, ticket, panicsInRun{newEcho()})
				b.client(t).send(check(t, ticket))
			}
			requireEnd(t, victim, panics.ErrPanic)
			b.originSends(t, from, media(2))
			if got, _ := receive(t, neighbour.conn); string(got) != string(media(2)) {
				t.Errorf("the neighbour got %x; want the origin's media", got)
			}
			recorded.RequireOne(t, "relay.panicsIn")
		})
	}
}
