package identify_test

import (
	"slices"
	"testing"

	"srsx/lb"
)

func TestLiveBodyMayBeOfAnotherVHost(t *testing.T) {
	staff := lb.Stream{VHost: "staff.test", App: "live", Name: "cam"}
	open := lb.Stream{VHost: "open.test", App: "live", Name: "cam"}
	both := show(staff) + " " + show(open)

	for _, c := range []struct {
		host, path, placed string
		want               bool
	}{
		{"open.test", "/live/cam.flv", show(staff), true},
		{"10.0.0.1", "/live/cam.ts", show(staff) + "?", true},
		{"staff.test", "/live/cam.flv?vhost=open.test", both, true},
		{"open.test", "/live/cam.flv", both, false},
		{"open.test", "/live/cam.flv", "", false},
	} {
		target, err := vhosts(t, staff.VHost, open.VHost).With(published(c.placed)).Identify(get(c.host, c.path))
		if err != nil || slices.Contains(slices.Concat(target.Aliases, target.Forms), staff) != c.want {
			t.Errorf("%+v: %+v, %v", c, target, err)
		}
	}
}
