package spelling

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"srsx/test/peertest"
)

var (
	seed      = flag.Uint64("seed", 1, "seed of the generator")
	spellings = flag.Int("spellings", 40, "generated spellings for each origin, role and protocol")
	only      = flag.String("only", "", "send only the spelling with this id, such as rtmp-play/17")
	srsx      = flag.String("srsx", "", "absolute path of the binary to test, or a commit to build; default: this checkout")
)

// Requests that one test has open at a time. Most spellings are refused or only wait. Each control
// makes work for the origin, which a peer takes for dead if it needs a second to answer an SRT caller.
const (
	spellingsAtOnce = 48
	controlsAtOnce  = 12
)

func TestMain(m *testing.M) { peertest.Main(m) }

func TestSpellings(t *testing.T) {
	binary := *srsx
	if binary != "" && !strings.HasPrefix(binary, "/") {
		binary = peertest.BuildCommit(t, binary)
	}
	found, missing := products(t)
	counts := &tally{}
	t.Cleanup(func() { counts.print(missing) })
	for _, p := range found {
		for _, r := range roles {
			tested := p
			tested.protocols = r.protocols(p)
			if len(tested.protocols) == 0 {
				continue
			}
			t.Run(p.name+"/"+r.name, func(t *testing.T) {
				t.Parallel()
				testRole(t, binary, tested, r, counts.row(p.name, r.name))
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
	if *only != "" {
		attempts = slices.DeleteFunc(attempts, func(a *attempt) bool { return a.id != *only })
	}
	if len(attempts) == 0 {
		t.Fatalf("no spelling has the id %s", *only)
	}
	var before, after []*attempt
	for _, c := range controls {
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

// send sends the spellings, and returns those that got guarded media. It ends the test if the origin crashes.
func (o *origin) send(t *testing.T, peer *peertest.Peer, attempts []*attempt, wait time.Duration) map[*attempt]bool {
	links := make(map[bool]string) // by whether the target is in the guarded app: a link of the same folder is the most likely to work
	if o.speaks(hlsLink) {
		links[false] = o.link(t, peer, open)
		links[true] = o.link(t, peer, bought)
	}
	var mu sync.Mutex
	arrived := make(map[*attempt]bool)
	var suspects []string
	inParallel(spellingsAtOnce, attempts, func(a *attempt) {
		if o.crashed() {
			return
		}
		fields := slices.Clone(a.fields)
		if a.protocol == hlsLink {
			fields[1] = strings.Replace(fields[1], "{link}", links[a.base == paid], 1)
		}
		err := a.run(t.Context(), call{to: peer.Ports, from: stranger, fields: fields, marker: guardedMarker}, wait)
		mu.Lock()
		defer mu.Unlock()
		// A publisher may have the key for playing.
		arrived[a] = err == nil && a.protocol.direction == play
		if o.crashed() {
			suspects = append(suspects, a.String())
		}
	})
	if o.crashed() {
		t.Fatalf("the origin crashed, so this test has no result. These spellings were open:\n%s", strings.Join(suspects, "\n"))
	}
	return arrived
}

func (o *origin) crashed() bool {
	select {
	case <-o.Done():
		return true
	default:
		return false
	}
}

// shuffled mixes the protocols. A burst of WebRTC offers would keep an origin from answering SRT callers in time.
func shuffled[T any](items []T) []T {
	rand.Shuffle(len(items), reflect.Swapper(items))
	return items
}

func inParallel[T any](limit int, items []T, do func(T)) {
	var group errgroup.Group
	group.SetLimit(limit)
	for _, item := range items {
		group.Go(func() error {
			do(item)
			return nil
		})
	}
	_ = group.Wait()
}

func repeatCommand(t *testing.T, a *attempt) string {
	pattern := strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	command := fmt.Sprintf("go test ./test/spelling -run '%s' -seed %d -spellings %d -only %s", pattern, *seed, *spellings, a.id)
	if *srsx != "" {
		command += " -srsx " + *srsx
	}
	return command
}
