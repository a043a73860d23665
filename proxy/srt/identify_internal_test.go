package srt

import (
	"testing"

	"srsx/lb"
	"srsx/proxy/edge"
)

func TestViewerCannotChangeTheStreamIDOfAnEdge(t *testing.T) {
	for _, c := range []struct {
		vhost, name, query string
		want               bool
	}{
		{lb.DefaultVHost, "cam", "token=a==", true},
		{"own.example", "cam", "vhost=own.example", true},
		{lb.DefaultVHost, "cam", "r=live/secret", false},
		{lb.DefaultVHost, "cam", "m=publish", false},
		{lb.DefaultVHost, "cam", "h=paid.example", false},
		{lb.DefaultVHost, "secret,a=b", "", false},
	} {
		stream := lb.Stream{VHost: c.vhost, App: "live", Name: c.name}
		if id := (Source{NodeID: "edge"}).streamIDOf(edge.Request{Upstream: stream, Query: c.query}); playsOnly(id, stream) != c.want {
			t.Errorf("%s is sent upstream: %t", id, !c.want)
		}
	}
}
