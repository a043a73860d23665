package backend

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"srsx/cluster/node"
	"srsx/cluster/transport/keyring"
	"srsx/fsm"
	"srsx/lb"
	"srsx/proxy/admin/client"
)

// fakeFleet implements only View.
type fakeFleet struct {
	Fleet

	state *fsm.State
}

func (a *fakeFleet) View(read func(*fsm.State)) { read(a.state) }

func TestSigningKeyFollowsTheGroupSecret(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		own := [32]byte{1}
		peers := &fakeFleet{state: fsm.NewState()}
		secret := SigningKey(peers, "test", own)
		if secret() != own {
			t.Error("a peer that is alone does not sign with its own secret")
		}

		for i, name := range []string{"first", "after Redis had lost that"} {
			shared := fsm.Secret{byte(i + 2)}
			peers.state = fsm.NewState()
			peers.state.Apply(1, time.Now(), fsm.Found{ID: name, Secret: shared})
			time.Sleep(time.Second)
			if secret() != DeriveKey(shared, "test") {
				t.Errorf("%s: not the group's secret", name)
			}
		}
	})
}

// The caller can then retry at another peer.
func TestStoppingPeerReportsUndecided(t *testing.T) {
	t.Parallel()
	for _, why := range []error{ErrStopped, context.DeadlineExceeded, node.ErrClosed} {
		if err := apiError(fmt.Errorf("wait for entry 7: %w", why)); !errors.Is(err, lb.ErrUndecided) {
			t.Errorf("%v = %v; want it undecided", why, err)
		}
	}
}

func TestTheKeyInUseIsListedFirst(t *testing.T) {
	t.Parallel()

	keys := countKeys(map[string][]keyring.Fingerprint{"a": {"new", "old", "spare"}, "b": {"new", "old"}, "c": {"old", "new"}})

	want := []client.KeyStatus{
		{Fingerprint: "new", Primary: 2, Peers: 3, Total: 3},
		{Fingerprint: "old", Primary: 1, Peers: 3, Total: 3},
		{Fingerprint: "spare", Peers: 1, Total: 3},
	}
	if !slices.Equal(keys, want) {
		t.Errorf("keys = %+v; want %+v", keys, want)
	}
}
