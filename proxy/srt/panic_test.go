package srt_test

import (
	"testing"

	"srsx/proxy/session/routing"
	"srsx/proxy/srt"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/routertest"
)

func TestPanicEndsOneFlow(t *testing.T) {
	for _, where := range []string{"client's packet", "origin's packet", "follow"} {
		t.Run(where, func(t *testing.T) {
			recorded := proxytest.ExpectPanics(t)
			o := startOrigin(t, script{})
			faulty := &routertest.Faulty{}
			s := serve(t, "", routing.Config{}, srt.Config{Opener: faulty}, o)
			id := "read:live/victim"
			if where == "client's packet" {
				id = "publish:live/victim"
			}
			victim := s.callPlain(t, 1, id)
			neighbour := call(t, s.addr, 2).connect("live/cam")
			switch where {
			case "client's packet":
				faulty.PanicIn("Count")
				victim.send(data(victim.peer, 1, 'x'))
			case "origin's packet":
				faulty.PanicIn("Count")
				o.send(data(victim.id, 1, 'x'), o.conclusion().from)
			default:
				faulty.PanicIn("Targets")
				faulty.Notify(t)
			}
			victim.requireShutdown()
			o.requireShutdown(victim)
			s.RequireVictimEnded(t, 1)
			requirePasses(t, neighbour, o)
			recorded.RequireOne(t, "faultySession")
		})
	}
}

func TestPanicRejectsOneCaller(t *testing.T) {
	for _, method := range []string{"Open", "Origin"} {
		t.Run(method, func(t *testing.T) {
			recorded := proxytest.ExpectPanics(t)
			o := startOrigin(t, script{})
			faulty := &routertest.Faulty{}
			s := serve(t, "", routing.Config{}, srt.Config{Opener: faulty}, o)
			neighbour := call(t, s.addr, 2).connect("live/cam")
			faulty.PanicIn(method)
			victim := call(t, s.addr, 1)
			victim.rejected(victim.ask("live/victim"))
			if n := s.Sessions(); n != 1 {
				t.Errorf("%d sessions; want only the neighbour", n)
			}
			requirePasses(t, neighbour, o)
			recorded.RequireOne(t, "faulty.go")
		})
	}
}
