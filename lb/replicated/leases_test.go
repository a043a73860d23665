package replicated

import (
	"testing"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

func TestLeaseEndsAndStaysEnded(t *testing.T) {
	const ttl = 10 * time.Second
	holder := fsm.Holder{Peer: "a", Epoch: 2}

	p := newReplicaFixture(t)
	p.apply(fsm.Place{Stream: lb.Stream{Name: "s"}, Origin: "x", Holder: holder})

	for name, c := range map[string]struct {
		reports fsm.Holder // once, when the term begins
		lasts   time.Duration
	}{
		"another peer":   {fsm.Holder{Peer: "b", Epoch: 3}, ttl + defaultLeaseTTL},
		"an earlier run": {fsm.Holder{Peer: "a", Epoch: 1}, ttl + defaultLeaseTTL},
		"the holder":     {holder, ttl},
		"a later run":    {fsm.Holder{Peer: "a", Epoch: 3}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLeases(ttl)
			start := time.Now()
			l.reset(p.state, start)
			l.renew(c.reports, start)

			for age := time.Second; age < 2*time.Minute; age += time.Second {
				if ended := len(l.due(p.state, start.Add(age))) > 0; ended != (age > c.lasts) {
					t.Fatalf("after %v: ended = %t; want it to last %v", age, ended, c.lasts)
				}
			}
		})
	}
}
