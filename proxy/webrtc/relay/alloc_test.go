//go:build !race

package relay

import (
	"testing"

	"srsx/proxy/transport/datagram"
)

// Not under -race, where sync.Pool drops items at random and pion's HMAC allocates.

func TestParseAndVerifyAllocateNothing(t *testing.T) {
	b := signedCheck(t, useCandidate{})
	ok := false
	if n := testing.AllocsPerRun(100, func() { ok = isAuthentic(b) }); n != 0 || !ok {
		t.Errorf("%v allocations, authentic %t; want 0, true", n, ok)
	}
}

func TestSteadyMediaAllocatesNothing(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	c := b.client(t)
	ticket := b.ticket(true)
	b.join(t, c, ticket, useCandidate{})
	b.mu.RLock()
	var p *path
	for _, p = range b.paths {
	}
	b.mu.RUnlock()
	from := source{way: p.way, socket: p.socket}
	up := media(1)
	up[1] = 96 // RTP
	down := media(2)
	request := check(t, ticket, useCandidate{})
	var out datagram.Sender
	for name, pass := range map[string]func(){
		"from the client": func() { b.fromClient(from, p, up, &out) },
		"from the origin": func() { p.flow.fromOrigin(down, datagram.Path{}, &out) },
		"a check":         func() { b.fromClient(from, p, request, &out) },
	} {
		pass()
		if n := testing.AllocsPerRun(200, func() { pass(); out.Flush() }); n > 0 {
			t.Errorf("%s: %v allocations a datagram; want none", name, n)
		}
	}
}
