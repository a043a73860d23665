//go:build full

package failover_test

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/failover"
)

// world plays the protocol and the router for a machine, and checks each of its actions.
type world struct {
	t       *testing.T
	random  *rand.Rand
	machine *failover.Machine
	publish bool
	now     time.Time
	targets proxy.Targets

	conns      map[failover.ID]*conn // that the machine has not closed
	lastID     failover.ID
	recoveries map[failover.ID]bool // unanswered
	wait       int                  // of the open Await; 0: none
	ended      bool
	history    []string
}

type conn struct {
	origin                     lb.Origin
	opened, prepared, switched bool
}

func newWorld(t *testing.T, seed uint64) *world {
	t.Helper()
	w := &world{
		t: t, random: rand.New(rand.NewPCG(seed, 0)), publish: seed%2 == 0, now: time.Unix(1000, 0), targets: targets("a"),
		conns: map[failover.ID]*conn{failover.First: {origin("a"), true, false, true}}, lastID: failover.First,
		recoveries: map[failover.ID]bool{}, history: []string{fmt.Sprint("seed ", seed)},
	}
	config := failover.Config{Publish: w.publish}
	if seed%3 > 0 {
		config.StallLimit = stallLimit
	}
	w.machine = failover.New(config, origin("a"))
	return w
}

func (w *world) require(holds bool, rule string) { //nolint:revive // an assertion
	w.t.Helper()
	if !holds {
		w.t.Fatalf("broken: %s\n%s", rule, strings.Join(w.history, "\n"))
	}
}

func (w *world) send(event failover.Event) {
	w.history = append(w.history, fmt.Sprintf("%v %T %.60v", w.now.Sub(time.Unix(1000, 0)), event, fmt.Sprint(event)))
	w.apply(w.machine.Handle(w.now, event))
	for reviews := 0; w.apply(w.machine.Handle(w.now, failover.Review{Targets: w.targets})); reviews++ {
		w.require(reviews < 10, "reviews come to an end")
	}
	perOrigin := map[lb.OriginID]int{}
	switched := 0
	for _, c := range w.conns {
		perOrigin[c.origin.ID]++
		w.require(!w.publish || perOrigin[c.origin.ID] == 1, "a publisher has one connection to an origin")
		if c.switched {
			switched++
		}
	}
	w.require(w.publish || (switched <= 1 && len(w.conns) <= 2), "a player gets one feed, and prepares one more")
	hasPlan := len(w.conns) > 0 || len(w.recoveries) > 0 || !w.machine.Deadline().IsZero()
	w.require(w.ended || hasPlan, "a session without an upstream has a way to get one")
}

func (w *world) apply(actions []failover.Action) (acted bool) {
	for _, action := range actions {
		w.history = append(w.history, fmt.Sprintf("    %T %.40v", action, fmt.Sprint(action)))
		w.require(!w.ended, "End is the last action")
		w.applyOne(action)
	}
	return len(actions) > 0
}

func (w *world) applyOne(action failover.Action) {
	switch a := action.(type) {
	case failover.Open:
		w.require(w.conns[a.ID] == nil && a.ID != failover.First, "an ID is used once")
		w.conns[a.ID] = &conn{origin: a.Origin}
		w.lastID = max(w.lastID, a.ID)
	case failover.Prepare:
		c := w.conns[a.ID]
		w.require(c != nil && c.opened && !c.prepared && !c.switched, "Prepare comes once, for an open upstream")
		c.prepared = true
	case failover.Switch:
		c := w.conns[a.ID]
		w.require(c != nil && c.opened && !c.switched, "Switch comes once, for an open upstream")
		c.switched = true
	case failover.Close:
		w.require(w.conns[a.ID] != nil, "Close comes once")
		delete(w.conns, a.ID)
	case failover.Recover:
		w.require(!w.recoveries[a.ID], "one question is open for an upstream")
		w.recoveries[a.ID] = true
	case failover.Joined:
		if !w.publish {
			w.targets = proxy.Targets{{Origin: a.Origin, Role: proxy.Live}}
		}
	case failover.Left:
		w.require(slices.ContainsFunc(slices.Collect(maps.Values(w.conns)), func(c *conn) bool { return c.switched }), "a publisher leaves no last origin")
		w.targets = slices.DeleteFunc(slices.Clone(w.targets), func(t proxy.Target) bool { return t.Origin.ID == a.Origin.ID })
	case failover.Await:
		w.require(w.wait == 0 && !w.publish, "a player waits once at a time")
		w.wait = a.Wait
	case failover.StopAwait:
		w.require(w.wait != 0, "StopAwait follows Await")
		w.wait = 0
	case failover.End:
		w.require(len(w.conns) == 0 && w.wait == 0 && a.Err != nil, "End has a reason and leaves nothing open")
		w.ended = true
	}
}

