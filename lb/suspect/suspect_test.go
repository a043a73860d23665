package suspect_test

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/local"
	"srsx/test/kit/lbtest"
)

// fleet is a balancer with eight origins, and encoders that follow their placements.
type fleet struct {
	*local.Balancer

	t      *testing.T
	dead   sync.Map // by origin id
	leases map[string]lb.Lease
}

func named(name string) lb.Stream { return lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name} }

func withFleet(t *testing.T, test func(f *fleet)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &fleet{t: t, leases: make(map[string]lb.Lease)}
		policy := fsm.Policy{Rules: []fsm.Rule{{Match: "*/*/copied", Copies: 2}}}
		f.Balancer = local.New(local.Config{Peer: "p", Probe: f.probe, Policy: policy})
		defer func() { _ = f.Close() }()

		for i := range 8 {
			f.start(lb.OriginID(fmt.Sprint("o", i)))
		}

		test(f)
	})
}

func (f *fleet) probe(_ context.Context, o lb.Origin) error {
	if _, dead := f.dead.Load(o.ID); dead {
		return io.EOF
	}

	return nil
}

func (f *fleet) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// start runs a new process of an origin.
func (f *fleet) start(id lb.OriginID) {
	f.dead.Delete(id)
	f.must(f.Register(f.t.Context(), lb.Registration{Origin: lb.Origin{
		ID: id, Incarnation: lb.Incarnation{Server: string(id), PID: time.Now().String()},
		Weight: lb.DefaultWeight, Endpoints: lb.Endpoints{RTMP: []string{string(id) + ":1935"}},
	}}))
}

func (f *fleet) kill(id lb.OriginID) {
	time.Sleep(time.Second)
	f.dead.Store(id, true)
	f.Suspect(id, io.EOF)
	time.Sleep(time.Second)
}

// publish connects an encoder, or connects it again.
func (f *fleet) publish(name string) (lb.OriginID, error) {
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Second)
	defer cancel()
	defer f.Release(f.leases[name])

	l, err := f.Acquire(ctx, lb.Want{Stream: named(name), Publish: true, Movable: true})
	f.leases[name] = l

	return l.Origin.ID, err
}

// rampage kills each origin that gets a stream, after a delay, and returns them.
func (f *fleet) rampage(name string, delay time.Duration, neighbours ...string) (killed []lb.OriginID) {
	for {
		id, err := f.publish(name)
		for _, other := range neighbours {
			_, refused := f.publish(other)
			f.must(refused)
		}

		if err != nil {
			return killed
		}

		time.Sleep(delay)
		lbtest.Feed(f, f.leases[name])
		f.kill(id)
		killed = append(killed, id)
	}
}

// A copy that a stream has already stays during its pause.
func TestStreamCostsThreeOriginsAndNoNeighbour(t *testing.T) {
	for name, cost := range map[string]int{"bad": 3, "copied": 4} {
		withFleet(t, func(f *fleet) {
			var neighbours []string
			for i := range 20 {
				neighbours = append(neighbours, fmt.Sprint("cam", i))
			}

			killed := f.rampage(name, 5*time.Second, neighbours...)

			suspects := f.SuspectStreams()
			if len(killed) != cost || len(suspects) != 1 || suspects[0].Stream != named(name) {
				f.t.Fatalf("%s killed %v, with the suspects %v; want %d origins and itself", name, killed, suspects, cost)
			}

			if !slices.ContainsFunc(f.History(named(name)), func(e lb.Event) bool { return e.Kind == lb.StreamSuspected }) {
				f.t.Error("no event names the suspect")
			}
		})
	}
}

func TestStreamsThatFailTogetherAreSeparated(t *testing.T) {
	withFleet(t, func(f *fleet) {
		for i, weight := range []uint32{1e6, 1e5, 1e4} { // by load alone, both streams take the same way
			f.must(f.SetWeight(f.t.Context(), lb.OriginID(fmt.Sprint("o", i)), weight))
		}

		f.rampage("bad", time.Second, "cam")

		if suspects := f.SuspectStreams(); len(suspects) != 1 {
			f.t.Errorf("suspects = %v; want one", suspects)
		}
	})
}

