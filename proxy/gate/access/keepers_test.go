package access_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb/group"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/session/sessions"
	"srsx/test/kit/grouptest"
)

// fleet is the guards of a cluster. It counts the visits that they send.
type fleet struct {
	guards map[string]*access.Guard
	sent   atomic.Int64
	hung   sync.Map // peers that never answer
}

func newFleet(size int) *fleet {
	f := &fleet{guards: make(map[string]*access.Guard)}
	peers := make(map[string]grouptest.Peer)
	ask := func(ctx context.Context, peer string, message []byte) ([]byte, error) {
		if _, hung := f.hung.Load(peer); hung {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		f.sent.Add(int64(strings.Count(string(message), `"l":`)))
		return peers[peer](message)
	}

	for i := range size {
		name := fmt.Sprint("peer", i)
		backend := grouptest.Backend(name, peers)
		backend.AskPeer = ask

		g := group.New(name, name)
		g.Connect(backend)
		peers[name] = g.Answer
		f.guards[name] = access.New(signedOnly("s"), access.Peers{Group: g})
	}

	return f
}

func viewer(i int) func(*proxy.Request) { return at(fmt.Sprintf("10.0.%d.%d", i/256, i%256)) }

// admit lets viewers in at peer0, and returns their address after it has expired.
func (f *fleet) admit(t *testing.T, viewers int) string {
	t.Helper()
	first := f.guards["peer0"]
	address := "live/cam?" + sign(t, first, play("live/cam"), time.Now().Add(time.Second))
	for i := range viewers {
		expect(t, first, play(address, viewer(i)), "")
	}
	go first.Run(t.Context(), func() []sessions.Info { return nil }) //nolint:errcheck // always nil
	time.Sleep(5 * time.Second)
	return address
}

func TestAnnouncementsDoNotGrowWithTheCluster(t *testing.T) {
	for _, size := range []int{17, 1000} {
		synctest.Test(t, func(t *testing.T) {
			const viewers = 500
			f := newFleet(size)
			f.admit(t, viewers)
			if sent := f.sent.Load(); sent > 3*viewers || sent <= 2*viewers {
				t.Errorf("%d peers got %d visits of %d viewers; want 3 each, or 2 where the sender is a keeper", size, f.sent.Load(), viewers)
			}
		})
	}
}

func TestViewersReconnectInALargeClusterAfterTwoPeersHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const viewers, size = 500, 20
		f := newFleet(size)
		address := f.admit(t, viewers)
		f.hung.Store("peer0", true)
		f.hung.Store("peer1", true)
		began := time.Now()
		for i := range viewers {
			expect(t, f.guards[fmt.Sprint("peer", 2+i%(size-2))], play(address, viewer(i)), "")
		}
		if waited := time.Since(began); waited > 0 {
			t.Errorf("viewers waited %s for the hung peers", waited)
		}
		expect(t, f.guards["peer2"], play(address, viewer(viewers)), "expired")

		time.Sleep(76 * time.Second) // an answer must not extend a visit
		expect(t, f.guards["peer3"], play(address, viewer(0)), "expired")
	})
}

func TestViewerReconnectsAtAPeerThatHasJustStarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(3)
		f.hung.Store("peer1", true)
		address := f.admit(t, 1)
		f.hung.Clear()

		expect(t, f.guards["peer1"], play(address, viewer(0)), "")
		expect(t, f.guards["peer1"], play(address, viewer(1)), "expired")
	})
}

func TestVisitsOutlastARollingRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(2)
		f.hung.Store("peer1", true) // so it knows nothing, as after its restart
		address := f.admit(t, 1)
		f.hung.Clear()

		f.guards["peer0"].PassOnVisits(t.Context())
		f.hung.Store("peer0", true)

		expect(t, f.guards["peer1"], play(address, viewer(0)), "")
	})
}