func (w *world) pass(d time.Duration) {
	until := w.now.Add(d)
	for next := w.machine.Deadline(); !w.ended && !next.IsZero() && !next.After(until); next = w.machine.Deadline() {
		w.now = next
		w.send(failover.Review{Targets: w.targets})
	}
	w.now = until
}

func pick[T any](w *world, choices ...T) T { return choices[w.random.IntN(len(choices))] }

// step makes something happen, often to an upstream that is gone already.
func (w *world) step() {
	id := w.lastID - failover.ID(w.random.IntN(min(int(w.lastID), 3)))
	switch w.random.IntN(14) {
	case 0, 1:
		w.targets = targets(pick(w, "", "a", "b", "a b", "a:leaving b:joining", "b:leaving a", "a b:joining c:joining", "c a:leaving b:leaving"))
		w.send(failover.Review{Targets: w.targets})
	case 2, 3:
		w.open(id)
	case 4:
		w.send(failover.Ready{ID: id, After: pick(w, 0, failover.MeetingWait)})
	case 5:
		w.send(pick[failover.Event](w, failover.Flowing{ID: id}, failover.KeyFrame{ID: id}))
	case 6, 7:
		w.send(failover.Ended{ID: id, Err: pick(w, errReset, io.EOF, lb.ErrNotFound, proxy.ErrRefused)})
	case 8:
		w.send(pick[failover.Event](w, failover.Stalled{ID: id, Err: os.ErrDeadlineExceeded}, failover.Unpublished{ID: id, Err: io.EOF}))
	case 9, 10:
		for _, asked := range slices.Sorted(maps.Keys(w.recoveries)) {
			w.answer(asked)
		}
	case 11:
		w.send(failover.Expired{Wait: w.wait - w.random.IntN(4)})
	default:
		w.pass(pick(w, time.Millisecond, 200*time.Millisecond, 2*time.Second, 20*time.Second))
	}
}

func (w *world) open(id failover.ID) {
	if c := w.conns[id]; c != nil && !c.opened {
		c.opened = true
		w.send(failover.Opened{ID: id})
	}
}

func (w *world) answer(id failover.ID) {
	delete(w.recoveries, id)
	switch w.random.IntN(10) {
	case 0:
		w.send(failover.Recovered{ID: id, Err: errors.New("no origin")})
	case 1:
		w.send(failover.Recovered{ID: id, Err: errReset, Dismissed: true})
	default:
		w.targets = targets(pick(w, "a", "b", "c"))
		w.send(failover.Recovered{ID: id, Origin: w.targets[0].Origin})
	}
}

// heal lets everything work for a minute, at the targets given.
func (w *world) heal(healthy proxy.Targets) {
	for range 120 {
		w.targets = healthy
		w.send(failover.Review{Targets: healthy})
		for _, id := range slices.Sorted(maps.Keys(w.recoveries)) {
			delete(w.recoveries, id)
			w.send(failover.Recovered{ID: id, Origin: healthy[0].Origin})
		}
		for _, id := range slices.Sorted(maps.Keys(w.conns)) {
			w.open(id)
			w.send(failover.Ready{ID: id})
			w.send(failover.Flowing{ID: id})
		}
		w.pass(time.Second / 2)
	}
}

// Whatever has happened, the actions are valid, and the session is on its targets once all is well.
func TestGeneratedSequences(t *testing.T) {
	const seeds = 3000
	survivors := 0
	for seed := range uint64(seeds) {
		w := newWorld(t, seed)
		for steps := w.random.IntN(80); steps > 0 && !w.ended; steps-- {
			w.step()
		}
		if w.ended {
			continue
		}
		healthy := targets(pick(w, "a", "b c", "c a b"))
		w.heal(healthy)
		if w.ended {
			w.require(w.publish, "healing ends no player") // a publisher's origin may have stalled twice
			continue
		}
		survivors++
		if !w.publish {
			healthy = healthy[:1]
		}
		w.require(len(w.conns) == len(healthy), "each target has an upstream")
		for _, c := range w.conns {
			w.require(c.switched && healthy.Role(c.origin.ID) == proxy.Live, "each upstream carries the stream of a target")
		}
		atRest := w.machine.Settled() && !w.machine.WatchesMedia() && w.machine.Deadline().IsZero() && w.wait == 0
		w.require(atRest, "the machine comes to rest")
	}
	if survivors < seeds/2 {
		t.Errorf("%d of %d sessions survived; want most, or the test checks little", survivors, seeds)
	}
}
