package agent_test

import (
	"net/http"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
)

func TestHooksAreAskedOnceAboutOrdinaryNames(t *testing.T) {
	t.Parallel()
	d := startHookServer(t)
	p := agenttest.Start(t, agenttest.Options{Config: d.config()})
	p.StartOrigin(t, origintest.Config{})
	for i, name := range []string{"café", "room/cam"} {
		p.Publish(t, name+"?pass=yes")
		if d.count("on_publish 0") != i+1 {
			t.Errorf("%d questions after the publisher of %s; want %d", d.count("on_publish 0"), name, i+1)
		}
	}
	for i, path := range []string{"/live/caf%C3%A9.m3u8", "/live/room/cam.m3u8", "/__defaultVhost__/live/cam.m3u8"} {
		p.HTTPStatus(t, path+"?pass=yes")
		if d.count("on_play 0") != i+1 {
			t.Errorf("%d questions after %s; want %d", d.count("on_play 0"), path, i+1)
		}
	}
}

func TestSharedStreamHasTheCORSOfItsOrigin(t *testing.T) {
	t.Parallel()
	const site = "https://page.example"
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-role", "both"}})
	p.StartOrigin(t, origintest.Config{Script: origintest.Script{HTTP: func(w http.ResponseWriter, r *http.Request) bool {
		w.Header().Set("Access-Control-Allow-Origin", r.Header.Get("Origin"))
		return true
	}}})
	p.Publish(t, "cam")
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+p.HTTP+"/live/cam.flv", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Origin", site)
	response, err := keepAliveClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.Header.Get("Access-Control-Allow-Origin") != site {
		t.Errorf("status %d, %v; want it for %s", response.StatusCode, response.Header, site)
	}
}
