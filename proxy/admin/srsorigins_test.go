package admin_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/proxy/admin"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/routertest"
)

// apiBefore serves SRS's API for one origin, which gives every request the same answer.
func apiBefore(t *testing.T, header http.Header, body string) api {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		for name := range header {
			w.Header().Set(name, header.Get(name))
		}
		_, _ = io.WriteString(w, body)
	}))
	t.Cleanup(server.Close)
	a := start(t, func(*admin.Config) {})
	origin := routertest.StaticOrigin("o", server.Listener.Addr().String(), "")
	origin.Endpoints.API = origin.Endpoints.RTMP
	if err := a.balancer.Register(t.Context(), lb.Registration{Origin: origin}); err != nil {
		t.Fatal(err)
	}
	a.handler = a.SRS()
	return a
}

func TestSRSAPIRefusesAnAnswerThatWouldFillMemory(t *testing.T) {
	const size = 4 << 20
	a := apiBefore(t, nil, `{"code":0,"streams":[`+strings.Repeat(`{},`, size/3)+`{}]}`)
	proxytest.AllocatesAtMost(t, 8*size, func() {
		_, body := a.call("GET", "/api/v1/streams/", "", "127.0.0.1")
		if missing := fmt.Sprint(body["missing"]); !strings.Contains(missing, "too large") {
			t.Errorf("missing = %s; want the origin with the reason", missing)
		}
	})
}

func TestAnonymousPagesCannotMakeAPeerReadLargeAnswers(t *testing.T) {
	large := strings.Repeat("x", 8<<20)
	for name, a := range map[string]api{
		"header": apiBefore(t, http.Header{"Access-Control-Allow-Origin": {large}}, ""),
		"body":   apiBefore(t, nil, large),
	} {
		t.Run(name, func(t *testing.T) {
			proxytest.AllocatesAtMost(t, 2<<20, func() { a.call("GET", "/api/v1/versions", "", "9.9.9.9", "Origin", "http://page.example") })
		})
	}
}
