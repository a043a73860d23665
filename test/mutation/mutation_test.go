package mutation

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// mutation is an injected bug and the test that must detect it.
type mutation struct {
	file     string // from the root of the module
	old, new string
	test     []string // arguments of go test
	failure  string   // expected in the test's output
}

func simulated() []string {
	return []string{"srsx/test/simulation", "-run", "^TestSeeds$", "-seeds", "300"}
}

// during plays the days of an operator that have one kind of operation.
func during(operation string) []string {
	return []string{"srsx/test/simulation", "-run", "^TestLaws$", "-days", "60", "-operation", operation}
}

// mutations are keyed by the invariant that each breaks.
func mutations() map[string]mutation {
	all := invariants()
	maps.Copy(all, overloads())
	maps.Copy(all, outages())
	maps.Copy(all, privateShows())

	return all
}

func invariants() map[string]mutation {
	crashes := []string{"srsx/cluster/store", "-run", "^TestAcknowledgedChangesSurviveEveryCrash$"}
	rules := []string{"srsx/fsm", "-run", "^TestRules$"}
	return map[string]mutation{
		"a write is synced": {
			"cluster/store/bolt.go", "raftboltdb.Options{", "raftboltdb.Options{NoSync: true, ",
			crashes, "without power after",
		},
		"the first placement wins": {
			"fsm/place.go", ".State != Down {", `.State != Down && c.Origin == "" {`,
			simulated(), ", though it is on ",
		},
		"a stale release is ignored": {
			"fsm/place.go", "r != nil && r.generation == generation", "r != nil",
			rules, "released,_an_older_one",
		},
		"a consistent read asks the voters": {
			"cluster/node/read.go", "err := r.confirmTerm(ctx, term); err != nil", "err := ctx.Err(); term == 0 || err != nil",
			simulated(), "consistent read at ",
		},
		released: {
			"lb/replicated/reconcile.go", "if held && !r.isPinned(s) {", "if inUse && held && !r.isPinned(s) {",
			simulated(), "all clients have left, ",
		},
		"a copy takes over from a dead primary": {
			"fsm/origin.go", `s.dropCopies(o.ID, "origin down")`, "",
			simulated(), " has copies and the dead origin ",
		},
		"a harmless suspect is back within seconds": {
			"lb/suspect/suspect.go", "shortPause = 10 * time.Second", "shortPause = 30 * time.Minute",
			during("a new fleet"), "still off the air",
		},
		"origins that fail together get one verdict": {
			"lb/liveness/together.go", "maxHold = time.Second", "maxHold = 0",
			during("all origins stall"), "a stream has moved",
		},
		"a stated limit is a limit": {
			"lb/replicated/seatgrants.go", "min(n.Waiting, free)", "n.Waiting",
			during("a crowd comes"), "beyond its limit",
		},
		"a publisher leaves an origin that ignores its return": {
			"proxy/session/recovery/search.go", "if isUnanswered && isExtended {", "if false {",
			during("ignores"), "law 5",
		},
		"players wait while their publisher leaves it": {
			"proxy/session/recovery/publisher.go", "s.since(seen.endedAt) < s.PlaceTimeout", "false",
			[]string{"srsx/proxy/session/recovery", "-run", "^TestPlayerWaitsForAPublisherThatLeavesLate$"},
			"the player gives up",
		},
		"sessions outlive a quick restart with a new id": {
			"proxy/session/routing/route.go", "o.IsDown && mayHaveNewID", "false && mayHaveNewID",
			during("an origin restarts"), "a client was cut",
		},
		"a player leaves an origin that has lost its feed": {
			"proxy/session/recovery/targets.go", "role == proxy.Joining && s.Request.Movable", "false",
			during("a move fails"), "a client was cut",
		},
		"a refused encoder's next attempt goes elsewhere": {
			"proxy/origin/health/monitor.go", "const maxRefusers = 3", "const maxRefusers = 0",
			during("refuses every encoder"), "keep returning",
		},
		"a heartbeat does not bring back an origin that answers nothing": {
			"lb/replicated/probe.go", "if reason.Has(lb.FaultNoAnswer) &&", "if false &&",
			during("only sends heartbeats"), "has brought it up",
		},
		"running sessions show a silent port": {
			"proxy/origin/health/record.go", "(e.Traffic.Stalls && !e.Traffic.Flows)", "false",
			during("law 5: a port goes silent"), "pause",
		},
		"an announcement uses its viewer's seat": {
			"proxy/session/routing/dial.go", "return config.BeforeDial(ctx, origin, s.Request)",
			"go config.BeforeDial(s.ctx, origin, s.Request)\n\treturn nil",
			during("before their encoders"), "beyond its limit",
		},
		"a viewer waits for a slow announcement": {
			"proxy/origin/srs/naming.go", "_ = a.send(ctx, tcp)",
			"_ = jobs.Attempt(ctx, stepTimeout, func(ctx context.Context) error { return a.send(ctx, tcp) })",
			during("busy origins"), "under a wrong name",
		},
		"a leader whose entries do not pass gives way": {
			"cluster/node/fitness.go", "n.transport.abandonedTerm.Store(term)", "",
			during("loses large packets"), "the majority places no stream",
		},
		"a report renews the lease": {
			"lb/replicated/leases.go", "l.runs.Hear(runID(h), true, now.Add(l.ttl))\n\tl.latest", "l.latest",
			simulated(), " though a session is on it: peer lost",
		},
	}
}

const released = "an unused hold is released"

// A mutation that no longer applies would otherwise show only in the long run.
func TestMutationsApplyToTheSource(t *testing.T) {
	for name, m := range mutations() {
		t.Run(name, func(t *testing.T) { m.overlay(t) })
	}
}

// overlay writes the mutated file and returns the argument for -overlay. It fails if the patch no
// longer matches the source.
func (m mutation) overlay(t *testing.T) (path string) {
	t.Helper()
	original, err := filepath.Abs(filepath.Join("..", "..", filepath.FromSlash(m.file)))
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile(original)
	if err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(string(source), m.old); n != 1 {
		t.Fatalf("%s has %q %d times; want it once", m.file, m.old, n)
	}
	dir := t.TempDir()
	mutated := filepath.Join(dir, "mutated.go")
	path = filepath.Join(dir, "overlay.json")
	replace, err := json.Marshal(map[string]map[string]string{"Replace": {original: mutated}})
	if err != nil {
		t.Fatal(err)
	}
	for file, content := range map[string]string{mutated: strings.Replace(string(source), m.old, m.new, 1), path: string(replace)} {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return path
}
