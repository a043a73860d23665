package agent

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"srsx/cluster/node"
	"srsx/fsm"
	"srsx/lb"
)

// fakeGroup implements only View.
type fakeGroup struct {
	peerGroup

	state *fsm.State
}

func (a *fakeGroup) View(read func(*fsm.State)) { read(a.state) }

func TestSigningKeyFollowsTheGroupSecret(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		own := [32]byte{1}
		peers := &fakeGroup{state: fsm.NewState()}
		secret := signingKey(peers, "test", own)
		if secret() != own {
			t.Error("a peer that is alone does not sign with its own secret")
		}
		for i, name := range []string{"first", "after Redis had lost that"} {
			shared := fsm.Secret{byte(i + 2)}
			peers.state = fsm.NewState()
			peers.state.Apply(1, time.Now(), fsm.Found{ID: name, Secret: shared})
			time.Sleep(time.Second)
			if secret() != deriveKey(shared, "test") {
				t.Errorf("%s: not the group's secret", name)
			}
		}
	})
}

// The caller can then retry at another peer.
func TestStoppingPeerReportsUndecided(t *testing.T) {
	t.Parallel()
	for _, why := range []error{errStopped, context.DeadlineExceeded, node.ErrClosed} {
		if err := apiError(fmt.Errorf("wait for entry 7: %w", why)); !errors.Is(err, lb.ErrUndecided) {
			t.Errorf("%v = %v; want it undecided", why, err)
		}
	}
}
