package routing_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/permits"
	"srsx/proxy/session/routing"
	"srsx/test/kit/routertest"
)

// listHook allows the names in its list, or all but those.
type listHook struct {
	names   []string
	denies  bool
	present int // admitted and not left
}

func (*listHook) Decides(bool) bool { return true }

func (h *listHook) Admit(_ context.Context, _ uint64, r proxy.Request) (bool, error) {
	if slices.Contains(h.names, r.Stream.Name) == h.denies {
		return false, proxy.ErrForbidden
	}
	h.present++
	return true, nil
}

func (h *listHook) Left(uint64, proxy.Request, proxy.Usage) { h.present-- }

func named(t *testing.T, name string) proxy.Request {
	t.Helper()
	target, err := identify.VHosts{}.Identify(identify.RTMP{TcURL: "rtmp://h/live", Name: name})
	if err != nil {
		t.Fatal(err)
	}
	r := target.Request()
	r.Protocol = lb.RTMP
	return r
}

func TestHookDecidesOnEachNameThatARequestMayMean(t *testing.T) {
	for name, tc := range map[string]struct {
		hook             listHook
		published        string
		allowed, refused string
	}{
		"guarded name":           {hook: listHook{names: []string{"cam"}, denies: true}, allowed: "john.doe cam-2", refused: `cam.x cam.flv %63am cam.x/y a\b`},
		"listed names":           {hook: listHook{names: []string{"john.doe", "cam.flv", "mine"}}, allowed: "john.doe cam.flv mine?t=a/b", refused: "john mine.x"},
		"stem is in use":         {hook: listHook{names: []string{"john.doe"}}, published: "john", refused: "john.doe"},
		"guarded name is in use": {hook: listHook{names: []string{"john.doe"}, denies: true}, published: "john.doe", allowed: "johnny", refused: "john john.x"},
	} {
		t.Run(name, func(t *testing.T) {
			f := routertest.New(t, routing.Config{Admission: &tc.hook}, routertest.StaticOrigin("o", "127.0.0.1:1", ""))
			if tc.published != "" {
				publisher := named(t, tc.published)
				publisher.Publish = true
				publisher.Permit = permits.Resumed(proxy.Grant{Stream: publisher.Stream}, publisher.Publish)
				publisher.Spelling = proxy.Spelling{}
				session, err := f.Router.Open(t.Context(), publisher)
				if err != nil {
					t.Fatal(err)
				}
				defer session.End(nil)
			}
			for name := range strings.FieldsSeq(tc.allowed + " " + tc.refused) {
				for _, publish := range []bool{false, true} {
					r := named(t, name)
					r.Publish = publish
					_, err := f.Router.Gate.Authorize(t.Context(), r)
					if errors.Is(err, proxy.ErrForbidden) != slices.Contains(strings.Fields(tc.refused), name) {
						t.Errorf("%s %s: %v", r.Direction(), name, err)
					}
				}
			}
			if tc.hook.present != 0 {
				t.Errorf("the hook has not heard the end of %d admissions", tc.hook.present)
			}
		})
	}
}
