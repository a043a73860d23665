package replicated

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// replicaFixture is a replica with its state and a model of the sessions.
type replicaFixture struct {
	*replica
	state   *fsm.State
	counted map[lb.Stream][]*lb.Lease
}

func newReplicaFixture(t *testing.T) *replicaFixture {
	t.Helper()
	p := &replicaFixture{replica: newReplica(), state: fsm.NewState(), counted: make(map[lb.Stream][]*lb.Lease)}
	p.apply(putOrigin("x"), putOrigin("y"))
	return p
}

func (p *replicaFixture) apply(commands ...fsm.Command) []fsm.Result {
	results := p.state.Apply(p.state.Index()+1, time.UnixMilli(1), commands...)
	p.publish(p.state, results)
	for _, result := range results {
		for _, change := range result.Changes {
			if change.Kind == fsm.Forgotten {
				delete(p.counted, change.Stream)
			}
		}
	}
	return results
}

func (p *replicaFixture) hold(t *testing.T, w lb.Want) *lb.Lease {
	t.Helper()
	l := new(lb.Lease)
	if err := p.addSession(w, l, new(meter).roundTrip); err != nil {
		t.Fatal(err)
	}
	elsewhere := func(other *lb.Lease) bool { return other.Origin.ID != l.Origin.ID }
	p.counted[w.Stream] = append(slices.DeleteFunc(p.counted[w.Stream], elsewhere), l)
	return l
}

func (p *replicaFixture) release(t *testing.T, l *lb.Lease) {
	t.Helper()
	s := l.Placement.Stream
	want := slices.Contains(p.counted[s], l)
	p.counted[s] = slices.DeleteFunc(p.counted[s], func(other *lb.Lease) bool { return other == l })
	if remaining, counted := p.removeSession(l); counted != want || (counted && remaining.count != len(p.counted[s])) {
		t.Fatalf("removeSession(%+v) = %+v, %t; want %d sessions, %t", l.Placement, remaining, counted, len(p.counted[s]), want)
	}
}

// check compares the replica with the model.
func (p *replicaFixture) check(t *testing.T, streams []lb.Stream) {
	t.Helper()
	for _, s := range streams {
		got := p.sessionsOn(s)
		publishers := 0
		for _, l := range p.counted[s] {
			if l.Publish {
				publishers++
			}
			if got.origin != l.Origin.ID || !got.covers(l.Placement.Generation) {
				t.Fatalf("sessions on %v = %+v; want them to cover %+v", s, got, l.Placement)
			}
		}
		if got.count != len(p.counted[s]) || got.publishers != publishers || slices.Contains(p.streamsInUse(), s) != (got.count > 0) {
			t.Fatalf("sessions on %v = %+v; want %d with %d publishers", s, got, len(p.counted[s]), publishers)
		}
		want, placed := p.state.Placement(s)
		if found, o, ok := p.Lookup(s); ok != placed || found.Generation != want.Generation || o.ID != want.Origin {
			t.Fatalf("Lookup(%v) = %+v on %s; want %+v", s, found, o.ID, want)
		}
	}
}

func TestInheritedSessionOnOldOriginDisplacesNoOthers(t *testing.T) {
	p := newReplicaFixture(t)
	s := lb.Stream{Name: "s"}
	results := p.apply(placeOn(s, "x"), fsm.Move{Stream: s, To: "y"})
	for _, i := range []int{0, 1, 1, 0} {
		p.inheritSession(&lb.Lease{Placement: results[i].Placement})
	}
	if got := p.sessionsOn(s); got.origin != "y" || got.count != 2 {
		t.Errorf("sessions = %+v; want 2 on y", got)
	}
}

func TestSessionsFollowTheModel(t *testing.T) {
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	p := newReplicaFixture(t)
	streams := make([]lb.Stream, 6)
	for i := range streams {
		streams[i] = lb.Stream{VHost: "v", App: "live", Name: strconv.Itoa(i)}
	}
	var open []*lb.Lease
	for range 20_000 {
		s := streams[random.IntN(len(streams))]
		to := []lb.OriginID{"x", "y"}[random.IntN(2)]
		found, _ := p.state.Placement(s)
		switch random.IntN(12) {
		case 0:
			p.apply(fsm.Forget{Stream: s})
		case 1:
			p.apply(fsm.Move{Stream: s, To: to})
		case 2: // released, and at times placed again by the same entry
			p.apply(fsm.Undo{Stream: s, Generation: found.Generation, Holder: lb.Holder{Peer: "a"}}, fsm.Place{
				Stream: streams[random.IntN(len(streams))], Origin: to, Holder: lb.Holder{Peer: "a"},
			})
		case 3: // replaced: its origin is down for a moment
			p.apply(fsm.SetUp{ID: to}, fsm.Place{Stream: s, Origin: "x", Holder: lb.Holder{Peer: "a"}}, fsm.SetUp{ID: to, Up: true})
		case 4:
			var image bytes.Buffer
			if _, err := p.state.Snapshot().WriteTo(&image); err != nil {
				t.Fatal(err)
			}
			next, err := fsm.Restore(&image)
			if err != nil {
				t.Fatal(err)
			}
			next.Apply(next.Index()+1, time.UnixMilli(1), fsm.Move{Stream: s, To: to}) // while the peer was away
			p.state = next
			p.publishRestored(next)
		case 5:
			if _, _, local := p.adoptPlacement(s); local.origin == found.Origin && local.generation != found.Generation {
				t.Fatalf("sessions = %+v; want them to adopt %+v", local, found)
			}
		case 6, 7, 8:
			if len(open) > 0 {
				i := random.IntN(len(open))
				p.release(t, open[i])
				open = slices.Delete(open, i, i+1)
			}
		default:
			p.apply(placeOn(s, to))
			open = append(open, p.hold(t, lb.Want{Stream: s, Publish: random.IntN(2) == 0}))
		}
		p.check(t, streams)
	}
}
