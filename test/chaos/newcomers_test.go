//go:build linux

package chaos

import (
	"testing"
	"time"

	"srsx/fsm"
)

// after applies commands to a state with origins a and b.
func after(commands ...fsm.Command) *fsm.State {
	s := fsm.NewState()
	now := time.Unix(1e9, 0)
	for _, id := range []fsm.OriginID{"a", "b"} {
		s.Apply(s.Index()+1, now, fsm.PutOrigin{Origin: fsm.Origin{ID: id, Weight: fsm.DefaultWeight}})
	}
	for _, c := range commands {
		s.Apply(s.Index()+1, now, c)
	}
	return s
}

func TestLostPlacementsAreDetected(t *testing.T) {
	t.Parallel()
	stream := fsm.Stream{VHost: fsm.DefaultVHost, App: steadyApp, Name: "new1"}
	place := func(at fsm.OriginID) fsm.Command {
		return fsm.Place{Stream: stream, Origin: at, Holder: fsm.Holder{Peer: "p", Epoch: 1}}
	}
	before := after(place("a"))
	n := newNewcomers(&clients{fleet: &Fleet{}})
	n.admit("new1", "a", time.Now())
	for name, c := range map[string]struct {
		now  *fsm.State
		lost bool
	}{
		"unchanged":                  {after(place("a")), false},
		"it is gone":                 {after(), true},
		"placed again elsewhere":     {after(place("b")), true},
		"placed again at its origin": {after(fsm.Weigh{ID: "a", Weight: 7}, place("a")), true},
	} {
		if wrong := n.lost(before, c.now); (len(wrong) > 0) != c.lost {
			t.Errorf("%s: violations %q; want some: %v", name, wrong, c.lost)
		}
	}
}
