package gossip

import (
	"errors"
	"testing"

	"github.com/hashicorp/memberlist"

	"srsx/cluster/release"
)

// nodeOf returns m as memberlist has it. The metadata of 0.6.0 lacks the last byte.
func nodeOf(m Member, lacking int) *memberlist.Node {
	meta, _ := m.encode()

	return &memberlist.Node{Name: m.ID, Addr: m.Gossip.Addr().AsSlice(), Port: m.Gossip.Port(), Meta: meta[:len(meta)-lacking]}
}

func TestOldReleaseIsKnownByItsMetadata(t *testing.T) {
	r := testRoster()
	disconnected := ""
	g := &Gossip{id: r.self.ID, roster: r, cfg: Config{OnTooOld: func(id string) { disconnected = id }}}
	d := delegate{g: g}

	b := testPeer("b", r)
	before := nodeOf(b, 0)
	d.NotifyJoin(before)

	b.Epoch++
	old := nodeOf(b, 1)
	if err := d.NotifyMerge([]*memberlist.Node{old}); !errors.Is(err, release.ErrTooOld) {
		t.Errorf("join with an old peer = %v; want ErrTooOld", err)
	}
	if err := d.NotifyMerge([]*memberlist.Node{old, nodeOf(testPeer("c", r), 0)}); err != nil {
		t.Errorf("join with a peer that lists an old one = %v", err)
	}
	if d.NotifyAlive(old) == nil || d.NotifyAlive(before) == nil {
		t.Error("the old peer is admitted")
	}
	if g.CheckRelease(b.ID) == nil || disconnected != b.ID || r.state("b") != Failed {
		t.Errorf("the old peer is %s, and %q was disconnected", r.state("b"), disconnected)
	}

	b.Epoch++
	if err := d.NotifyAlive(nodeOf(b, 0)); err != nil {
		t.Fatalf("after its upgrade: %v", err)
	}

	d.NotifyUpdate(nodeOf(b, 0))
	_ = d.NotifyAlive(old) // late news
	if err := g.CheckRelease(b.ID); err != nil || r.why() != "" || r.state("b") != Alive {
		t.Errorf("after its upgrade it is %s: %v, %q", r.state("b"), err, r.why())
	}
}

func TestSavedOldReleaseIsRefusedUntilItIsHeard(t *testing.T) {
	r := testRoster()
	g := &Gossip{id: r.self.ID, roster: r}

	b := testPeer("b", r)
	saved := b
	saved.Version = "v0.6.0"
	r.restore([]Member{saved})
	if g.CheckRelease(b.ID) == nil || r.why() != "" || len(g.TooOld()) > 0 {
		t.Errorf("CheckRelease = %v, why = %q; want a refusal without a warning", g.CheckRelease(b.ID), r.why())
	}

	if err := g.admitRelease(b); err != nil || g.CheckRelease(b.ID) != nil {
		t.Errorf("after its upgrade: %v, %v", err, g.CheckRelease(b.ID))
	}
}
