package admin_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/admin"
	"srsx/proxy/session/routing"
)

// srsAPI answers as SRS does, for one stream and its publisher.
func srsAPI(t *testing.T, name string, kicked chan<- string) string {
	t.Helper()
	mux := http.NewServeMux()
	answer := func(pattern, body string) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(pattern, "DELETE") {
				kicked <- r.URL.Path
			}
			_, _ = fmt.Fprintf(w, `{"code":0,"server":"vid-%s","service":"x","pid":"1",%s}`, name, body)
		})
	}
	stream := `{"id":"s-` + name + `","name":"` + name + `","app":"live","send_bytes":9007199254740991,"kbps":{"recv_30s":7}}`
	for _, list := range []string{"/api/v1/streams", "/api/v1/clients"} {
		mux.Handle("GET "+list, http.RedirectHandler(list+"/", http.StatusFound))
	}
	answer("GET /api/v1/streams/{$}", `"streams":[`+stream+`]`)
	answer("GET /api/v1/streams/s-"+name, `"stream":`+stream)
	answer("GET /api/v1/clients/{$}", `"clients":[{"id":"c-`+name+`"}]`)
	answer("DELETE /api/v1/clients/c-"+name, `"data":{}`)
	answer("GET /api/v1/vhosts/{$}", `"vhosts":[{"id":"v-`+name+`","name":"__defaultVhost__","enabled":true,"clients":2,"streams":1,"send_bytes":100,`+
		`"kbps":{"recv_30s":5,"send_30s":7},"hls":{"enabled":true,"fragment":10}},{"id":"w-`+name+`","name":"`+name+`.example.com","clients":1}]`)
	answer("GET /api/v1/summaries", `"data":{"ok":true,"self":{"pid":1,"mem_kbyte":100},"system":{"cpu_percent":0.`+strings.Repeat("5", len(name))+`,"conn_srs":3}}`)
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(`{"code":2048}`)) })
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return strings.TrimPrefix(server.URL, "http://")
}

// mergedAPI serves SRS's API for origins, given as API addresses by id.
func mergedAPI(t *testing.T, origins map[string]string) func(method, path string) (int, map[string]any) {
	t.Helper()
	a := start(t, func(c *admin.Config) { c.Access = admin.Access{Token: "secret"} })
	for id, addr := range origins {
		origin := lb.Origin{
			ID: lb.OriginID(id), IP: "127.0.0.1", Weight: lb.DefaultWeight, Static: true,
			Incarnation: lb.Incarnation{Server: id}, Endpoints: lb.Endpoints{RTMP: []string{"127.0.0.1:1"}, API: []string{addr}},
		}
		if err := a.balancer.Register(t.Context(), lb.Registration{Origin: origin, Replace: true}); err != nil {
			t.Fatal(err)
		}
	}
	own := api{Server: a.Server, handler: a.SRS()}
	return func(method, path string) (int, map[string]any) {
		return own.call(method, path, "", "9.9.9.9", "Authorization", "Bearer secret")
	}
}

func idsOf(body map[string]any, list string) (ids []string) {
	entries, _ := body[list].([]any)
	for _, e := range entries {
		fields, _ := e.(map[string]any)
		ids = append(ids, fmt.Sprint(fields["origin"], ":", fields["id"]))
	}
	return ids
}

