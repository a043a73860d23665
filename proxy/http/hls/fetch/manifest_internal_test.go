package fetch

import (
	"fmt"
	"net/url"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy/gate/show"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/media/mpd"
	"srsx/test/kit/proxytest"
)

// manifestOf returns a manifest that starts with the fake clock.
func manifestOf(set string) []byte {
	return []byte(`<MPD type="dynamic" availabilityStartTime="2000-01-01T00:00:00Z"><Period start="PT0S"><AdaptationSet>` +
		set + `</AdaptationSet></Period></MPD>`)
}

func TestManifestListsOnlyItsOwnFiles(t *testing.T) {
	for name, c := range map[string]struct{ set, listed, unlisted string }{
		"SRS": {
			`<Representation id="video"><SegmentTemplate initialization="$RepresentationID$-init.mp4" startNumber="7"
			media="$RepresentationID$-$Number$.m4s"><SegmentTimeline><S t="14" d="2"/><S d="2"/></SegmentTimeline></SegmentTemplate></Representation>`,
			"video-init.mp4 video-7.m4s video-8.m4s", "video-6.m4s video-9.m4s audio-7.m4s video-7.ts video-.m4s",
		},
		"nginx": {
			`<Representation><SegmentTemplate media="cam-$Time$.m4v?token=a/b" timescale="1000">
			<SegmentTimeline><S t="4000" d="2000" r="1"/><S d="1500"/></SegmentTimeline></SegmentTemplate></Representation>`,
			"cam-4000.m4v cam-6000.m4v cam-8000.m4v", "cam-2000.m4v cam-5000.m4v cam-9500.m4v",
		},
		"by the clock, for a show from 10 s on": {
			`<SegmentTemplate media="chunk$RepresentationID$-$Number%05d$.m4s" duration="2"/><Representation id="0"/>`,
			"chunk0-00006.m4s chunk0-00011.m4s", "chunk0-00005.m4s chunk0-00012.m4s chunk0-9223372036854775807.m4s",
		},
		"a list": {
			`<Representation><SegmentList><Initialization sourceURL="a/i.mp4"/><SegmentURL media="a/b.m4s"/></SegmentList></Representation>`,
			"i.mp4 b.m4s", "c.m4s",
		},
		"malformed": {`<BaseURL>a.m4s</BaseURL><Representation>`, "", "a.m4s"},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now().Add(10 * time.Second)
			time.Sleep(21 * time.Second)

			m := mpd.Parse(manifestOf(c.set))
			for file := range strings.FieldsSeq(c.listed + " " + c.unlisted) {
				if got := m.Lists(file, began); got != strings.Contains(c.listed, file) {
					t.Errorf("%s: %s is listed: %v", name, file, got)
				}
			}
		})
	}
}

func TestHostileManifestTakesLittleMemory(t *testing.T) {
	representations := strings.Repeat("<Representation/>", 2000)

	for name, set := range map[string]string{
		"an inherited timeline": `<SegmentTemplate media="$Time$"><SegmentTimeline>` + strings.Repeat("<S/>", 2000) +
			"</SegmentTimeline></SegmentTemplate>" + representations,
		"a long name":   `<SegmentTemplate initialization="$Bandwidth$` + strings.Repeat("a", 100_000) + `"/>` + representations,
		"too many tags": strings.Repeat(representations, 100),
	} {
		var before, after runtime.MemStats

		runtime.ReadMemStats(&before)
		mpd.Parse(manifestOf(set))
		runtime.ReadMemStats(&after)

		if used := after.TotalAlloc - before.TotalAlloc; used > 64<<20 {
			t.Errorf("%s takes %d MB", name, used>>20)
		}
	}
}

func FuzzManifest(f *testing.F) {
	f.Add(`<SegmentTemplate media="a-$Time$" timescale="-1"><SegmentTimeline><S t="4" d="0" r="-1"/></SegmentTimeline></SegmentTemplate>`, "a-4")
	f.Add(`<SegmentTemplate media="$RepresentationID$$Number%03d$" duration="2"/><Representation id="v/"/><BaseURL>b?c</BaseURL>`, "001")
	f.Add(`<SegmentTemplate media="$Time$"><SegmentTimeline>`+strings.Repeat("<S/>", 400)+"</SegmentTimeline></SegmentTemplate>"+
		strings.Repeat("<Representation/>", 120), "0")
	f.Add(`<SegmentTemplate media="`+strings.Repeat("a", 240)+`$Time$"/>`+strings.Repeat("<Representation/>", 2000), "")
	f.Add(strings.Repeat("<Period/>", 10_000), "")

	f.Fuzz(func(t *testing.T, set, name string) {
		var m *mpd.Manifest
		proxytest.AllocatesInProportion(t, len(set), func() { m = mpd.Parse(manifestOf(set)) })
		m.Lists(name, time.Time{})

		if m.Lists("/"+name, time.Time{}) || m.Sum != mpd.Parse(manifestOf(set)).Sum {
			t.Errorf("%q lists a folder, or its checksum changes", set)
		}
	})
}

func TestManifestWithoutANoteMustChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := New(Config{}, &route.Streams{}, nil, nil)
		defer f.Close()

		of := period{Show: show.Show{ID: "a.1", Began: time.Now()}, fetcher: f, stream: lb.Stream{App: "live", Name: "s"}, file: &url.URL{Path: "/dash/s.mpd"}}
		look := func(segments int) bool {
			const set = `<SegmentTemplate media="$Number$.m4s"><SegmentTimeline><S d="2" r="%d"/></SegmentTimeline></SegmentTemplate>`

			return of.takeManifest(t.Context(), manifestOf(fmt.Sprintf(set, segments-1)))
		}

		if look(1) || look(2) {
			t.Error("the closing segment of the last show starts this one")
		}

		time.Sleep(2 * closingTime)

		for i, segments := range []int{2, 2, 3, 3} {
			if got := look(segments); got != (segments == 3) {
				t.Errorf("look %d at %d segments: the manifest is of this show: %v", i, segments, got)
			}
		}
	})
}
