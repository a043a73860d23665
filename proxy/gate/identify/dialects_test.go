package identify_test

import (
	"testing"

	"srsx/lb"
	"srsx/proxy/gate/identify"
	"srsx/proxy/origin/generic"
	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/mediamtx"
)

// fleetOf has origins of one dialect.
type fleetOf kind.Dialect

func (f fleetOf) Fleet() kind.Fleet {
	return kind.Fleet{Known: kind.Dialect(f), Possible: kind.Dialect(f)}
}

func (f fleetOf) Of(lb.Origin) kind.Profile {
	return kind.Profile{Known: true, Dialect: kind.Dialect(f)}
}

func TestAddressesOfOtherOrigins(t *testing.T) {
	mtx := fleetOf(mediamtx.Kind{}.Dialect(kind.Identity{}))
	nginx := fleetOf(generic.Nginx{}.Dialect(kind.Identity{}))
	for name, tc := range map[string]struct {
		origins                         fleetOf
		at                              identify.Address
		live                            published
		stream, upstream, folder, forms string
	}{
		"app alone":          {origins: mtx, at: rtmp("rtmp://h/cam?user=a", "cam?user=a", ""), stream: "|live|cam", upstream: "cam"},
		"name alone":         {origins: mtx, at: rtmp("rtmp://h", "", "cam"), stream: "|live|cam", upstream: "cam"},
		"SRT":                {origins: mtx, at: identify.SRT{Path: "cam"}, stream: "|live|cam", upstream: "cam"},
		"SRT at SRS":         {at: identify.SRT{Path: "cam"}, stream: "|live|cam", upstream: "live/cam"},
		"SRT with a space":   {at: identify.SRT{Path: "live/a b"}, stream: "|live|ab", upstream: "live/a b"},
		"name in parameters": {origins: mtx, at: rtmp("rtmp://h/cam?x", "", "y"), stream: "|cam|y", upstream: "cam/y"},
		"empty name":         {origins: nginx, at: rtmp("rtmp://h/paid", "paid", ""), stream: "|live|paid", upstream: "paid", forms: "|paid|"},
		"path as streamurl":  {at: identify.StreamURL("/live/cam?k=v"), stream: "|live|cam", upstream: "live/cam"},
		"playlist": {
			origins: mtx, at: get("h", "/cam/index.m3u8"), stream: "|cam|index", upstream: "cam/index", folder: "|live|cam", forms: "|live|cam",
		},
		"playlist at SRS": {at: get("h", "/cam/index.m3u8"), stream: "|cam|index", upstream: "cam/index"},
		"playlist of a stream that a client has named like it": {
			origins: mtx, at: get("h", "/cam/index.m3u8"), live: "|cam|index",
			stream: "|cam|index", upstream: "cam/index", folder: "|live|cam", forms: "|live|cam",
		},
		"segment": {
			origins: mtx, at: get("h", "/a/b/3f9c_video1_seg7.mp4"),
			stream: "|a/b|3f9c_video1_seg7", upstream: "a/b/3f9c_video1_seg7", folder: "|a|b", forms: "|a|b |b|3f9c_video1_seg7",
		},
		"any file of a published stream": {
			origins: mtx, at: get("h", "/cam/x.vtt"), live: "|live|cam", stream: "|cam|x", upstream: "cam/x", folder: "|live|cam", forms: "|live|cam",
		},
		"playlist of a published stream": {
			origins: mtx, at: get("h", "/cam/video1_stream.m3u8"), live: "|live|cam",
			stream: "|cam|video1_stream", upstream: "cam/video1_stream", folder: "|live|cam", forms: "|live|cam",
		},
		"playlist of another stream, while an encoder without a stream key publishes to its app": {
			origins: mtx, at: get("h", "/live/cam.m3u8"), live: "|live|live", stream: "|live|cam", upstream: "live/cam", forms: "|live|live",
		},
	} {
		got, err := identify.VHosts{}.With(tc.live).WithDialects(tc.origins).Identify(tc.at)
		if err != nil || got.Unclear != nil {
			t.Errorf("%s: %v, %v", name, err, got.Unclear)
			continue
		}
		folder := ""
		if !got.Folder.IsZero() {
			folder = show(got.Folder)
		}
		have := [...]string{show(got.Stream), identify.PathOf(got.Upstream), folder, sorted(got.Forms)}
		if want := [...]string{tc.stream, tc.upstream, tc.folder, tc.forms}; have != want {
			t.Errorf("%s: stream, upstream, folder and forms = %q; want %q", name, have, want)
		}
	}
}

func TestOnlyThePortOfATcURLChanges(t *testing.T) {
	for from, want := range map[string]string{
		"rtmp://h:11935/live?k=a:1": "rtmp://h:1935/live?k=a:1",
		"rtmps://u:p@h/live":        "rtmps://u:p@h:1935/live",
		"rtmp://[::1]:11935":        "rtmp://[::1]:1935",
		"live":                      "live",
	} {
		if got := identify.WithPort(from, 1935); got != want {
			t.Errorf("WithPort(%s) = %s; want %s", from, got, want)
		}
	}
}

func TestNamesThatSRS4CutsAreNotPlain(t *testing.T) {
	vhosts, _ := identify.NewVHosts(listed)
	for name, isPlain := range map[string]bool{
		"cam?key=a/b=,c": true, "cam?vhost=" + listed: true,
		"cam=x": false, "cam,x": false, "cam&x": false, "cam...x": false, "cam=x/y": false, "cam?myvhost=" + listed: false,
	} {
		atOld, _ := vhosts.WithDialects(fleetOf{LooseQueries: true}).Identify(live(name))
		atNew, _ := vhosts.WithDialects(fleetOf{}).Identify(live(name))
		if (atOld.Unclear == nil) != isPlain || atNew.Unclear != nil {
			t.Errorf("%s: %v at SRS 4 and %v at a later one; want it plain at SRS 4: %t", name, atOld.Unclear, atNew.Unclear, isPlain)
		}
	}
}
