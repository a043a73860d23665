//go:build full

package spelling

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/peertest"
)

var (
	seed      = flag.Uint64("seed", 1, "seed of the generator")
	spellings = flag.Int("spellings", 40, "generated spellings for each origin, role and protocol")
	only      = flag.String("only", "", "send only the spelling with this id, such as rtmp-play/17")
	srsx      = flag.String("srsx", "", "absolute path of the binary to test, or a commit to build; default: this checkout")
)

var results tally

// suite prints the results last, also after the logs of tests that have failed.
type suite struct{ *testing.M }

func (s suite) Run() int {
	defer results.print()
	return s.M.Run()
}

func TestMain(m *testing.M) { peertest.Main(suite{m}) }

func TestSpellings(t *testing.T) {
	t.Parallel()
	binary := *srsx
	if binary != "" && !strings.HasPrefix(binary, "/") {
		binary = peertest.BuildCommit(t, binary)
	}

	found, missing := products(t)
	results.missing = missing
	for _, p := range found {
		for _, r := range roles {
			tested := p
			tested.protocols = r.protocols(p)
			if len(tested.protocols) == 0 {
				continue
			}
			t.Run(p.name+"/"+r.name, func(t *testing.T) {
				t.Parallel()
				testRole(t, binary, tested, r, results.row(p.name, r.name))
			})
		}
	}
}

func testRole(t *testing.T, binary string, p product, r role, counts *row) {
	o := startOrigin(t, p)
	planned := newPlan(o)
	controls := o.supported(t, shuffled(planned.controls()))
	var fixed, generated []*attempt
	for _, via := range o.protocols {
		fixed = append(fixed, planned.fixed(via)...)
		generated = append(generated, planned.generated(via, t.Name(), *seed, *spellings)...)
	}
	attempts := slices.Concat(shuffled(fixed), shuffled(generated))
	if r.open == publish { // Blackmagic's key makes a player a valid encoder, whose end would hold the next guests back
		attempts = slices.DeleteFunc(attempts, func(a *attempt) bool { return strings.Contains(fmt.Sprint(a.fields), "bmd_uuid") })
	}
	if *only != "" {
		attempts = slices.DeleteFunc(attempts, func(a *attempt) bool { return a.id != *only })
	}
	if len(attempts) == 0 {
		t.Fatalf("no spelling has the id %s", *only)
	}
	var before, after []*attempt
	for _, c := range controls {
		isSRT := c.before.protocol == srtPlay || c.before.protocol == srtPublish
		if r.locks && isSRT && c.before.base.needsKey() {
			continue // the key opens a lock only from the key holder's address, which SRT clients cannot choose
		}
		before = append(before, c.before)
		if c.after.base == cam {
			after = append(after, c.after)
		}
	}

	peers := r.start(t, binary, o, planned.guarded)
	front := peers[len(peers)-1]
	// These controls also fill an edge's caches with the guarded streams. A spelling waits longer
	// than the slowest of them, so that a busy machine does not hide a fault.
	wait := o.require(t, front, before) + time.Second
	arrived := o.send(t, front, attempts, wait)
	// If these fail, the spellings have broken the origin or a peer, and later ones have proved nothing.
	o.require(t, front, after)
	for _, peer := range peers {
		if strings.Contains(peer.Output(), `"origin-down"`) {
			t.Errorf("the %s took its upstream for down, so the spellings of that time have proved nothing", peer.Node)
		}
	}

	counts.controls = len(before) + len(after)
	for _, a := range attempts {
		evidence := ""
		switch {
		case arrived[a]:
			evidence = "guarded media arrived"
		case a.protocol.idle:
			evidence = o.evidence(a)
		}
		counts.ran[a.protocol]++
		if evidence != "" {
			counts.through[a.protocol]++
			t.Errorf("got through: %s: %s\n%s", a, evidence, repeatCommand(t, a))
		}
	}
}

func repeatCommand(t *testing.T, a *attempt) string {
	pattern := strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	command := fmt.Sprintf("go test -tags full ./test/spelling -run '%s' -seed %d -spellings %d -only %s", pattern, *seed, *spellings, a.id)
	if *srsx != "" {
		command += " -srsx " + *srsx
	}
	return command
}
