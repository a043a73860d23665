package peers_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy"
	"srsx/proxy/admin/peers"
	"srsx/proxy/session/sessions"
	"srsx/test/kit/grouptest"
)

var cam = lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}

// groupWith returns a peer with sessions of cam.
func groupWith(t *testing.T, entries ...*sessions.Entry) *group.Group {
	t.Helper()
	table := sessions.NewTable(prometheus.NewRegistry())
	for _, e := range entries {
		e.ID = table.NewID()
		e.Request.Stream = cam
		if err := table.Add(e); err != nil {
			t.Fatal(err)
		}
	}

	g := group.New("other", "other")
	peers.New(g, peers.Own{Table: table})

	return g
}

// asking returns a peer with one other peer.
func asking(other grouptest.Peer) *peers.Group {
	return peers.New(grouptest.With("self", map[string]grouptest.Peer{"other": other}), peers.Own{})
}

func TestPeerTellsOnlyTheAgeOfItsOldestPublisher(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		started := time.Now().Add(-time.Minute)
		other := groupWith(t,
			&sessions.Entry{Started: started.Add(-time.Hour)},
			&sessions.Entry{Started: started, Request: proxy.Request{Publish: true}},
			&sessions.Entry{Started: started.Add(time.Second), Request: proxy.Request{Publish: true}})
		var sent []byte
		found := asking(func(question []byte) (_ []byte, err error) {
			sent, err = other.Answer(question)
			return sent, err
		}).Publishers(t.Context(), cam)
		if !found.Oldest.Equal(started) || found.Incomplete {
			t.Errorf("found %+v; want the publisher of %s", found, started)
		}
		if want := `{"publisher":{"present":true,"age":60000000000}}`; string(sent) != want {
			t.Errorf("the answer is %s; want %s, without sessions and times", sent, want)
		}
	})
}

func TestSilenceIsNotTakenForNoPublisher(t *testing.T) {
	found := asking(grouptest.Silent).Publishers(t.Context(), cam)
	if found.Any() || !found.Incomplete {
		t.Errorf("a silent peer gives %+v; want it incomplete", found)
	}
	found = asking(groupWith(t, &sessions.Entry{Started: time.Now()}).Answer).Publishers(t.Context(), cam)
	if found.Any() || found.Incomplete {
		t.Errorf("a peer with a player gives %+v; want surely none", found)
	}
}

func TestViewersWaitHalfASecondForADeadPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		backend := grouptest.Backend("self", map[string]grouptest.Peer{"dead": nil})
		backend.AskPeer = func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		g := group.New("self", "self")
		g.Connect(backend)

		began := time.Now()
		found := peers.New(g, peers.Own{}).Publishers(t.Context(), cam)
		if !found.Incomplete || time.Since(began) > 500*time.Millisecond {
			t.Errorf("found %+v after %s; want it incomplete after 0.5 s", found, time.Since(began))
		}
	})
}

func TestOnlyASilentHolderLeavesAnOrphan(t *testing.T) {
	others := map[string]grouptest.Peer{
		"silent":  grouptest.Silent,
		"viewer":  groupWith(t, &sessions.Entry{Started: time.Now()}).Answer,
		"encoder": groupWith(t, &sessions.Entry{Started: time.Now(), Request: proxy.Request{Publish: true}}).Answer,
	}
	g := peers.New(grouptest.With("self", others), peers.Own{Table: sessions.NewTable(prometheus.NewRegistry())})

	for holders, want := range map[string]bool{
		"self": false, "self viewer": false, "silent encoder": false, "silent viewer": true, "self failed": true,
	} {
		p := lb.Placement{Stream: cam}
		for peer := range strings.FieldsSeq(holders) {
			p.Holders = append(p.Holders, lb.Holder{Peer: peer})
		}

		if got := g.MayBeOrphaned(t.Context(), p); got != want {
			t.Errorf("holders %s: MayBeOrphaned = %t; want %t", holders, got, want)
		}
	}
}
