//go:build full

package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

// The test flips every bit of the structure and a sample of the data.
func TestBitFlipsAreDetected(t *testing.T) {
	p := newSampleLog(t)
	pointers := p.pointers()
	for _, r := range p.regions(rand.New(rand.NewPCG(3, 4))) {
		t.Run(r.name, func(t *testing.T) {
			var counts [intact + 1]int
			content := slices.Clone(p.file)
			for _, flip := range r.flips {
				content[flip.at] ^= flip.bit
				if newInspector(bytes.NewReader(content), int64(len(content))).run() != nil {
					counts[refused]++ // cheaper than Open, which would refuse it too
				} else {
					what := fmt.Sprintf("bit %#x of byte %d in page %d", flip.bit, flip.at%int(p.size), flip.at/int(p.size))
					histories := [][]*raft.Log{p.logs}
					if pointers[flip.at] {
						histories = append(histories, p.before)
					}
					got := p.try(t, content, what, histories...)
					counts[got]++
					if (got == intact && r.refused) || (got == prefix && !pointers[flip.at]) {
						t.Errorf("%s: outcome %d", what, got)
					}
				}
				content[flip.at] ^= flip.bit
			}
			t.Logf("%d refused, %d gave a prefix, %d made no difference", counts[refused], counts[prefix], counts[intact])
		})
	}
}
