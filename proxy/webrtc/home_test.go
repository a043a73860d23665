package webrtc_test

import (
	"net/http"
	"slices"
	"sync/atomic"
	"testing"

	"srsx/lb/group"
	"srsx/proxy"
	"srsx/proxy/session/sessions"
	"srsx/proxy/webrtc"
	"srsx/test/kit/grouptest"
	"srsx/test/kit/waittest"
)

// edgeGroup is edges that can ask each other. The first has a viewer.
type edgeGroup struct {
	edges      map[string]*fixture
	broadcasts atomic.Int32
	location   string
}

func startEdgeGroup(t *testing.T) *edgeGroup {
	t.Helper()
	o := startOrigin(t, "o")
	g := &edgeGroup{edges: make(map[string]*fixture)}
	o.setScript(answerWithoutPatch)
	peers := make(map[string]grouptest.Peer)
	for _, id := range []string{"a", "b", "c"} {
		g.edges[id] = serve(t, func(c *webrtc.Config) {
			var err error
			c.Edge, err = webrtc.NewEdge(c.Opener)
			if err != nil {
				t.Fatal(err)
			}
			c.NodeID = id

			backend := grouptest.Backend(id, peers)
			backend.Live = func() []group.Member { g.broadcasts.Add(1); return nil }
			c.Group = group.New(id, id)
			c.Group.Connect(backend)
			peers[id] = c.Group.Answer
		}, o)
	}
	g.location = g.edges["a"].call(t, http.MethodPost, whep, playOffer).header.Get("Location")
	if _, found := g.viewer(); !found {
		t.Fatal("the edge has no viewer")
	}
	return g
}

func (g *edgeGroup) viewer() (id uint64, found bool) {
	all := g.edges["a"].Router.Sessions()
	if i := slices.IndexFunc(all, func(s sessions.Info) bool { return s.Kind == "whep" }); i >= 0 {
		return all[i].ID, true
	}
	return 0, false
}

func TestViewerOfAnEdgeCausesNoBroadcast(t *testing.T) {
	for name, end := range map[string]func(*testing.T, *edgeGroup){
		"DELETE at its edge": func(t *testing.T, g *edgeGroup) { t.Helper(); g.edges["a"].call(t, http.MethodDelete, g.location, "") },
		"DELETE at another":  func(t *testing.T, g *edgeGroup) { t.Helper(); g.edges["b"].call(t, http.MethodDelete, g.location, "") },
		"kick": func(_ *testing.T, g *edgeGroup) {
			id, _ := g.viewer()
			g.edges["a"].Router.End(id, proxy.ErrKicked)
		},
	} {
		t.Run(name, func(t *testing.T) {
			g := startEdgeGroup(t)
			trickle := func() int { return g.edges["c"].call(t, http.MethodPatch, g.location, candidate).status }
			if status := trickle(); status != http.StatusNoContent {
				t.Errorf("PATCH = %d; want 204", status)
			}
			end(t, g)
			waittest.Eventually(t, "the session ends", func() bool { _, found := g.viewer(); return !found })
			waittest.Eventually(t, "a third peer refuses PATCH", func() bool { return trickle() == http.StatusNotFound })
			if n := g.broadcasts.Load(); n > 0 {
				t.Errorf("%d questions went to all peers", n)
			}
		})
	}
}
