package srt_test

import (
	"testing"

	"srsx/proxy/session/routing"
	"srsx/proxy/srt"
	"srsx/proxy/srt/wire"
)

func TestOriginGetsTheStreamIDThatWasAdmitted(t *testing.T) {
	guarded := srt.Defaults{Mode: "auto", Guarded: func() bool { return true }}
	for _, c := range []struct {
		defaults               srt.Defaults
		sent, atOrigin, stream string
		publish                bool
	}{
		{srt.Defaults{}, "", "#!::r=live/livestream,m=publish", "live/livestream", true},
		{srt.Defaults{StreamID: "#!::r=tv/one"}, "", "#!::r=tv/one", "tv/one", false},
		{srt.Defaults{}, "/live/cam?k=/v", "live/cam?k=/v", "live/cam", false},
		{srt.Defaults{}, "#!::m=publish,r=/live/cam,user=/u", "#!::m=publish,r=live/cam,user=/u", "live/cam", true},
		{srt.Defaults{App: "tv"}, "#!::r=cam", "#!::r=tv/cam", "tv/cam", false},
		{srt.Defaults{App: "tv"}, "live/cam", "live/cam", "live/cam", false},
		{srt.Defaults{Mode: "publish"}, "cam?a=b&c=d", "#!::r=cam,m=publish,a=b&c=d", "live/cam", true},
		{srt.Defaults{Mode: "publish"}, "#!::r=live/cam", "#!::r=live/cam", "live/cam", false},
		{srt.Defaults{Mode: "publish"}, "%23!::r=live/cam,k=%23,m=request", "#!::r=live/cam,k=%23,m=request", "live/cam", false},
		{guarded, "%23!::r=live/cam,m=publish", "#!::r=live/cam,m=publish", "live/cam", true},
		{guarded, "live/cam", "#!::r=live/cam,m=request", "live/cam", false},
		{guarded, "live/cam?m=publish&r=a/b", "#!::r=live/cam,m=request,m=publish&r=a/b", "a/b", true},
	} {
		o := startOrigin(t, script{})
		s := serve(t, "", routing.Config{}, srt.Config{Defaults: c.defaults}, o)
		call(t, s.addr, 7).connect(c.sent)
		p := o.conclusion().p
		if got, err := wire.StreamIDOf(p); err != nil || got != c.atOrigin || !wire.HasLiveDefaults(p) {
			t.Errorf("%q reached the origin as %q, %v; want %q and the other extensions", c.sent, got, err, c.atOrigin)
		}
		if got := s.Router.Sessions()[0]; got.Stream.App+"/"+got.Stream.Name != c.stream || got.Publish != c.publish {
			t.Errorf("%q is %s, publish %t; want %s, %t", c.sent, got.Stream, got.Publish, c.stream, c.publish)
		}
	}
}

// libsrt sets neither the extension nor its flag without a stream ID.
func TestCallerWithoutTheExtensionGetsTheDefault(t *testing.T) {
	o := startOrigin(t, script{})
	c := call(t, serve(t, "", routing.Config{}, srt.Config{}, o).addr, 7)
	h := c.hello(wire.Conclusion, c.induce())
	h.Extension = 1
	c.send(h.Append(nil))
	if got, err := wire.StreamIDOf(o.conclusion().p); got != "#!::r=live/livestream,m=publish" {
		t.Errorf("the origin got %q, %v", got, err)
	}
}
