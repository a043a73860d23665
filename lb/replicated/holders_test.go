package replicated_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

func requireHolders(t *testing.T, p *peer, within time.Duration, want string, streams ...lb.Stream) {
	t.Helper()
	synctest.Wait()
	peers, complete := p.Holders(within, streams...)
	got := strings.Join(peers, " ")
	if !complete {
		got = "incomplete"
	}
	if got != want {
		t.Errorf("Holders(%v) = %q; want %q", within, got, want)
	}
}

func TestHoldersAreTheOtherPeersOfTheStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := threePeers(t)
		one := want("one")
		two := want("two")
		found := want("found")
		acquire(t, all[0], one)
		acquire(t, all[1], one)
		acquire(t, all[1], two)
		acquire(t, all[2], two)
		if err := all[0].Adopt(t.Context(), "x", found.Stream); err != nil {
			t.Fatal(err)
		}
		requireHolders(t, all[0], 0, "b", one.Stream)
		requireHolders(t, all[0], 0, "b c", one.Stream, two.Stream)
		requireHolders(t, all[0], time.Hour, "", found.Stream, want("unknown").Stream)
	})
}

func TestFormerHolderIsRememberedForAnHour(t *testing.T) {
	for name, end := range map[string]func(l lb.Lease) []fsm.Command{
		"release":        func(lb.Lease) []fsm.Command { return nil },
		"lost peer":      func(l lb.Lease) []fsm.Command { return []fsm.Command{fsm.PeerGone{Holder: l.Placement.Holders[0]}} },
		"forget":         func(l lb.Lease) []fsm.Command { return []fsm.Command{fsm.Forget{Stream: l.Placement.Stream}} },
		"origin removed": func(l lb.Lease) []fsm.Command { return []fsm.Command{fsm.RemoveOrigin{ID: l.Origin.ID}} },
		"move": func(l lb.Lease) []fsm.Command {
			to := otherOrigin(l)
			return []fsm.Command{fsm.Move{Stream: l.Placement.Stream, To: to.ID, Incarnation: to.Incarnation}}
		},
		"origin down": func(l lb.Lease) []fsm.Command {
			to := otherOrigin(l)
			return []fsm.Command{
				fsm.SetUp{ID: l.Origin.ID, Incarnation: l.Origin.Incarnation},
				fsm.Place{Stream: l.Placement.Stream, Origin: to.ID, Incarnation: to.Incarnation, Holder: fsm.Holder{Peer: "a", Epoch: 1}},
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				all := threePeers(t)
				w := want("s")
				l := acquire(t, all[1], w)
				if _, err := all[0].Propose(t.Context(), end(l)...); err != nil {
					t.Fatal(err)
				}
				all[1].Release(l)
				requireHolders(t, all[0], time.Minute, "b", w.Stream)
				time.Sleep(2 * time.Minute)
				requireHolders(t, all[0], time.Minute, "", w.Stream)
				requireHolders(t, all[0], time.Hour, "b", w.Stream)
			})
		})
	}
}

func otherOrigin(l lb.Lease) lb.Origin {
	return fakeOrigin(map[lb.OriginID]string{"x": "y", "y": "x"}[l.Origin.ID])
}

func TestHoldersAreIncompleteWithoutTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := threePeers(t)
		w := want("s")
		all[2].disconnect()
		requireHolders(t, all[2], time.Minute, "incomplete", w.Stream)
		all[1].Release(acquire(t, all[1], w))
		synctest.Wait()
		all[2].reconnectBySnapshot(t)
		requireHolders(t, all[2], time.Minute, "incomplete", w.Stream)
		time.Sleep(2 * time.Minute)
		requireHolders(t, all[2], time.Minute, "", w.Stream)
		requireHolders(t, all[2], time.Hour, "incomplete", w.Stream)
	})
}

func TestIndirectPlayerHoldsOnlyIfNoOtherPeerDoes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := threePeers(t)
		direct := want("s")
		indirect := want("s")
		proxy := all[1]
		edge := all[2]
		indirect.Indirect = true
		upstream := acquire(t, proxy, direct)
		synctest.Wait()
		before := edge.log.len()
		edge.Release(acquire(t, edge, indirect))
		pull := acquire(t, edge, indirect)
		all[0].Release(acquire(t, all[0], indirect))
		time.Sleep(time.Minute)
		if written := edge.log.since(before); len(written) > 0 {
			t.Errorf("the pulls have written %+v; want nothing", written)
		}

		proxy.Release(upstream)
		time.Sleep(2 * fsm.ReleaseAfter)
		p, _, _ := edge.Lookup(direct.Stream)
		if p.Generation != pull.Placement.Generation || !slices.Equal(p.Holders, []lb.Holder{{Peer: "c", Epoch: 1}}) {
			t.Errorf("without the proxy, the placement is %+v; want the edge to keep it", p)
		}
		edge.Release(pull)
		time.Sleep(2 * fsm.ReleaseAfter)
		if p, _, placed := edge.Lookup(direct.Stream); placed {
			t.Errorf("%+v outlives its last session", p)
		}
	})
}

func TestDirectSessionHoldsBesideAnIndirectOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := threePeers(t)
		w := want("s")
		acquire(t, all[1], w)
		acquire(t, all[2], lb.Want{Stream: w.Stream, Indirect: true})
		requireHolders(t, all[0], 0, "b", w.Stream)
		acquire(t, all[2], w)
		requireHolders(t, all[0], 0, "b c", w.Stream)
	})
}
