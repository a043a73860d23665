//go:build linux

package chaos

import (
	"testing"

	"srsx/test/kit/peertest"
)

func TestIndexRegressionIsDetected(t *testing.T) {
	t.Parallel()
	f := &Fleet{}
	c := &clients{fleet: f, applied: make(map[*peertest.Peer]uint64)}
	p := &peertest.Peer{Process: &peertest.Process{}, Node: "p"}
	c.checkMonotonic(p, c.lastApplied(p), outcome{applied: 7})
	c.checkMonotonic(p, c.lastApplied(p), outcome{}) // no index reported
	c.checkMonotonic(p, 5, outcome{applied: 6})      // concurrent with the first request
	if wrong := f.violations(); len(wrong) > 0 {
		t.Errorf("violations %q; want none", wrong)
	}
	c.checkMonotonic(p, c.lastApplied(p), outcome{applied: 6})
	if len(f.violations()) != 1 {
		t.Error("the index went backwards; want one violation")
	}
}
