package agent

import (
	"context"
	"errors"
	"fmt"
	"strings"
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
