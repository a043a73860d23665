package admit

import (
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"srsx/proxy/meter"
)

func TestViewerFallsBehindWhenSegmentsTakeTooLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d downloads
		d.notePlaylist(2*time.Second, 1)
		requireBehind := func(when string, want time.Duration) {
			t.Helper()
			if _, got := d.ViewerLink(); got != want {
				t.Errorf("%s: %s behind; want %s", when, got, want)
			}
		}
		for range 5 {
			d.begin(nil)
			time.Sleep(1900 * time.Millisecond)
			requireBehind("just in time", 0)
			d.end()
			time.Sleep(time.Minute)
			requireBehind("at rest", 0)
		}
		d.begin(nil)
		d.begin(nil)
		time.Sleep(4 * time.Second)
		requireBehind("with two segments at once", 0)
		time.Sleep(time.Second)
		requireBehind("when both are overdue", time.Second)
		d.end()
		d.end()
		d.begin(nil)
		requireBehind("when it asks for more", time.Second)
		time.Sleep(4 * time.Second)
		requireBehind("after a further slow segment", 3*time.Second)
		time.Sleep(time.Minute)
		requireBehind("at most", 6*time.Second)
		for range 9 {
			d.begin(nil)
			d.end()
			time.Sleep(500 * time.Millisecond)
		}
		requireBehind("after fast segments", 0)
		time.Sleep(time.Minute)
		d.end()
		requireBehind("at rest again", 0)
	})
}

func TestSlowViewerStaysBehindWhileItsPlaylistIsOnTheWay(t *testing.T) {
	for name, c := range map[string]struct {
		playlists []int // the number after the last segment of each
		wait      time.Duration
		want      time.Duration
	}{
		"new segments":     {[]int{3}, 300 * time.Millisecond, 2300 * time.Millisecond},
		"nothing new":      {[]int{1}, 300 * time.Millisecond, 0},
		"it has left":      {[]int{3}, 2 * time.Second, 0},
		"paused, it polls": {[]int{3, 4, 5}, 300 * time.Millisecond, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var d downloads
			d.notePlaylist(2*time.Second, 1)
			d.begin(nil)
			time.Sleep(4 * time.Second)
			d.end()

			for _, next := range c.playlists {
				d.notePlaylist(2*time.Second, next)
			}
			time.Sleep(c.wait)

			if _, got := d.ViewerLink(); got != c.want {
				t.Errorf("%s: %s behind; want %s", name, got, c.want)
			}
		})
	}
}

func TestMeasuringAViewerTakesLittleMemory(t *testing.T) {
	if size := unsafe.Sizeof(downloads{}) + unsafe.Sizeof(meter.Session{}); size > 200 {
		t.Errorf("%d bytes; want at most 200", size)
	}
}

func TestPlaylistIsStaleWhileItIsReloadedInVain(t *testing.T) {
	for name, c := range map[string]struct {
		reload func(d *downloads, second int)
		want   bool
	}{
		"grows":         {func(d *downloads, second int) { d.notePlaylist(2*time.Second, second/2) }, false},
		"long segments": {func(d *downloads, _ int) { d.notePlaylist(10*time.Second, 0) }, false},
		"viewer left":   {func(*downloads, int) {}, false},
		"stands still":  {func(d *downloads, _ int) { d.notePlaylist(2*time.Second, 0) }, true},
		"segments are missing": {func(d *downloads, second int) {
			d.notePlaylist(2*time.Second, second)
			d.noteSegment(404)
		}, true},
		"some are missing": {func(d *downloads, second int) {
			d.notePlaylist(2*time.Second, second)
			d.noteSegment([]int{404, 200, 404}[second%3])
		}, false},
		"not modified": {func(d *downloads, _ int) { d.noteReload() }, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var d downloads
			d.notePlaylist(2*time.Second, 0)

			for second := range 10 {
				time.Sleep(time.Second)
				c.reload(&d, second)
			}

			if link, _ := d.ViewerLink(); link.Stale != c.want {
				t.Errorf("%s: stale = %t; want %t", name, link.Stale, c.want)
			}

			time.Sleep(10 * time.Second)

			if link, _ := d.ViewerLink(); link.Stale {
				t.Errorf("%s: stale after the viewer has left", name)
			}
		})
	}
}
