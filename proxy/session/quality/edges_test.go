package quality_test

import (
	"testing"

	"srsx/proxy/session/quality"
)

func TestEdgeReportsOnlyItsViewersUnderItsOwnName(t *testing.T) {
	claim := quality.Finding{Verdict: quality.OriginSlow}
	a := quality.Answer{Parts: []quality.Part{{
		Published: true, Held: claim, Local: claim, Viewers: 3,
		Detail: &quality.Detail{Peer: quality.Peer{Name: "peer"}, Audience: []quality.Audience{{Peer: "peer"}}, Worst: []quality.Viewer{{Peer: "peer"}}},
	}}}
	a.ConfineToEdge("edge")

	p := a.Parts[0]
	if p.Published || p.Held == claim || p.Local == claim || p.Viewers != 3 {
		t.Errorf("the part is %+v", p)
	}
	if d := p.Detail; d.Peer.Name != "edge" || d.Audience[0].Peer != "edge" || d.Worst[0].Peer != "edge" {
		t.Errorf("the edge poses as a peer: %+v", d)
	}
}
