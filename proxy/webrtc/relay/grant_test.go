package relay

import (
	"testing"
	"time"

	"srsx/lb/local"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/streamkey"
	"srsx/test/kit/waittest"
)

// No peer answers, as after a crash of the one that has signalled the sessions.
func TestUfragAloneTellsTheStreamKey(t *testing.T) {
	balancer := local.New(local.Config{Peer: "p"})
	t.Cleanup(func() { _ = balancer.Close() })
	issuer := streamkey.NewIssuer(balancer.Store())
	guard := access.New(access.Config{}, access.Peers{StreamKeys: issuer.Keys})

	for _, publish := range []bool{true, false} {
		b := newFixture(t, "127.0.0.1:0", Config{Keys: issuer.Keys, Recheck: guard.Recheck})
		admit := func() Ticket {
			created, _, _, err := issuer.Create(t.Context(), streamkey.Key{Stream: stream, Publish: publish})
			if err != nil {
				t.Fatal(err)
			}

			ticket := b.ticket(publish)
			ticket.Grant = proxy.Grant{By: proxy.ByStreamKey, KeyID: created.ID}
			route := RouteOf(ticket.Incarnation.Short(), stream, publish, ticket.Grant)
			ticket.Ufrag, ticket.Password = key.Make(route, time.Now().Add(time.Hour))
			return ticket
		}

		stays := admit()
		leaves := admit()
		if _, err := issuer.Revoke(t.Context(), leaves.KeyID); err != nil {
			t.Fatal(err)
		}
		b.join(t, b.client(t), stays)
		b.join(t, b.client(t), leaves)

		waittest.Eventually(t, "one session and one end", func() bool {
			b.sweepNow()
			return len(b.lb.opened()) == 1 && len(b.notified) == 1
		})
		if got := b.lb.opened()[0].request; got.Stream != stream || got.Permit.Grant().KeyID != stays.KeyID {
			t.Errorf("the session is for %s with %v; want key %s", got.Stream, got.Permit.Grant(), stays.KeyID)
		}
		if got := <-b.notified; got.Ufrag != leaves.Ufrag {
			t.Error("the media of the valid key has ended")
		}
	}
}

func TestUfragAloneTellsTheTokenOfAPreview(t *testing.T) {
	guard := access.New(access.Config{Play: []access.Rule{{Deny: true}}}, access.Peers{PreviewKey: func() [32]byte { return [32]byte{1} }})
	guard.SetTokens([]string{"leaves", "stays"}, nil)

	until := time.Now().Add(time.Hour)
	grant, err := guard.Check(proxy.Request{Stream: stream, Query: guard.SignPreview(stream, until, "leaves")})
	if err != nil {
		t.Fatal(err)
	}

	b := newFixture(t, "127.0.0.1:0", Config{Recheck: guard.Recheck})
	ticket := b.ticket(false)
	ticket.Ufrag, ticket.Password = key.Make(RouteOf(ticket.Incarnation.Short(), stream, false, grant), until)
	b.join(t, b.client(t), ticket)
	waittest.Eventually(t, "a session", func() bool { return len(b.lb.opened()) == 1 })

	resumed := b.lb.opened()[0].request.Permit.Grant()
	if err := guard.Recheck(resumed, false); err != nil || resumed.By != proxy.ByPreview {
		t.Errorf("Recheck(%v) = %v; want a preview that holds", resumed, err)
	}

	guard.SetTokens([]string{"stays"}, nil)
	if guard.Recheck(resumed, false) == nil {
		t.Error("the preview outlives its token")
	}
}
