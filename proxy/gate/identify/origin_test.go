package identify_test

import (
	"net/url"
	"reflect"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/proxy/gate/identify"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/origin/generic"
	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/mediamtx"
)

func unguarded() bool { return false }

func TestParametersBecomeValues(t *testing.T) {
	for query, want := range map[string]string{
		"token=abc&user=1":            "token=abc&user=1",
		"token=YW/j+ZA==&b=a=":        "token=YW%2Fj+ZA==&b=a=",
		"SECRET":                      "SECRET",
		"cb=http://x/y?a=b#c":         "cb=http:%2F%2Fx%2Fy%3Fa%3Db%23c",
		"x=y=stream=room":             "x=y%3Dstream%3Droom",
		"x,stream;room":               "x%2Cstream%3Broom",
		"x&y=stream&room":             "x&y=%73tream&room",
		"x=&&y=100%":                  "x=&y=100%25",
		"stream=room&%61pp=b&STREAM=": "",
		"x=a...vhost...b":             "x=a%2E..vhost...b",
		"x=é\\":                       "x=%C3%A9%5C",

		"k=v&vhost=OWN.example.com.":  "k=v&vhost=" + listed,
		"vhost=other&vhost=" + listed: "vhost=other&vhost=other",
		"VHOST=" + listed + "&k=v":    "k=v",
		"vhost=own/.example.com":      "",
		"x&y=vhost&" + listed:         "x&y=%76host&" + listed,
	} {
		if got := vhosts(t, listed).OriginQuery(query, "app", "stream"); got != want {
			t.Errorf("%s becomes %s; want %s", query, got, want)
		}
	}
}

func TestParametersStayWhileNothingIsGuarded(t *testing.T) {
	v := vhosts(t).WithGuard(unguarded)
	if got := v.OriginQuery("stream=a&sig=a/b,c&&x", "stream"); got != "sig=a/b,c&&x" {
		t.Errorf("the origin gets %s", got)
	}

	// A guard that comes later must know which clients may have reached another stream.
	for name, isUnclear := range map[string]bool{"cam?token=abc==": false, "cam?x=/room": true} {
		got, err := v.Identify(live(name))
		if err != nil || (got.Unclear != nil) != isUnclear {
			t.Errorf("%s: error %v, unclear %v", name, err, got.Unclear)
		}
	}
}

func TestOriginGetsTheRTMPAddressThatThePeerHasRead(t *testing.T) {
	mtx := fleetOf(mediamtx.Kind{}.Dialect(kind.Identity{}))
	nginx := fleetOf(generic.Nginx{}.Dialect(kind.Identity{}))

	for _, tc := range []struct {
		origins    fleetOf
		sent, want string // tcUrl, app and name
	}{
		{sent: "rtmps://u:p@h:1935/live|live|cam?token=a==", want: "rtmps://u:p@h:1935/live|live|cam?token=a=="},
		{sent: "rtmp://h/live?a=1|live?a=1|cam?b=2", want: "rtmp://h/live?a=1|live?a=1|cam?b=2"},
		{sent: "rtmp://h/live|live|user/cam", want: "rtmp://h/live|live|user/cam"},
		{sent: "rtmp://h/live/cam|live/cam|", want: "rtmp://h/live|live|cam"},
		{sent: "rtmp://h/shop?x=/live/room||", want: "rtmp://h/shop?x=%2Flive|shop?x=%2Flive|room"},
		{sent: "rtmp://h/shop|shop|live?x=/room", want: "rtmp://h/shop|shop|live?x=%2Froom"},
		{sent: "rtmp://h/live?x|live?x|a/cam", want: "rtmp://h/live|live|a/cam?x"},
		{sent: "rtmp://h//live/_definst_/|paid|/cam#k=v", want: "rtmp://h/live|live|cam?k=v"},
		{sent: "|live|cam", want: "rtmp://__defaultVhost__/live|live|cam"},
		{sent: "rtmp://a@b@h|/|paid/cam", want: "rtmp://a%40b@h/paid|paid|cam"},

		{sent: "rtmp://OWN.example.com./live||cam", want: "rtmp://" + listed + "/live|live|cam"},
		{sent: "rtmp://h:1/live...vhost..." + listed + "||cam", want: "rtmp://" + listed + ":1/live?vhost=" + listed + "|live?vhost=" + listed + "|cam"},
		{sent: "rtmp://h/live?a=1||cam?vhost=" + listed, want: "rtmp://" + listed + "/live|live|cam?vhost=" + listed + "&a=1"},
		{sent: "rtmp://" + listed + "/live||cam?vhost=other", want: "rtmp://__defaultVhost__/live|live|cam?vhost=other"},

		{origins: mtx, sent: "rtmp://h/cam?user=a|cam?user=a|", want: "rtmp://h/cam?user=a|cam?user=a|"},
		{origins: mtx, sent: "rtmp://h/cam?user=a|cam?user=a|y", want: "rtmp://h/cam|cam|y?user=a"},
		{origins: mtx, sent: "rtmp://h/live/cam?t=a+b|live/cam?t=a+b|c/d==", want: "rtmp://h/live|live|cam?t=a+b%2Fc%2Fd=="},
		{origins: mtx, sent: "rtmp://h/cam?t=a|cam?t=a|b&e=1", want: "rtmp://h/cam?t=a%2Fb&e=1|cam?t=a%2Fb&e=1|"},
		{origins: mtx, sent: "rtmp://h||cam?user=a", want: "rtmp://h/cam?user=a|cam?user=a|"},
		{origins: nginx, sent: "rtmp://h/live/cam?k=v|live|cam", want: "rtmp://h/live?k=v|live?k=v|cam"},
		{origins: nginx, sent: "rtmp://h/live|live|?k=v", want: "rtmp://h/live|live|?k=v"},
	} {
		fields := strings.Split(tc.sent, "|")

		got := vhosts(t, listed).WithDialects(tc.origins).OriginRTMP(identify.RTMP{TcURL: fields[0], App: fields[1], Name: fields[2]})
		if text := got.TcURL + "|" + got.App + "|" + got.Name; text != tc.want {
			t.Errorf("%s becomes %s; want %s", tc.sent, text, tc.want)
		}
	}
}

