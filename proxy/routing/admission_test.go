package routing_test

import (
	"context"
	"testing"

	"srsx/proxy"
	"srsx/proxy/routing"
)

// farewells notes how many sessions are open when the end of one is told.
type farewells struct {
	router *routing.Router
	open   int
}

func (*farewells) Admit(context.Context, uint64, proxy.Request) error { return nil }

func (f *farewells) Left(uint64, proxy.Request) { f.open, _ = f.router.Counts() }

// A process ends with its last session: nobody would hear of a client whose end is told later.
func TestSessionIsOpenUntilItsEndIsTold(t *testing.T) {
	told := &farewells{}
	told.router = run(t, newFake(liveOrigin(t, "a")), routing.Config{Admission: told})
	open(t, told.router).End(nil)
	if told.open != 1 {
		t.Errorf("%d sessions are open when the end of one is told; want that one", told.open)
	}
}
