package agent_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
)

func TestSRSAPIIsServedOnTheAPIPort(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-token", "secret", "-api-needs-login=false"}})
	o := origintest.Start(t, origintest.Config{})
	mux := http.NewServeMux()
	for _, list := range []string{"streams", "clients", "vhosts"} {
		mux.HandleFunc("/api/v1/"+list+"/", func(w http.ResponseWriter, _ *http.Request) {
			_, _ = fmt.Fprintf(w, `{"code":0,%q:[{"id":"1","name":"n"}]}`, list)
		})
	}
	mux.HandleFunc("/api/v1/summaries", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(`{"code":0,"data":{"self":{"mem_kbyte":7}}}`))
	})
	api := httptest.NewServer(mux)
	defer api.Close()
	if status, answer := p.Local().Call(t, "POST", "/api/v1/srs/register", fmt.Sprintf(
		`{"ip":"127.0.0.1","server":"o","service":"1","pid":"1","rtmp":[%q],"api":[%q]}`, o.RTMP(), strings.TrimPrefix(api.URL, "http://"))); status != http.StatusOK {
		t.Fatalf("register = %d %s", status, answer)
	}
	get := func(path, client string) (int, string) {
		t.Helper()
		r, err := http.NewRequest(http.MethodGet, "http://"+p.API+path, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("X-Forwarded-For", client) // makes the caller remote
		if client == "" {
			r.Header.Del("X-Forwarded-For")
		}
		response, err := keepAliveClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		var body map[string]any
		if err := json.NewDecoder(response.Body).Decode(&body); err != nil {
			t.Errorf("%s: %v", path, err)
		}
		return response.StatusCode, fmt.Sprint(body)
	}
	for path, want := range map[string]string{
		"/api/v1/streams": "streams:[map[id:1 name:n origin:o]]", "/api/v1/clients/": "clients:[map[id:1 name:n origin:o]]",
		"/api/v1/vhosts": "vhosts:[map[id:1 name:n origins:[o]]]", "/api/v1/summaries": "self:map[mem_kbyte:7]",
		"/api/v1/versions": "name:srsx",
	} {
		if status, body := get(path, ""); status != http.StatusOK || !strings.Contains(body, want) {
			t.Errorf("%s = %d %s; want %s", path, status, body, want)
		}
		if status, _ := get(path, "203.0.113.1"); (status == http.StatusUnauthorized) != (path != "/api/v1/versions") {
			t.Errorf("%s from elsewhere without the token = %d", path, status)
		}
	}
}

func TestVersionsHaveSRSFormat(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	for _, addr := range []string{p.API, p.HTTP, p.System} {
		for _, method := range []string{http.MethodGet, http.MethodPost} {
			var answer struct{ Data struct{ Major, Minor int } }
			text := requireHTTP(t, http.StatusOK, method, addr+"/api/v1/versions", "")
			if json.Unmarshal([]byte(text), &answer) != nil || answer.Data.Major+answer.Data.Minor == 0 || !strings.Contains(text, `"revision":`) {
				t.Errorf("%s at %s: %s", method, addr, text)
			}
		}
	}
}
