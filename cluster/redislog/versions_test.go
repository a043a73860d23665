//go:build full

package redislog

import (
	"testing"
	"time"

	"srsx/fsm"
)

func TestOlderPeerCountsWhileItMayReturn(t *testing.T) {
	var n Node
	n.presence.Store(&presence{})
	self := Peer{ID: "a", Commands: fsm.BatchVersion}
	now := time.Now()
	for i, step := range []struct {
		after time.Duration
		peers []Peer
		want  uint8
	}{
		{0, nil, fsm.FirstVersion},
		{0, []Peer{self, {ID: "b"}}, fsm.FirstVersion},
		{olderPeerTTL, []Peer{self}, fsm.FirstVersion},
		{time.Second, []Peer{self}, fsm.BatchVersion},
		{0, []Peer{self, {ID: "b"}}, fsm.FirstVersion},
		{0, []Peer{self, {ID: "b", Commands: fsm.CopiesVersion}}, fsm.CopiesVersion},
		{0, []Peer{self, {ID: "b", Commands: fsm.BatchVersion}}, fsm.BatchVersion},
	} {
		now = now.Add(step.after)
		n.presence.Store(&presence{peers: step.peers, older: olderPeers(n.presence.Load().older, step.peers, now)})
		if got := n.CommonVersion(); got != step.want {
			t.Errorf("step %d: version %d; want %d", i, got, step.want)
		}
	}
}
