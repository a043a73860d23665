package admin_test

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/admin"
	"srsx/test/kit/routertest"
)

func basic(credentials string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(credentials))
}

// protectedAPI serves SRS's API for an origin that wants admin:pass.
func protectedAPI(t *testing.T, auth admin.OriginAuth) http.Handler {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Access-Control-Allow-Origin", r.Header.Get("Origin"))
		w.Header().Set("Access-Control-Allow-Methods", r.Header.Get("Access-Control-Request-Method"))
		if _, password, _ := r.BasicAuth(); password == "reader" {
			t.Error("the origin got a token of the peer")
		}
		if r.Header.Get("Authorization") != basic("admin:pass") {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		_, _ = fmt.Fprintf(w, `{"code":0,"streams":[{"name":"cam"}],"data":{"asked":%q}}`, r.RequestURI)
	}))
	t.Cleanup(server.Close)
	a := start(t, func(c *admin.Config) {
		c.Access = admin.Access{Origins: auth, Tokens: []admin.Token{{Name: "r", Role: admin.Read, Secret: "reader"}}}
	})
	origin := routertest.StaticOrigin("o", server.Listener.Addr().String(), "")
	origin.Endpoints.API = origin.Endpoints.RTMP
	if err := a.balancer.Register(t.Context(), lb.Registration{Origin: origin}); err != nil {
		t.Fatal(err)
	}
	return a.SRS()
}

func TestSRSAPIServesToolsAndPages(t *testing.T) {
	t.Parallel()
	unset := protectedAPI(t, admin.OriginAuth{})
	set := protectedAPI(t, admin.OriginAuth{Default: "admin:pass"})
	own := protectedAPI(t, admin.OriginAuth{Default: "a:b", ByID: map[string]string{"o": "admin:pass"}})
	const (
		list         = "GET /api/v1/streams/"
		jsonp, kick  = list + "?callback=angular.callbacks._0", "GET /api/v1/clients/x?callback=f&method=DELETE"
		remote, page = "X-Real-IP: 192.0.2.1|", "Origin: http://site.example|"
	)
	password := "Authorization: " + basic("admin:pass")
	reader := "Authorization: " + basic("me:reader")
	for _, c := range []struct {
		api              http.Handler
		request, headers string
		status           int
		want             string // in the header or the body
	}{
		{unset, list, "", 200, "-origin-api-auth"},
		{unset, list, password, 200, "cam"},
		{unset, list, reader, 200, "-origin-api-auth"},
		{unset, list, remote + password, 401, "Basic realm"},
		{own, list, "", 200, "cam"},
		{set, list, remote + password, 200, "cam"},
		{set, list, remote + reader, 200, "cam"},
		{set, list, remote + "Authorization: " + basic("admin:guess"), 401, ""},
		{set, jsonp, "", 200, `angular.callbacks._0({"code":0`},
		{set, jsonp, "Referer: http://localhost:8080/console/", 200, "text/javascript"},
		{set, jsonp, "Referer: http://site.example/|" + password, 403, "another site"},
		{set, jsonp, "User-Agent: Mozilla/5.0", 403, "another site"},
		{set, list + "?callback=alert(1)", "", 400, "callback"},
		{set, "GET /api/v1/versions?callback=f", remote, 200, "f({"},
		{set, "GET /api/v1/clients/x?callback=f", "", 200, `f({"code":404`},
		{set, kick, "", 200, `"origin":"o"`},
		{set, kick, reader, 403, "for reading"},
		{set, kick, "Sec-Fetch-Site: cross-site", 403, "another site"},
		{set, list, page, 403, "another site"},
		{set, list, page + password, 200, "Allow-Origin:[http://site.example]"},
		{set, "OPTIONS /api/v1/clients/x", remote + page + "Access-Control-Request-Method: DELETE", 200, "Allow-Methods:[DELETE]"},
		{set, "GET /console/js/srs.console.js", "", 200, "/console/js/srs.console.js"},
		{set, "GET /console/%2e%2e/api/v1/raw%3Frpc=reload", "", 404, ""},
		{set, "GET /api/v1/raw?rpc=raw&rpc=reload", "", 200, `raw?rpc=raw"`},
		{set, "GET /api/v1/raw?rpc=reload", "", 403, ""},
		{set, "GET /api/v1/features", "", 200, "/api/v1/features"},
		{set, "GET /api/v1/clusters?app=live", "", 200, "clusters?app=live"},
	} {
		method, path, _ := strings.Cut(c.request, " ")
		r := httptest.NewRequest(method, "http://localhost:11985"+path, http.NoBody)
		w := httptest.NewRecorder()
		r.RemoteAddr = "127.0.0.1:1"
		for header := range strings.SplitSeq(c.headers, "|") {
			name, value, _ := strings.Cut(header, ": ")
			r.Header.Set(name, value)
		}
		c.api.ServeHTTP(w, r)
		if got := fmt.Sprint(w.Header(), w.Body); w.Code != c.status || !strings.Contains(got, c.want) {
			t.Errorf("%s with %s = %d %s; want %d %s", c.request, c.headers, w.Code, got, c.status, c.want)
		}
	}
}

func TestAnonymousPagesCauseFewOriginRequests(t *testing.T) {
	t.Parallel()
	handler := protectedAPI(t, admin.OriginAuth{})
	start := time.Now()
	answered := 0
	allows := func(page int) bool {
		r := httptest.NewRequest(http.MethodGet, "/api/v1/versions", http.NoBody)
		w := httptest.NewRecorder()
		r.Header.Set("Origin", fmt.Sprintf("http://%d.example", page))
		handler.ServeHTTP(w, r)
		return w.Header().Get("Access-Control-Allow-Origin") == r.Header.Get("Origin")
	}
	for page := range 200 {
		if allows(page) {
			answered++
		}
	}
	if limit := 21 + int(10*time.Since(start).Seconds()); answered > limit || !allows(0) {
		t.Errorf("the origin was asked about %d pages; want up to %d, and the first from the cache", answered, limit)
	}
}
