package replica

import (
	"testing"

	"srsx/fsm"
	"srsx/lb"
)

func TestFreedCapacityWakesWaiters(t *testing.T) {
	s := lb.Stream{VHost: "v", App: "live", Name: "s"}
	for name, free := range map[string]fsm.Command{
		"another cap": fsm.PutOrigin{Origin: lb.Origin{ID: "x", Weight: lb.DefaultWeight, MaxStreams: 2}},
		"forgotten":   fsm.Forget{Stream: s},
		"moved":       fsm.Move{Stream: s, To: "y"},
		"restarted":   fsm.PutOrigin{Origin: lb.Origin{ID: "x", Weight: lb.DefaultWeight, Incarnation: lb.Incarnation{Server: "next"}}},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPeer(t)
			wakes := func(of ...fsm.Command) bool {
				changed := p.Changed()
				for _, result := range p.apply(of...) {
					if result.Err != nil {
						t.Fatal(result.Err)
					}
				}
				select {
				case <-changed:
					return true
				default:
					return false
				}
			}
			if wakes(placeOn(s, "x")) {
				t.Error("a new placement woke the waiters")
			}
			if !wakes(free) {
				t.Error("waiters were not woken")
			}
		})
	}
}
