package routing_test

import (
	"context"
	"testing"

	"srsx/proxy"
	"srsx/proxy/routing"
)

// leaveRecorder records how many sessions are open when Left is called.
type leaveRecorder struct {
	router *routing.Router
	open   int
}

func (*leaveRecorder) Admit(context.Context, uint64, proxy.Request) error { return nil }

func (f *leaveRecorder) Left(uint64, proxy.Request) { f.open, _ = f.router.Counts() }

// A draining process exits with its last session, so a later notification would be lost.
func TestSessionStaysListedUntilAdmissionIsNotified(t *testing.T) {
	recorder := &leaveRecorder{}
	recorder.router = run(t, newFake(liveOrigin(t, "a")), routing.Config{Admission: recorder})
	open(t, recorder.router).End(nil)
	if recorder.open != 1 {
		t.Errorf("%d sessions are open during Left; want 1", recorder.open)
	}
}
