//go:build full

package bench

import (
	"testing"
	"time"

	"srsx/test/kit/loadtest"
)

// BenchmarkSteady runs 1,000 publishers and 1,000 players for ten minutes. Resource use must
// not grow after the first minute, and no frame may be lost.
func BenchmarkSteady(b *testing.B) {
	const each, minutes = 1000, 10
	d := loadtest.Start(b)
	p := startProxy(b, d)
	var ends []func()
	for _, kind := range []loadtest.Kind{loadtest.Publish, loadtest.Play} {
		s := d.Open(b, loadtest.Clients{Kind: kind, Addr: p.RTMP, Count: each, AtOnce: maxConnecting})
		defer s.Close()
		stop := s.Start(loadtest.Load{Frame: 8333, PerSecond: 3})
		ends = append(ends, func() {
			lost := stop()
			all := s.Take()
			b.Logf("%s: %d frames", kind, all.Frames)
			if lost+all.Lost+all.Bad > 0 || all.Frames == 0 {
				b.Errorf("%s: %d frames did not arrive, %d are missing between others, %d are wrong", kind, lost, all.Lost, all.Bad)
			}
		})
	}
	time.Sleep(time.Minute)
	before := p.Footprint(b)
	for minute := 2; minute <= minutes; minute++ {
		time.Sleep(time.Minute)
		now := p.Footprint(b)
		b.Logf("minute %d: %d descriptors, %d goroutines, %.0f MB of heap, %.0f MB of memory",
			minute, now.Descriptors, now.Goroutines, now.Heap/1e6, anonMemory(b, p.PID())/1e6)
		if now.Exceeds(before) {
			b.Errorf("footprint is %+v; after the first minute it was %+v", now, before)
		}
	}
	for _, end := range ends {
		end()
	}
	b.ReportMetric(0, "ns/op") // results are in the log
}