func TestSRSAPIMergesOrigins(t *testing.T) {
	t.Parallel()
	kicked := make(chan string, 10)
	gone := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer gone.Close()
	call := mergedAPI(t, map[string]string{"a": srsAPI(t, "a", kicked), "b": srsAPI(t, "b", kicked), "gone": gone.Listener.Addr().String()})
	for path, want := range map[string][]string{
		"/api/v1/streams":                 {"a:s-a", "b:s-b"},
		"/api/v1/streams?start=1&count=1": {"b:s-b"},
		"/api/v1/streams?start=7":         nil,
		"/api/v1/streams/":                {"a:s-a", "b:s-b"},
		"/api/v1/clients?count=1":         {"a:c-a"},
	} {
		status, body := call("GET", path)
		if got := idsOf(body, strings.FieldsFunc(path[len("/api/v1/"):], func(r rune) bool { return strings.ContainsRune("/?", r) })[0]); status != 200 || !reflect.DeepEqual(got, want) {
			t.Errorf("%s = %d %v; want %v", path, status, got, want)
		}
		if lacks, _ := body["missing"].([]any); len(lacks) != 1 || !strings.Contains(fmt.Sprint(lacks[0]), "gone") {
			t.Errorf("%s misses %v; want the origin that is gone", path, body["missing"])
		}
	}
	if status, body := call("GET", "/api/v1/streams/s-b"); status != 200 || !strings.Contains(fmt.Sprint(body["stream"]), "origin:b") {
		t.Errorf("one stream = %d %v", status, body)
	}
	_, body := call("GET", "/api/v1/summaries")
	data, _ := body["data"].(map[string]any)
	if got := fmt.Sprint(data["self"], data["system"]); got != "map[mem_kbyte:200 pid:1] map[conn_srs:6 cpu_percent:0.5]" {
		t.Errorf("summaries = %s; want sums and means", got)
	}
	if status, _ := call("DELETE", "/api/v1/clients/c-b"); status != 200 || <-kicked != "/api/v1/clients/c-b" {
		t.Errorf("kick of b's client = %d; want it passed on", status)
	}
	if status, _ := call("DELETE", "/api/v1/clients/unknown"); status != 404 {
		t.Errorf("kick of an unknown client = %d; want 404", status)
	}
}

func TestVHostsAreMerged(t *testing.T) {
	t.Parallel()
	call := mergedAPI(t, map[string]string{"a": srsAPI(t, "a", nil), "b": srsAPI(t, "b", nil)})
	_, body := call("GET", "/api/v1/vhosts")
	entries, _ := body["vhosts"].([]any)
	if len(entries) != 3 {
		t.Fatalf("vhosts = %v; want the usual one and one of each origin", body["vhosts"])
	}
	const want = "map[clients:4 enabled:true hls:map[enabled:true fragment:10] id:v-a kbps:map[recv_30s:10 send_30s:14] " +
		"name:__defaultVhost__ origins:[a b] send_bytes:200 streams:2]"
	if got := fmt.Sprint(entries[0]); got != want {
		t.Errorf("vhost = %s; want %s", got, want)
	}
	for _, id := range []string{"v-a", "v-b"} {
		_, body = call("GET", "/api/v1/vhosts/"+id)
		if fmt.Sprint(body["vhost"]) != want {
			t.Errorf("vhost %s = %v; want %s", id, body["vhost"], want)
		}
	}
	if status, _ := call("GET", "/api/v1/vhosts/v-c"); status != 404 {
		t.Errorf("unknown vhost = %d; want 404", status)
	}
}

// An origin whose API hangs delays the first answer, and no other.
func TestOriginIsSkippedAfterATimeout(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	var asked atomic.Int32
	hangs := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked.Add(1); <-release }))
	defer hangs.Close()
	defer close(release)
	call := mergedAPI(t, map[string]string{"a": srsAPI(t, "a", nil), "hangs": strings.TrimPrefix(hangs.URL, "http://")})
	call("GET", "/api/v1/streams")
	for range 3 {
		_, body := call("GET", "/api/v1/streams")
		if got := idsOf(body, "streams"); len(got) != 1 || !strings.Contains(fmt.Sprint(body["missing"]), "did not answer in time") {
			t.Errorf("answer = %v; want a's part, and that the other is missing", body)
		}
	}
	if n := asked.Load(); n != 1 {
		t.Errorf("an origin known to be silent was asked %d times; want once", n)
	}
}

func TestClientsOfThisPeerCanBeKickedBySRSsAPI(t *testing.T) {
	t.Parallel()
	var router *routing.Router
	a := start(t, func(c *admin.Config) {
		router = routing.New(c.Balancer, routing.Config{})
		c.Sessions = router
	})
	a.call("POST", "/api/v1/srs/register", heartbeat("v", "1", "10.0.0.5", "1935"), "10.0.0.5")
	session, err := router.Open(t.Context(), proxy.Request{Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}})
	if err != nil {
		t.Fatal(err)
	}
	defer session.End(nil)
	own := api{Server: a.Server, handler: a.SRS()}
	if status, _ := own.call("DELETE", fmt.Sprint("/api/v1/clients/", router.Sessions()[0].ID), "", "127.0.0.1"); status != 200 {
		t.Errorf("kick = %d; want 200", status)
	}
	if session.Context().Err() == nil {
		t.Error("the session goes on")
	}
}
