package srt_test

import (
	"bytes"
	"strings"
	"testing"

	"srsx/proxy/session/routing"
	"srsx/proxy/srt"
	"srsx/test/kit/proxytest"
)

// The origin ignores the mode: it takes media from any caller, and sends media to any.
func TestMediaPassesOnlyInTheAdmittedDirection(t *testing.T) {
	for id, publishes := range map[string]bool{"#!::r=live/cam,m=publish": true, "#!::r=live/cam,m=request": false} {
		o := startOrigin(t, script{})
		s := serve(t, "", routing.Config{}, srt.Config{}, o)
		c := call(t, s.addr, 7).connect(id)
		from := o.conclusion().from

		c.send(data(c.peer, 1, []byte("media")...))
		c.send(keepalive(c.peer))
		if got := o.packet().p; bytes.HasSuffix(got, []byte("media")) != publishes {
			t.Errorf("%s: the origin first got %q", id, got)
		}

		o.send(data(c.id, 1, []byte("media")...), from)
		o.send(keepalive(c.id), from)
		if got, _ := c.next(proxytest.Timeout); got == nil || bytes.HasSuffix(got, []byte("media")) == publishes {
			t.Errorf("%s: the caller first got %q", id, got)
		}

		if n := s.dropped(t, "wrong_direction"); n != 1 || !strings.Contains(s.Log.String(), "wrong direction") {
			t.Errorf("%s: %d packets count as dropped; want 1, and a line in the log:\n%s", id, n, s.Log)
		}
	}
}
