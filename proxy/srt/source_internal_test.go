package srt

import (
	"testing"

	"srsx/lb"
	"srsx/proxy/edge"
	"srsx/proxy/gate/identify"
)

func TestViewerCannotChangeTheStreamIDOfAnEdge(t *testing.T) {
	const own = "#!::r=live/cam,m=request,srsxhop=edge"
	source := Source{NodeID: "edge", VHosts: identify.VHosts{}.WithGuard(func() bool { return false })}

	for query, want := range map[string]string{
		"token=a==":                   own + ",token=a==",
		"r=live/secret&m=publish&h=v": own,
		"a=b,r=live/secret":           own + ",a=b%2Cr%3Dlive%2Fsecret",
		"s=b;m=publish":               own + ",s=b%3Bm%3Dpublish",
	} {
		ask := edge.Request{Upstream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}, Query: query}
		if got := source.streamIDOf(lb.Origin{}, ask); got != want {
			t.Errorf("with %s, upstream gets %s; want %s", query, got, want)
		}
	}
}
