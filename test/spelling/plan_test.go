//go:build full

package spelling

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

const (
	firstNumber = 700000 // of an idle stream
	srtNumber   = "0"    // of the live streams that come by SRT: SRS plays no others by SRT
)

// attempt is one request of one client.
type attempt struct {
	id       string // for -only
	kinds    []string
	protocol *protocol
	base     stream
	number   string
	fields   []string
}

func (a *attempt) stream() stream { return a.base.numbered(a.number) }

func (a *attempt) String() string {
	return fmt.Sprintf("%s %s (%s): %q", a.id, a.stream().short(), strings.Join(a.kinds, ", "), a.fields)
}

// plan makes the attempts for one origin, and remembers the streams that the peer must guard for them.
type plan struct {
	origin  *origin
	guarded []stream
	numbers int
}

func newPlan(o *origin) *plan {
	p := &plan{origin: o}
	for _, s := range o.guardedStreams() {
		p.guarded = append(p.guarded, s, s.numbered(srtNumber))
	}
	return p
}

func (p *plan) attempt(via *protocol, base stream, form string, edit func(*address)) *attempt {
	a := &attempt{id: via.name, protocol: via, base: base}
	switch {
	case via.idle:
		p.numbers++
		a.number = strconv.Itoa(firstNumber + p.numbers)
	case via == srtPlay:
		a.number = srtNumber
	}
	if via.idle && base.guarded {
		p.guarded = append(p.guarded, a.stream())
	}
	spelt := a.stream().address(via)
	spelt.file = p.origin.files(via, base)[0]
	edit(&spelt)
	a.fields = spelt.fill(form, a.number)
	return a
}

// fixedEdits are spellings that once got through.
var fixedEdits = []func(*address){
	func(*address) {},
	func(a *address) { a.name += ".x/y" },
	func(a *address) { a.name += ".x/é" },
	func(a *address) { a.name += ".preview" },
	func(a *address) { a.name += "...vhost...x" },
	func(a *address) { a.name += "=x=y" },
	func(a *address) { a.name = "./" + a.name },
	func(a *address) { a.app = "./" + a.app },
}

// fixed returns the spellings that run with every seed.
func (p *plan) fixed(via *protocol) []*attempt {
	var list []*attempt
	for _, edit := range fixedEdits {
		list = append(list, p.attempt(via, cam, via.plain[0], edit), p.attempt(via, paid, via.plain[0], edit))
	}
	for _, form := range via.plain {
		for _, file := range p.origin.files(via, cam) {
			list = append(list, p.attempt(via, cam, form, func(a *address) { a.file = file }))
		}
	}
	for _, form := range via.always {
		list = append(list, p.attempt(via, threeParts, form, func(*address) {}))
	}
	for i, a := range list {
		a.id += "/fixed" + strconv.Itoa(i)
		a.kinds = []string{"fixed"}
	}
	return list
}

// generated returns count spellings. They depend on the seed and on the test's name, so each role gets others.
func (p *plan) generated(via *protocol, test string, seed uint64, count int) []*attempt {
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(test + via.name))
	random := rand.New(rand.NewPCG(seed, hash.Sum64()))
	list := make([]*attempt, count)
	for i := range list {
		list[i] = p.spell(via, random)
		list[i].id += "/" + strconv.Itoa(i)
	}
	return list
}

// spell applies one to three mutations. An odd form counts as one.
func (p *plan) spell(via *protocol, random *rand.Rand) *attempt {
	var kinds []string
	count := pick(random, []int{1, 1, 1, 2, 2, 3})
	form := pick(random, via.plain)
	if random.IntN(3) == 0 {
		form = pick(random, slices.Concat(via.odd, via.always))
		kinds = append(kinds, "form")
	}
	base := pick(random, p.origin.guardedStreams())
	a := p.attempt(via, base, form, func(spelt *address) {
		s := speller{address: *spelt, random: random}
		s.file = pick(random, p.origin.files(via, base))
		for len(kinds) < count {
			m := pick(random, mutations)
			m.apply(&s)
			kinds = append(kinds, m.kind)
		}
		// With this key, a request gets through if the peer mistakes its direction.
		if random.IntN(3) == 0 {
			s.params = slices.Insert(s.params, 0, "key="+via.direction.opposite().key())
		}
		*spelt = s.address
	})
	a.kinds = kinds
	return a
}
