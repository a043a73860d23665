//go:build full

package real

import (
	"testing"
	"time"

	"srsx/test/kit/judge"
)

func TestChecksOfInspectionsCanFail(t *testing.T) {
	end := time.Now()
	frozen := &viewer{protocol: rtmp, reports: []judge.Report{{Picture: judge.Track{Played: time.Second, Pause: time.Minute, PauseEnd: end}}}}
	s := far(viewersLine, line{loss: 1}, 1, rtmp, rtmp)

	for code, want := range map[string]struct{ misses, hasCause bool }{
		"ok":              {true, true},
		"viewers-slow":    {false, true},
		"origin-slow":     {false, false},
		"encoder-network": {false, false},
	} {
		p := &performance{show: &s, inspections: []inspection{{Code: code, at: end.Add(-s.gop() - time.Second)}}}
		if p.missesDamage(frozen) != want.misses || p.hasCauseFor(p.inspections[0]) != want.hasCause {
			t.Errorf("%s: want %+v", code, want)
		}
	}

	p := &performance{show: &s, inspections: []inspection{{Code: "ok", at: end.Add(-time.Second)}}}
	if p.missesDamage(frozen) {
		t.Error("ok counts as wrong while the viewer only waits for a key frame")
	}
}

func TestOutageExcusesOnlyWhatItCostsAtTheOriginAlone(t *testing.T) {
	s := far(viewersLine, line{}, 1, rtmp, rtmp, event{action: outage, leg: viewersLine, length: time.Second})
	p := &performance{show: &s, control: &encoder{}}

	limits := p.afterOutage(experience{cuts: 0}, experience{pause: 2}, "")
	if _, limitsCuts := limits[cuts]; !limitsCuts || limits[lost] != 0 {
		t.Errorf("after a pause at the origin alone: %v; want no loss and no cut", limits)
	}

	limits = p.afterOutage(experience{cuts: 0}, experience{lost: 1}, "")
	if _, limitsCuts := limits[cuts]; !limitsCuts || limits[lost] != 4 {
		t.Errorf("after a loss at the origin alone: %v; want twice the outage and a GOP, and no cut", limits)
	}
}

func TestLossOfAWebRTCEncoderIsBoundedByTheOriginAlone(t *testing.T) {
	s := far(encodersLine, line{loss: 1}, 1, webRTC, rtmp)

	for alone, want := range map[float64]int{0: 0, 4: 1} {
		known := knownFailuresOf(&s, fault{viewer: &viewer{protocol: rtmp}, measure: lost, got: 10, alone: alone})
		if len(known) != want {
			t.Errorf("10 s lost, and %v s at the origin alone: known as %q; want %d entries", alone, known, want)
		}
	}
}