func TestSuspectWaitsForItsOriginsOrItsRelease(t *testing.T) {
	for name, remedy := range map[string]func(f *fleet, crashed lb.OriginID){
		"restart": func(f *fleet, crashed lb.OriginID) { f.start(crashed) },
		"command": func(f *fleet, _ lb.OriginID) { f.must(f.Forget(f.t.Context(), named("bad"))) },
		"time":    func(*fleet, lb.OriginID) { time.Sleep(10 * time.Second) },
	} {
		withFleet(t, func(f *fleet) {
			killed := f.rampage("bad", time.Second)

			if _, err := f.publish("bad"); err == nil || !strings.Contains(err.Error(), "suspect") {
				f.t.Fatalf("an encoder that reconnects gets %v; want a refusal with the reason", err)
			}

			remedy(f, killed[0])

			id, err := f.publish("bad")
			if err != nil || (id == killed[0]) != (name == "restart") || (len(f.SuspectStreams()) == 0) != (name == "command") {
				f.t.Errorf("%s: placed on %q, %v, with the suspects %v", name, id, err, f.SuspectStreams())
			}
		})
	}
}

func TestLostRackMakesNoSuspect(t *testing.T) {
	withFleet(t, func(f *fleet) {
		_, err := f.publish("cam")
		f.must(err)

		for _, o := range f.Origins() {
			f.dead.Store(o.ID, true)
		}

		if tried := f.rampage("cam", 0); len(tried) != 8 || len(f.SuspectStreams()) > 0 {
			f.t.Errorf("tried %v, with the suspects %v; want all origins and none", tried, f.SuspectStreams())
		}
	})
}

func TestRareFailuresMakeNoSuspect(t *testing.T) {
	withFleet(t, func(f *fleet) {
		if killed := f.rampage("cam", 3*time.Minute); len(killed) != 8 {
			f.t.Errorf("the stream got only %v", killed)
		}
	})
}

func TestSuspectReturnsToAnOriginThatWasOnlyCutOff(t *testing.T) {
	withFleet(t, func(f *fleet) {
		cutOff := f.rampage("cam", time.Second)[2]
		f.dead.Delete(cutOff)
		time.Sleep(3 * time.Second)

		if id, err := f.publish("cam"); id != cutOff {
			f.t.Errorf("placed on %q, %v; want %s", id, err, cutOff)
		}
	})
}

func TestRollingUpdateMakesNoSuspect(t *testing.T) {
	withFleet(t, func(f *fleet) {
		for i := range 4 {
			id, err := f.publish("cam")
			f.must(err)

			f.kill(id)
			f.start(lb.OriginID(fmt.Sprint("new", i)))
		}

		if suspects := f.SuspectStreams(); len(suspects) > 0 {
			f.t.Errorf("suspects = %v; want none", suspects)
		}
	})
}

func TestOnlyStreamGetsTheLastOrigin(t *testing.T) {
	withFleet(t, func(f *fleet) {
		for _, o := range f.Origins()[4:] {
			f.must(f.Remove(f.t.Context(), o.ID))
		}

		if tried := f.rampage("cam", time.Second); len(tried) != 4 {
			f.t.Errorf("the stream got only %v", tried)
		}
	})
}

func TestPausesGrowWhileNoOriginComesBack(t *testing.T) {
	withFleet(t, func(f *fleet) {
		var costs []int
		for _, pause := range []time.Duration{10 * time.Second, 45 * time.Second, 5 * time.Minute, 0} {
			costs = append(costs, len(f.rampage("bad", time.Second)))
			time.Sleep(pause)
		}

		if want := []int{3, 1, 1, 0}; !slices.Equal(costs, want) {
			f.t.Errorf("each return has cost %v origins; want %v", costs, want)
		}

		f.must(f.Forget(f.t.Context(), named("bad"))) // its placement has expired
		_, err := f.publish("bad")
		f.must(err)
	})
}

func TestStreamWithTwoCopiesPausesAfterTwoRounds(t *testing.T) {
	withFleet(t, func(f *fleet) {
		for range 2 {
			_, err := f.publish("copied")
			f.must(err)

			time.Sleep(time.Second)
			lbtest.Feed(f, f.leases["copied"])
			time.Sleep(time.Second)

			for _, id := range f.crashAll("copied") {
				f.kill(id)
			}
		}

		if suspects := f.SuspectStreams(); len(suspects) != 1 || suspects[0].ReleasedIn == 0 {
			f.t.Errorf("suspects = %v; want one in its pause", suspects)
		}
	})
}

// crashAll ends all origins of a stream at once. Only its encoder has noticed that yet.
func (f *fleet) crashAll(name string) (crashed []lb.OriginID) {
	p, _, _ := f.Lookup(named(name))
	for _, o := range f.Origins() {
		if p.StateOn(o.ID) != lb.Absent {
			crashed = append(crashed, o.ID)
			f.dead.Store(o.ID, true)
			f.FeedEnded(f.leases[name], o.ID, io.EOF)
		}
	}

	return crashed
}
