package agent

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"srsx/cluster"
	"srsx/cluster/gossip"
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
	for _, why := range []error{errStopped, context.DeadlineExceeded, cluster.ErrClosed} {
		if err := apiError(fmt.Errorf("wait for entry 7: %w", why)); !errors.Is(err, lb.ErrUndecided) {
			t.Errorf("%v = %v; want it undecided", why, err)
		}
	}
}

// A peer with an emptied data directory has a new id and its old name.
func TestStateByNamePrefersCurrentPeer(t *testing.T) {
	t.Parallel()
	old, now := gossip.Member{Meta: gossip.Meta{ID: "2", Name: "b"}, State: gossip.Left}, gossip.Member{Meta: gossip.Meta{ID: "1", Name: "b"}, State: gossip.Alive}
	for _, known := range [][]gossip.Member{{old, now}, {now, old}} {
		if got := statesByName(known)["b"]; got != "alive" {
			t.Errorf("state = %s; want alive", got)
		}
	}
	if got := statesByName([]gossip.Member{old})["b"]; got != "left" {
		t.Errorf("state = %s; want left", got)
	}
}

func TestLogTailHoldsTheLastLines(t *testing.T) {
	t.Parallel()
	var recent logTail
	for i := range logTailLines + 3 {
		_, _ = recent.Write([]byte(strings.Repeat("x", i%7) + "\n"))
	}
	lines := strings.SplitAfter(string(recent.text()), "\n")
	if len(lines)-1 != logTailLines || lines[0] != "xxx\n" || lines[logTailLines-1] != strings.Repeat("x", (logTailLines+2)%7)+"\n" {
		t.Errorf("%d lines from %q to %q; want the last %d in order", len(lines)-1, lines[0], lines[logTailLines-1], logTailLines)
	}
}
