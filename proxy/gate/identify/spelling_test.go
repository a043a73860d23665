package identify_test

import (
	"slices"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/proxy/gate/identify"
)

const listed = "own.example.com"

func live(name string) identify.Address { return rtmp("rtmp://h/live", "live", name) }

func sorted(streams []lb.Stream) string {
	return show(slices.SortedFunc(slices.Values(streams), lb.Stream.Compare)...)
}

func TestPlainRequestsListTheirOtherNames(t *testing.T) {
	for name, tc := range map[string]struct {
		at             identify.Address
		live           published
		aliases, forms string
	}{
		"one name":             {at: live("cam?token=YWJj+ZA==&a=b;c")},
		"letters":              {at: live("café")},
		"nested app":           {at: rtmp("rtmp://u:p@h:1935/org/room/_definst_", "org/room", "cam")},
		"dot in an app":        {at: rtmp("rtmp://h/live/v1.2", "live/v1.2", "cam")},
		"dots":                 {at: live("a.b.c"), forms: "|live|a |live|a.b"},
		"extension":            {at: live("cam.flv"), forms: "|live|cam"},
		"escapes":              {at: live("%63am%2Ex"), forms: "|live|cam |live|cam.x"},
		"dot before a slash":   {at: live("cam.x/é"), forms: "|live|cam"},
		"the same by SRT":      {at: identify.SRT{Path: "live/cam.x/y"}, forms: "|live|cam"},
		"cut by nginx-rtmp":    {at: live(strings.Repeat(" ", 252) + "camx"), forms: "|live|cam"},
		"long name for a pull": {at: get("h", "/live/"+strings.Repeat("n", 256)+".flv"), forms: "|live|" + strings.Repeat("n", 255)},
		"slashes in a token":   {at: live("room?x=a/b/c.d")},
		"another app":          {at: rtmp("rtmp://h/live", "paid", "s")},
		"no app in the tcUrl":  {at: rtmp("rtmp://h", "shop", "cam")},

		"vhost":                 {at: live("cam?key=k&vhost=" + listed)},
		"vhost in the tcUrl":    {at: rtmp("rtmp://h/live?vhost="+listed, "live", "cam")},
		"vhost as a folder":     {at: rtmp("rtmp://h/"+listed+"/live", "", "s"), forms: listed + "|live|s"},
		"vhost in capitals":     {at: get("OWN.example.com", "/live/s.flv"), aliases: "|live|s"},
		"the same by RTMP":      {at: rtmp("rtmp://OWN.example.com/live", "live", "s")},
		"vhost within a value":  {at: get("h", "/live/s.flv?a=b;vhost="+listed)},
		"default after a vhost": {at: get(listed, "/live/s.flv?vhost=__defaultVhost__"), aliases: listed + "|live|s"},
		"vhost after a flag":    {at: get("h", "/live/s.flv?flag&vhost="+listed), aliases: "|live|s"},

		"playlist":       {at: get("h", "/live/cam-2.m3u8")},
		"live FLV":       {at: get("h", "/live/cam-2.flv")},
		"recording":      {at: get("h", "/live/cam-1767225600.flv"), forms: "|live|cam"},
		"segment":        {at: get("h", "/live/cam_1-7.ts"), forms: "|live|cam |live|cam_1"},
		"temporary file": {at: get("h", "/live/cam-7.ts.tmp"), forms: "|live|cam |live|cam-7 |live|cam-7.ts"},
		"folder":         {at: get("h", "/live/cam/video1_stream.m3u8"), forms: "|cam|video1_stream |live|cam"},
		"escaped file":   {at: get("h", "/live/caf%C3%A9.flv"), live: "|live|café", forms: "|live|caf%C3%A9"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := vhosts(t, listed).With(tc.live).Identify(tc.at)
			if err != nil || got.Unclear != nil {
				t.Fatalf("error %v, unclear %v", err, got.Unclear)
			}
			if sorted(got.Aliases) != tc.aliases || sorted(got.Forms) != tc.forms {
				t.Errorf("aliases %q, forms %q; want %q, %q", sorted(got.Aliases), sorted(got.Forms), tc.aliases, tc.forms)
			}
		})
	}
}

func TestAnyOtherRequestIsUnclear(t *testing.T) {
	for _, at := range []identify.Address{
		live(`x\cam`), live("[stream]"), live("cam%3Fx"), live("a%2Fb"), live("%2563am"), live("read:cam"),
		live("cam...vhost...x"), live("c/_definst_am"), live("cam" + strings.Repeat(".x", 30)),
		rtmp("rtmp://h/live/cam'", "", ""), rtmp("rtmp://h/live/cam.m3u8", "", "x"), rtmp("rtmp://h/__defaultApp__", "", "cam"),
		get("h", "/live/open://h/live/cam.flv"), get("h", "/live/cam%2Eflv"), get("a;b", "/live/cam.flv"),
		whip("stream=cam?x"), identify.StreamURL("webrtc://h/live/caf\ufffd"),
	} {
		got, err := vhosts(t, listed).Identify(at)
		if err != nil || got.Unclear == nil {
			t.Errorf("%+v: error %v, unclear %v", at, err, got.Unclear)
		}
	}
}

// Only listed bytes are plain, so a byte that an origin gives a meaning later is refused already.
func TestOnlyListedBytesArePlain(t *testing.T) {
	var unclear []byte
	for c := byte(' '); c < 0x7f; c++ {
		got, err := vhosts(t).Identify(identify.Parts{Path: "live/a" + string(c) + "z"})
		if err != nil || got.Unclear != nil {
			unclear = append(unclear, c)
		}
	}
	if want := "\"#<>?[\\]^`{}"; string(unclear) != want {
		t.Errorf("not plain: %s; want %s", unclear, want)
	}
}
