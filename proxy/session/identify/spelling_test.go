package identify_test

import (
	"slices"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/proxy/session/identify"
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
		"one name":              {at: live("cam?token=YWJj+ZA==&a=b;c")},
		"letters":               {at: live("café")},
		"nested app":            {at: rtmp("rtmp://u:p@h:1935/org/room/_definst_", "org/room", "cam")},
		"dot in an app":         {at: rtmp("rtmp://h/live/v1.2", "live/v1.2", "cam")},
		"dots":                  {at: live("a.b.c"), forms: "|live|a |live|a.b"},
		"extension":             {at: live("cam.flv"), forms: "|live|cam"},
		"escapes":               {at: live("%63am%2Ex"), forms: "|live|cam |live|cam.x"},
		"dot before a slash":    {at: live("cam.x/é"), forms: "|live|cam"},
		"the same without name": {at: rtmp("rtmp://h/live/cam.x/y", "", ""), forms: "|live|cam"},
		"the same, final slash": {at: rtmp("rtmp://h/live/cam.x", "", "y/"), forms: "|live|cam"},
		"the same by WHIP":      {at: whip("app=live&stream=cam.x/y"), forms: "|live|cam"},
		"the same by SRT":       {at: identify.SRT{Path: "live/cam.x/y"}, forms: "|live|cam"},
		"cut by nginx-rtmp":     {at: live(strings.Repeat(" ", 252) + "camx"), forms: "|live|cam"},
		"slashes in a token":    {at: live("room?x=a/b/c.d"), forms: "|live/room|b |live/room|c |live/room|c.d"},
		"the same in JSON":      {at: identify.StreamURL("webrtc://h/live/room?x=/cam"), forms: "|live/room|cam"},
		"slash in the tcUrl":    {at: rtmp("rtmp://h/live?x=/other", "", "s"), aliases: "|live|other"},
		"slash after a query":   {at: rtmp("rtmp://h/live?x", "", "a/cam"), aliases: "|live|a |live|cam"},
		"query after two parts": {at: rtmp("rtmp://h/live/cam?x", "", "y"), forms: "|live|cam"},
		"query after one part":  {at: rtmp("rtmp://h/cam?x", "", "y")},
		"the same, published":   {at: rtmp("rtmp://h/cam?x", "", "y"), live: "|live|cam", forms: "|live|cam"},
		"long name for a pull":  {at: get("h", "/live/"+strings.Repeat("n", 256)+".flv"), forms: "|live|" + strings.Repeat("n", 255)},
		"no app in the tcUrl":   {at: rtmp("rtmp://h", "shop", "cam")},
		"the app in the name":   {at: rtmp("rtmp://h//", "x", "paid/cam"), aliases: "|paid|cam"},
		"another app":           {at: rtmp("rtmp://h/live", "paid", "s.x"), aliases: "|paid|s.x", forms: "|live|s |paid|s"},

		"vhost":                 {at: live("cam?key=k&vhost=" + listed)},
		"vhost in the tcUrl":    {at: rtmp("rtmp://h/live?vhost="+listed, "live", "cam")},
		"vhost in capitals":     {at: rtmp("rtmp://OWN.example.com/live", "live", "s"), aliases: "|live|s"},
		"vhost as a folder":     {at: rtmp("rtmp://h/"+listed+"/live", "", "s"), forms: listed + "|live|s"},
		"vhost twice":           {at: live("s?vhost=x&vhost=" + listed), aliases: listed + "|live|s"},
		"vhost after a flag":    {at: get("h", "/live/s.flv?flag&vhost="+listed), aliases: "|live|s"},
		"vhost within a value":  {at: get("h", "/live/s.flv?a=b;vhost="+listed), aliases: listed + "|live|s"},
		"vhost, two queries":    {at: rtmp("rtmp://h/live?vhost="+listed, "", "s?k=v"), aliases: "|live|s"},
		"vhost, odd name":       {at: live("é?vhost=" + listed), aliases: "|live|é"},
		"default after a vhost": {at: rtmp("rtmp://"+listed+"/live", "", "s?vhost=__defaultVhost__"), aliases: listed + "|live|s"},
		"vhost as an SRT key":   {at: identify.SRT{Path: "live/s", Query: "vhost=" + listed}, aliases: "|live|s"},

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
		live(`x\cam`), live("[stream]"), live("cam%3Fx"), live("a%2Fb"), live("%2563am"), live("cam#x"), live("read:cam"),
		live("cam...vhost...x"), live("c/_definst_am"), live("c?x=/_definst_am"), live("cam?x=/.."), live("cam?" + strings.Repeat("/x", 30)),
		live("cam" + strings.Repeat(".x", 30)), live("cam?vhost=own/.example.com"), live("cam?vhost=a&vhost=b&vhost=c&vhost=d"),
		rtmp("//h/live", "", "cam"), rtmp("rtmp://a@b@h/live", "", "cam"), rtmp("rtmp://h/live/cam'", "", ""), rtmp("rtmp://h/live", "..", "cam"),
		rtmp("rtmp://h/live/cam.m3u8", "", "x"),
		rtmp("rtmp://h/__defaultApp__", "", "cam"), rtmp("rtmp://__defaultVhost__@"+listed+"/live", "", "cam"),
		get("h", "/live/open://h/live/cam.flv"), get("h", "/live/cam%2Eflv"), get("a;b", "/live/cam.flv"),
		whip("stream=cam?x"), identify.StreamURL("webrtc://h/live/caf\ufffd"),
		identify.SRT{Path: "live/cam#x"},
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

func TestKeysArePlainIfAllParsersFindThem(t *testing.T) {
	for text, want := range map[string]bool{
		"r=live/cam,m=publish": true, "r=live/cam?secret=s,m=publish": true, "r=a,m=publish,token=abc=": true, "u=m,r=a": true,
		"r=a,token=abc==,m=publish": true, "r=a,token=abc=,m=publish": false, "flag,r=a": false, "r=a,r=b": false, "r=a=b=c": false,
		"r=a?m=publish": false, "r=a,x=y=m=publish": false, "r=a,x=&&,m=publish": false, "r=a,m": false, "x=#,y,r=a": false,
	} {
		if got := identify.HasPlainKeys(text, ',', "r", "m"); got != want {
			t.Errorf("%s: %v; want %v", text, got, want)
		}
	}
}

func TestKeyOfAnSRTStreamHasNoToken(t *testing.T) {
	got, err := vhosts(t).Identify(identify.SRT{Path: "live/cam#key=secret"})
	if err != nil || show(got.Stream) != "|live|cam" {
		t.Errorf("stream %q, %v", show(got.Stream), err)
	}
}
