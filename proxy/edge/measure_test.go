package edge_test

import (
	"runtime"
	"testing"

	"srsx/proxy/edge"
	"srsx/proxy/meter"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

func TestBacklogOfAViewerIsMeasured(t *testing.T) {
	contract(t, func(s *fixture) {
		const frames, size = 20, 100 << 10
		var measured meter.Session
		p := publish(s.T, s.hub)
		w := s.watch(func(o *edge.Output) {
			o.Meter = &measured
			o.WriteTimeout = proxytest.Timeout
		})
		_ = w.SetReadBuffer(64 << 10)
		_, probe := measured.Get()
		backlog := func() int {
			link, _ := probe.ViewerLink()
			return link.Backlog
		}
		for n := range frames {
			p.Write(checksummedFrame(n, size))
		}
		// A write in progress hides its bytes, and other systems those in the kernel.
		if runtime.GOOS == "linux" {
			waittest.Eventually(s, "the frames wait", func() bool { return backlog() > frames*size/4 })
		}
		for range frames {
			if _, _, err := (plain{}).nextFrame(w); err != nil {
				s.Fatal(err)
			}
		}
		waittest.Eventually(s, "nothing waits", func() bool { return backlog() == 0 })
		p.Close()
	})
}