func TestOriginGetsTheStreamURLThatThePeerHasRead(t *testing.T) {
	v := vhosts(t, listed)

	for sent, want := range map[identify.StreamURL]string{
		"webrtc://h:1985/live/cam?token=a":    "webrtc://h:1985/live/cam?token=a",
		"webrtc://h/live/room?x=/cam":         "webrtc://h/live/room?x=%2Fcam",
		"webrtc://[::1]/live?k=v/cam":         "webrtc://[::1]/live/cam?k=v",
		"//" + listed + "/live/cam":           "webrtc://__defaultVhost__/" + listed + "/live/cam",
		"http://h/live/cam?x&vhost=" + listed: "http://" + listed + "/live/cam?x&vhost=" + listed,
	} {
		target, err := v.Identify(sent)
		if got := v.OriginStreamURL(sent, target); err != nil || got != want {
			t.Errorf("%s becomes %s, %v; want %s", sent, got, err, want)
		}
	}
}

func FuzzOriginQuery(f *testing.F) {
	for _, query := range []string{"token=YW/j+ZA==&a=b", "x&y=stream&z", "a=b;vhost=" + listed, "%73tream=%zz", "=&==&vhost"} {
		f.Add(query)
	}

	v := vhosts(f, listed)
	f.Fuzz(func(t *testing.T, query string) {
		got := v.OriginQuery(query, "stream")
		if strings.ContainsAny(got, "/?#,; \\") || v.OriginQuery(got, "stream") != got {
			t.Fatalf("%q becomes %q, and then %q", query, got, v.OriginQuery(got, "stream"))
		}
		if _, namesStream := urltext.SRSQuery(got)["stream"]; namesStream {
			t.Fatalf("SRS finds a stream in %q", got)
		}

		sent, err := url.ParseQuery(query)
		read, _ := url.ParseQuery(got)
		if err == nil && !reflect.DeepEqual(sent["token"], read["token"]) {
			t.Fatalf("a hook reads the token %q of %q as %q", sent["token"], query, read["token"])
		}
	})
}

// A reader that knows only the standard for URLs must find the peer's stream.
func FuzzOriginRTMP(f *testing.F) {
	f.Add("rtmp://h/shop?x=/live/room", "", "")
	f.Add("rtmp://OWN.example.com:1935/live?vhost=a", "paid", "a/s?token=x#y")
	f.Add("rtmp://u@[::1]/a...vhost...own.example.com/_definst_", "", "mp4:b/c")

	v := vhosts(f, listed)
	f.Fuzz(func(t *testing.T, tcURL, app, name string) {
		sent := identify.RTMP{TcURL: tcURL, App: app, Name: name}

		target, err := v.Identify(sent)
		if err != nil || target.Unclear != nil || strings.ContainsAny(tcURL+app+name, "% ") {
			return
		}

		got := v.OriginRTMP(sent)
		if !strings.HasSuffix(got.TcURL, "/"+got.App) || v.OriginRTMP(got) != got {
			t.Fatalf("%q becomes %q, and then %q", sent, got, v.OriginRTMP(got))
		}

		connect, connectErr := url.Parse("rtmp://" + strings.SplitN(got.TcURL, "://", 2)[1])
		play, playErr := url.Parse("./" + got.Name)
		if connectErr != nil || playErr != nil {
			t.Fatalf("%q is no URL: %v, %v", got, connectErr, playErr)
		}

		path := connect.Path[1:] + play.Path[1:]
		isInVHost := connect.Hostname() == listed
		if path != identify.PathOf(target.Upstream) || isInVHost != (target.Stream.VHost != lb.DefaultVHost) {
			t.Fatalf("%q is %v, but the origin gets %q", sent, target.Upstream, got)
		}
	})
}
