package hls

import (
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"srsx/proxy/session/meter"
)

func TestViewerFallsBehindWhenSegmentsTakeTooLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d downloads
		d.setTarget(2 * time.Second)
		for _, step := range []struct{ takes, behind time.Duration }{
			{1900 * time.Millisecond, 0},
			{3 * time.Second, time.Second},
			{4 * time.Second, 3 * time.Second},
			{time.Minute, 6 * time.Second},
			{0, 4 * time.Second},
			{0, 2 * time.Second},
			{0, 0},
		} {
			_, before := d.ViewerLink()
			d.begin(nil, time.Now())
			time.Sleep(step.takes)
			if _, got := d.ViewerLink(); got != max(before, step.behind) {
				t.Errorf("%s into a segment: %s behind; want %s", step.takes, got, max(before, step.behind))
			}
			d.end(time.Now())
			time.Sleep(10 * time.Second)
			if _, got := d.ViewerLink(); got != step.behind {
				t.Errorf("after a segment that took %s: %s behind; want %s", step.takes, got, step.behind)
			}
		}
	})
}

func TestMeasuringAViewerTakesLittleMemory(t *testing.T) {
	if size := unsafe.Sizeof(downloads{}) + unsafe.Sizeof(meter.Session{}); size > 200 {
		t.Errorf("%d bytes; want at most 200", size)
	}
}
