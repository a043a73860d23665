package identify_test

import (
	"slices"
	"testing"

	"srsx/lb"
)

func TestLiveBodyMayBeOfAnotherVHost(t *testing.T) {
	staff := lb.Stream{VHost: "staff.test", App: "live", Name: "cam"}
	open := lb.Stream{VHost: "open.test", App: "live", Name: "cam"}
	main := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}
	both := show(staff) + " " + show(open)

	for _, c := range []struct {
		host, path, placed string
		want               []lb.Stream
	}{
		{"open.test", "/live/cam.flv", show(staff), []lb.Stream{staff}},
		{"10.0.0.1", "/live/cam.ts", show(staff) + "?", []lb.Stream{staff}},
		{"open.test", "/live/cam.flv", both + " " + show(main), []lb.Stream{main}},
		{"open.test", "/live/cam.flv", both + " " + show(main) + "?", nil},
		{"open.test", "/live/cam.flv", "", nil},
	} {
		target, err := vhosts(t, staff.VHost, open.VHost).With(published(c.placed)).Identify(get(c.host, c.path))
		if err != nil || !slices.Equal(slices.Concat(target.Aliases, target.Forms), c.want) {
			t.Errorf("%+v: %+v, %v", c, target, err)
		}
	}
}
