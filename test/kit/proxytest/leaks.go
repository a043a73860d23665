package proxytest

import (
	"testing"
	"time"

	"go.uber.org/goleak"

	"srsx/test/kit/waittest"
)

// VerifyMain runs a package's tests and fails if they leak goroutines. It waits longer than goleak
// does, because event loops outlive their last session for a while. A recovered panic fails the
// tests too, unless [ExpectPanics] has announced it.
func VerifyMain(m *testing.M) {
	StayOnLoopback()
	crashOnPanics()
	waittest.WaitTogether()
	goleak.VerifyTestMain(settlingMain{m})
}

type settlingMain struct {
	*testing.M
}

// Run implements goleak.TestingM.
func (p settlingMain) Run() int {
	code := p.M.Run()
	waittest.Poll(10*time.Second, func() bool { return goleak.Find() == nil }) // goleak reports what is left
	return code
}
