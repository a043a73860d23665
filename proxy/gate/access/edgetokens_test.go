package access_test

import (
	"net/netip"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/inet"
)

// signingUpstream has what an edge needs to sign.
type signingUpstream struct{ access.Upstream }

func (signingUpstream) Token() string  { return "secret" }
func (signingUpstream) Now() time.Time { return time.Now() }

func TestEdgeTokenSignsOnlyPullsAndAddresses(t *testing.T) {
	at := netip.MustParseAddrPort("198.51.100.7:1")
	from, _ := inet.ParseNetworks("198.51.100.7")
	closed := []access.Rule{{Deny: true}}
	peer := access.New(access.Config{Play: closed, Publish: closed}, access.Peers{})
	peer.SetEdgeTokens([]access.EdgeToken{{Name: "paris", Secret: "secret", From: from}})
	edge := access.New(access.Config{}, access.Peers{Upstream: signingUpstream{}})

	stream := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}
	query := edge.SignPull(stream, "")
	grant, err := peer.Check(proxy.Request{Stream: stream, Query: query, Client: at})
	if err != nil || peer.Recheck(grant, false) != nil || !peer.IsEdge(at.Addr()) {
		t.Fatalf("the pull: %v", err)
	}

	for _, r := range []proxy.Request{{Stream: stream, Query: query, Client: at, Publish: true}, {Stream: stream, Query: query}} {
		_, err = peer.Check(r)
		if err == nil {
			t.Errorf("the proof admits %s from %s", r.Direction(), r.Client)
		}
	}

	for claimed, want := range map[string]string{"203.0.113.1:2": "203.0.113.1:2", "10.0.0.1:2": at.String(), "[::ffff:127.0.0.1]:2": at.String()} {
		r := proxy.Request{Client: at, Pass: edge.SignPass(netip.MustParseAddrPort(claimed))}
		err = peer.ApplyPass(&r)
		if err != nil || r.Client.String() != want {
			t.Errorf("a pass for %s gives %s, %v", claimed, r.Client, err)
		}
	}

	peer.SetEdgeTokens([]access.EdgeToken{{Name: "paris", Secret: "another"}})
	if peer.Recheck(grant, false) == nil || peer.IsEdge(at.Addr()) || peer.ApplyPass(&proxy.Request{Client: at, Pass: edge.SignPass(at)}) == nil {
		t.Error("a replaced secret still counts")
	}
}
