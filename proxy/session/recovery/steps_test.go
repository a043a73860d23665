package recovery_test

import (
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"srsx/proxy"
	"srsx/proxy/session/recovery"
)

// invariant is a row of states.go. holds sees the snapshot that has started the step, and the step before.
type invariant struct {
	states  []recovery.State
	actions []recovery.Kind
	holds   func(w *world, before recovery.Step) bool
}

func invariants() map[recovery.Step]invariant {
	in := func(states ...recovery.State) []recovery.State { return states }
	by := func(kinds ...recovery.Kind) []recovery.Kind { return kinds }
	after := func(steps ...recovery.Step) func(*world, recovery.Step) bool {
		return func(_ *world, before recovery.Step) bool { return slices.Contains(steps, before) }
	}
	when := func(holds func(*world) bool) func(*world, recovery.Step) bool {
		return func(w *world, _ recovery.Step) bool { return holds(w) }
	}
	isPlayer := when(func(w *world) bool { return !w.Request.Publish })

	return map[recovery.Step]invariant{
		"checking the origin":   {in(recovery.Lost), by(recovery.Check), after("")},
		"checking the line":     {in(recovery.CutOff), by(recovery.CheckLine), when(func(w *world) bool { return w.WaitsForUpstream })},
		"checking the upstream": {in(recovery.CutOff), by(recovery.Check), after("checking the line")},
		"getting an origin":     {in(recovery.Searching), by(recovery.UseCopy, recovery.Acquire), when(func(w *world) bool { return !w.Canceled })},

		"checking for a return":   {in(recovery.Holding), by(recovery.Check), after("getting an origin", "checking for a return")},
		"pausing before a search": {in(recovery.Holding), by(recovery.Wait), after("checking for a return", "pausing before a search")},

		"pausing before a question": {in(recovery.Closed, recovery.Awaiting), by(recovery.Wait), isPlayer},
		"asking for the publisher":  {in(recovery.Closed, recovery.Awaiting), by(recovery.FindPublisher), after("pausing before a question")},
		"awaiting the channel":      {in(recovery.Closed), by(recovery.FindPublisher), after("asking for the publisher", "awaiting the channel")},

		"awaiting a verdict": {in(recovery.Unreached), by(recovery.Eject, recovery.Wait), after("", "awaiting a verdict", "abandoning", "displacing")},
		"taking a copy":      {in(recovery.Unreached), by(recovery.UseCopy), isPlayer},
		"abandoning":         {in(recovery.Unreached), by(recovery.Abandon), when(func(w *world) bool { return w.Lease.Created && w.Bytes == 0 })},
		"displacing":         {in(recovery.Unreached), by(recovery.Displace), when(func(w *world) bool { return w.Request.Publish })},
		"reacquiring":        {in(recovery.Unreached), by(recovery.Acquire), after("awaiting a verdict", "abandoning", "displacing")},

		"asking the leader":      {in(recovery.Stranded), by(recovery.AskLeader), when(func(w *world) bool { return w.Request.Publish && w.Held })},
		"reclaiming":             {in(recovery.Stranded), by(recovery.Reclaim), after("asking the leader")},
		"evicting":               {in(recovery.Returning), by(recovery.Evict), after("", "pausing before a retry")},
		"pausing before a retry": {in(recovery.Stranded, recovery.Returning), by(recovery.Wait), after("asking the leader", "reclaiming", "evicting")},
	}
}

func TestStepsKeepTheirInvariants(t *testing.T) {
	rows := invariants()
	unseen := invariants()

	for seed := range uint64(3000) {
		r := rand.New(rand.NewPCG(seed, 0))
		w := drawWorld(r)

		drive(w, r, func(before recovery.Step, last recovery.Action) {
			step := w.machine.Step
			delete(unseen, step)

			row := rows[step]
			isKept := slices.Contains(row.states, w.machine.State) && slices.Contains(row.actions, last.Kind) && row.holds(w, before)
			if step != "" && !isKept {
				t.Fatalf("seed %d: %q follows %q in %s, with the action %q", seed, step, before, w.machine.State, last.Kind)
			}
		})
	}

	for step := range unseen {
		t.Errorf("no seed reaches %q", step)
	}
}

func drawWorld(r *rand.Rand) *world {
	w := newWorld(pick(r, recovery.Lost, recovery.Lost, recovery.Unreached, recovery.Awaiting, recovery.Stranded, recovery.Returning))
	w.IsChannel = r.IntN(2) == 0

	for range r.IntN(4) {
		pick(r, newClient, creator, stalled, silentPull, failing, copyOnB, placedOnB, unpublished)(w)
	}

	if w.machine.State != recovery.Awaiting && r.IntN(2) == 0 {
		publisher(w)
	}

	return w
}

// drive runs a recovery with random results and changes. It calls visit whenever the machine awaits a result.
func drive(w *world, r *rand.Rand, visit func(before recovery.Step, last recovery.Action)) {
	results := map[recovery.Kind][]error{
		recovery.Check:         {recovery.ErrPending, recovery.ErrFailing},
		recovery.CheckLine:     {proxy.ErrLineDown, io.EOF},
		recovery.FindPublisher: {recovery.ErrPending, recovery.ErrNoPublisher},
		recovery.AskLeader:     {io.EOF},
		recovery.Displace:      {io.EOF},
	}

	end := w.Now.Add(w.PlaceTimeout)
	var result error

	for range 300 {
		before := w.machine.Step
		w.Canceled = !w.Now.Before(end)
		w.Observe()

		actions := w.machine.Next(&w.Snapshot, result)
		last := actions[len(actions)-1]
		if last.Kind == recovery.Finish {
			return
		}
		visit(before, last)

		result = w.do(last, fails(1, pick(r, append(results[last.Kind], nil)...)))
		if r.IntN(10) == 0 {
			pick(r, failing, mended, down, atB, copyOnB, unpublished, rivalSends)(w)
		}
	}
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }
