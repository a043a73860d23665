package hls

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/transport/http1"
)

// admittedSegment returns a request for a file of live/cam1 that has passed its access check.
func admittedSegment(tb testing.TB, target string) *request {
	tb.Helper()
	r := &request{
		Request: &http1.Request{Request: httptest.NewRequest(http.MethodGet, target, nil)},
		server: NewServer(Config{
			HintKey:  func() HintKey { return HintKey{} },
			IsStatic: func(file string) bool { return file == "/live/cam1-99.ts" },
		}),
		hinted: true, stream: lb.Stream{App: "live", Name: "cam1"}, authorized: &session{},
	}
	r.out = new(http1.Client).Forward(r.Request, "")
	r.prepareReuse()
	return r
}

func TestOnlyTheNextSegmentSkipsTheAccessCheck(t *testing.T) {
	for _, c := range []struct {
		first, next string
		want        bool
	}{
		{"/live/cam1-10.ts?h", "/live/cam1-11.ts?h", true},
		{"/live/cam1/1.ts?h", "/live/cam1/2.ts?h", true},
		{"/live/cam1-10.ts?h", "/live/cam1-11.ts?i", false},
		{"/live/cam1-10.ts?h", "/live/cam2-10.ts?h", false},
		{"/live/cam1-10.ts?h", "/live/cam1-1x.ts?h", false},
		{"/live/cam1-10.ts?h", "/live/cam1-99.ts?h", false},
		{"/live/cam1-5-1234567890.ts?h", "/live/cam1-5-1.ts?h", false},
		{"/live/cam1.ts?h", "/live/cam2.ts?h", false},
		{"/live/%63am1-1.ts?h", "/live/cam1-2.tsts?h", false},
	} {
		if got := admittedSegment(t, c.first).Reuse([]byte(c.next)); got != c.want {
			t.Errorf("Reuse(%s) after %s = %t", c.next, c.first, got)
		}
	}
	for name, change := range map[string]func(*request){
		"refused":      func(r *request) { r.authorized = nil },
		"with a grant": func(r *request) { r.needsGrant = true },
		"without hint": func(r *request) { r.hinted = false },
		"another key":  func(r *request) { r.key = HintKey{1} },
	} {
		r := admittedSegment(t, "/live/cam1-1.ts?h")
		change(r)
		if r.Reuse([]byte("/live/cam1-2.ts?h")) {
			t.Errorf("%s: the request is reused", name)
		}
	}
}

func TestEdgeSharesVerifiedTargetsWithinAStream(t *testing.T) {
	s := NewServer(Config{Cache: 1 << 20, HintKey: func() HintKey { return HintKey{} }})
	defer s.Close()
	admitted := func(host, stream, target, hops string) *request {
		r := admittedSegment(t, target)
		r.server = s
		r.Host = host
		r.stream.Name = stream
		r.hint.run = "1"
		r.Header.Set(proxy.HopHeader, hops)
		r.resource = newResource(r)
		r.prepareReuse()
		return r
	}
	const next = "/live/a-2.ts?h2"
	first := admitted("h", "a", next, "first")
	second := admitted("h", "a", "/live/a-1.ts?h1", "second")
	if !second.Reuse([]byte(next)) || second.resource.key != first.resource.key || second.resource.hops != "second" {
		t.Errorf("resource = %+v; want the next segment with the viewer's own hops", second.resource)
	}
	if second.Reuse([]byte("/live/a-3.ts?h2")) {
		t.Error("an unverified target is accepted")
	}
	if admitted("h", "b", "/live/b-1.ts?h", "").Reuse([]byte(next)) || admitted("i", "a", "/live/a-1.ts?h", "").Reuse([]byte(next)) {
		t.Error("a target of another stream or host is accepted")
	}
}

// An accepted target parses to the same URL, apart from the number.
func FuzzNextInSeries(f *testing.F) {
	for _, name := range []string{"22.ts", "...ts", "%2.ts", "/2.ts", "2.m4s", "2\n.ts"} {
		f.Add("/live/cam1/" + name + "?a=b")
	}
	f.Fuzz(func(t *testing.T, target string) {
		r := admittedSegment(t, "/live/cam1/11.ts?a=b")
		if !r.Reuse([]byte(target)) {
			return
		}
		u, err := url.ParseRequestURI(target)
		if err != nil || *u != *r.URL || r.out.URL.Path != u.Path || seriesOf(u.Path) != r.series {
			t.Fatalf("%q is accepted as %v; it parses as %v, %v", target, r.URL, u, err)
		}
	})
}
