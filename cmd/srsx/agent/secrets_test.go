package agent_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/proxytest"
)

func TestMangledKeyBecomesNoName(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	p.StartOrigin(t, origintest.Config{})
	secret := createKey(t, p, "live/studio").Secret
	body := secret[len("sxk_"):]

	for _, name := range []string{
		body, "sxk-" + body, "sxk" + body, secret[1:], secret[:16], secret + "_720p", strings.ToUpper(body),
		secret[:10] + "-" + secret[10:], secret[:10] + "/" + secret[10:], "sxk%255F" + body, "cam%3Fkey%3D" + secret,
	} {
		if _, err := publishAt(t, p, "rtmp://media.example/live", name); err == nil {
			t.Errorf("%s is published", name)
		}
	}
	if log := strings.ToLower(p.Log.String()); strings.Contains(log, body[12:]) {
		t.Error("the log has the secret")
	}

	p.Publish(t, "sxk-morning-show-from-the-big-studio-in-town")
}

func TestNoPartOfARequestTakesAKeyToTheOrigin(t *testing.T) {
	t.Parallel()
	seen := &proxytest.Log{}
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = fmt.Fprintln(seen, r.RequestURI, r.Header)
		if r.URL.Path == "/live/cam.m3u8" && !r.URL.Query().Has("role") { // so a cache has to send the viewer's own request
			w.WriteHeader(http.StatusForbidden)
		}
		_, _ = io.WriteString(w, "#EXTM3U\n")
	}))
	t.Cleanup(origin.Close)

	for _, role := range []string{"proxy", "both"} {
		config := fmt.Sprintf("role: %s\norigins: [{id: o, rtmp: [%q], http: [%[2]q]}]", role, origin.Listener.Addr())
		p := agenttest.Start(t, agenttest.Options{Config: config})
		secret := createKey(t, p, "live/cam", "-play").Secret
		escaped := strings.Replace(secret, "_", "%5F", 1)

		request := httptest.NewRequestWithContext(t.Context(), "GET", "http://"+p.HTTP+"/live/cam.m3u8?key="+escaped+"&role="+role+"&t="+secret, nil)
		request.Header = http.Header{
			"Authorization": {"Bearer " + secret}, "Cookie": {"k=" + secret}, "Referer": {"http://a.example/?src=x%3Fkey%3D" + secret},
		}
		response, err := http.DefaultTransport.RoundTrip(request)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()

		if got := seen.String(); strings.Contains(got, secret[4:]) || !strings.Contains(got, "role="+role) {
			t.Errorf("%s: the origin got %s; want the request without the key", role, got)
		}
	}
}
