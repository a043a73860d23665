package srt_test

import (
	"strings"
	"testing"

	"srsx/lb"
	"srsx/proxy/gate/identify"
	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/mediamtx"
	"srsx/proxy/origin/srs"
	"srsx/proxy/session/routing"
	"srsx/proxy/srt"
	"srsx/proxy/srt/wire"
)

// fleetOf has origins of one dialect.
type fleetOf kind.Dialect

func (f fleetOf) Fleet() kind.Fleet {
	return kind.Fleet{Known: kind.Dialect(f), Possible: kind.Dialect(f)}
}

func (f fleetOf) Of(lb.Origin) kind.Profile {
	return kind.Profile{Known: true, Dialect: kind.Dialect(f)}
}

func TestOriginGetsTheStreamIDThatWasAdmitted(t *testing.T) {
	before := func(k kind.Kind, version string) srt.Config {
		dialect := k.Dialect(kind.Identity{Version: kind.ParseVersion(version)})
		return srt.Config{VHosts: identify.VHosts{}.WithDialects(fleetOf(dialect))}
	}
	mtx := before(mediamtx.Kind{}, "1.23.0")
	unguarded := srt.Config{VHosts: identify.VHosts{}.WithGuard(func() bool { return false })}
	publishing := srt.Config{Defaults: srt.Defaults{Mode: "publish"}}

	for _, c := range []struct {
		config         srt.Config
		sent, atOrigin string
	}{
		{before(srs.Kind{}, "6.0.184"), "", "#!::r=live/livestream,m=publish"},
		{before(srs.Kind{}, "7.0.225"), "", "#!::r=live/livestream,m=request"},
		{srt.Config{Defaults: srt.Defaults{StreamID: "#!::r=tv/one"}}, "", "#!::r=tv/one,m=request"},
		{srt.Config{Defaults: srt.Defaults{App: "tv"}}, "#!::r=cam", "#!::r=tv/cam,m=request"},
		{srt.Config{Defaults: srt.Defaults{App: "tv"}}, "live/cam", "#!::r=live/cam,m=request"},
		{publishing, "cam?a=b&c=d", "#!::r=live/cam,m=publish,a=b,c=d"},
		{publishing, "#!::r=live/cam", "#!::r=live/cam,m=request"},

		{srt.Config{}, "%23!::r=live/cam,k=%23,m=publish", "#!::r=live/cam,m=publish,k=%23"},
		{srt.Config{}, "#!::m=publish,r=/live/cam,user=/u", "#!::r=live/cam,m=publish,user=%2Fu"},
		{srt.Config{}, "live/cam?m=publish&r=a/b&R=a/b", "#!::r=live/cam,m=request"},
		{srt.Config{}, "#!::r=live/cam,x=y=m=publish,s=a;r=a/b", "#!::r=live/cam,m=request,x=y%3Dm%3Dpublish,s=a%3Br%3Da%2Fb"},
		{srt.Config{}, "live/cam,m=publish", "#!::r=live/cam%2Cm%3Dpublish,m=request"},
		{srt.Config{}, "#!::h=v.example/live/cam", "#!::r=live/cam,m=request,h=v.example"},
		{srt.Config{}, "publish:live/cam:anna:secret:token=x", "#!::r=live/cam,m=publish,token=x,u=anna,s=secret"},
		{unguarded, "/live/cam?k=/v&m=publish&x=a,m=publish", "#!::r=live/cam,m=request,k=/v,x=a%2Cm=publish"},

		{mtx, "#!::bmd_uuid=5f,bmd_name=A B,u=live/cam", "#!::r=live/cam,m=publish,bmd_uuid=5f,bmd_name=A%20B"},
		{mtx, "#!::h=live/open,u=paid/room,m=request,bmd_uuid=1", "#!::r=live/open,m=request,bmd_uuid=1,u=paid/room"},
		{mtx, "#!::r=cam,u=anna,s=p/w=;&d", "#!::r=cam,m=request,u=anna,s=p/w=;&d"},
		{mtx, "Read:live/cam:anna:p,w:token=a/b#feedbackplay", "read:live/cam:anna:p,w:token=a%2Fb"},
	} {
		o := startOrigin(t, script{})
		s := serve(t, "", routing.Config{}, c.config, o)
		call(t, s.addr, 7).connect(c.sent)

		p := o.conclusion().p
		got, err := wire.StreamIDOf(p)
		if err != nil || got != c.atOrigin || !wire.HasLiveDefaults(p) {
			t.Errorf("%q reached the origin as %q, %v; want %q and the other extensions", c.sent, got, err, c.atOrigin)
		}

		read, _ := wire.ParseStreamID(got)
		admitted := s.Router.Sessions()[0]
		if !strings.HasSuffix(admitted.Stream.App+"/"+admitted.Stream.Name, read.Path) || admitted.Publish != (read.Mode == wire.Publish) {
			t.Errorf("%q is admitted for %s, publish %t; but the origin gets %q", c.sent, admitted.Stream, admitted.Publish, got)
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
