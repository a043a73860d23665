package gate_test

import (
	"testing"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/permits"
)

func panics(f func()) (has bool) {
	defer func() { has = recover() != nil }()

	f()

	return false
}

func TestOnlyAViewersPermitOpensItsStream(t *testing.T) {
	withFleet(t, nil, func(f *fleet) {
		other := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "other"}
		viewer := f.a.watch("key=k").Permit()

		if panics(func() { viewer.RequireViewer(room()) }) || !panics(func() { viewer.RequireViewer(other) }) {
			t.Error("a viewer's permit does not open exactly its stream")
		}

		for name, permit := range map[string]*proxy.Permit{
			"none":              nil,
			"an empty one":      {},
			"a publisher's":     f.a.perform("key=anna").Permit(),
			"a probe":           permits.Probe(),
			"a link":            permits.Link(room()),
			"a resumed session": permits.Resumed(viewer.Grant(), false),
			"another pull":      permits.Pull(other),
		} {
			if !panics(func() { permit.RequireViewer(room()) }) || !panics(func() { permit.RequireViewer(lb.Stream{}) }) {
				t.Errorf("%s opens a cache", name)
			}
		}

		if !panics(new(proxy.Permit).Require) {
			t.Error("an empty permit reaches an origin")
		}

		_, err := f.a.open(proxy.Request{Permit: new(proxy.Permit)})
		f.require("a client with an empty permit", err, proxy.ErrForbidden)
	})
}
