package relay

import (
	"testing"

	"srsx/test/kit/waittest"
)

func TestPublisherHasHungUpUntilItsNextDatagram(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	ticket := b.unroutedTicket(true)
	b.expect(t, ticket)
	c := b.client(t)
	b.join(t, c, ticket)

	b.mu.RLock()
	f := b.flows[ticket.ID]
	b.mu.RUnlock()
	waittest.Eventually(t, "the flow is measured", func() bool { return f.publisher.Load() != nil })

	for _, contentType := range []byte{dtlsAlert, dtlsAlert + 2} {
		c.send(append([]byte{contentType, 0xfe, 0xfd}, random(40)...))
		receive(t, b.origin)

		if got := f.publisher.Load().meter.HasHungUp(); got != (contentType == dtlsAlert) {
			t.Errorf("after a record of type %d, HasHungUp is %t", contentType, got)
		}
	}
}
