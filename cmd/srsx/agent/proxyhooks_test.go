package agent_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

func TestHooksOfSRSProxyDecide(t *testing.T) {
	t.Parallel()

	var heard sync.Map // by the path and the action
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var call struct{ Action, Param string }
		_ = json.NewDecoder(r.Body).Decode(&call)
		heard.Store(r.URL.Path+" "+call.Action, true)

		switch {
		case r.URL.Path == "/moved":
			http.Redirect(w, r, "/tokens", http.StatusPermanentRedirect)
		case r.URL.Path == "/tokens" && !strings.Contains(call.Param, "token=good"):
			_, _ = io.WriteString(w, "1")
		default:
			_, _ = io.WriteString(w, "0\n")
		}
	}))
	t.Cleanup(hook.Close)

	urls := hook.URL + "/all  " + hook.URL + "/moved"
	p := agenttest.Start(t, agenttest.Options{Env: map[string]string{
		"PROXY_HOOKS_ON_PUBLISH": urls, "PROXY_HOOKS_ON_PLAY": urls, "PROXY_HOOKS_ON_UNPUBLISH": urls, "PROXY_HOOKS_ON_STOP": urls,
	}})
	p.StartOrigin(t, origintest.Config{})
	encoder := p.Publish(t, "cam?token=good")

	requireGuarded := func() {
		t.Helper()

		if _, err := p.TryPublish(t, "other"); err == nil {
			t.Error("an encoder without the token is admitted")
		}
		for path, want := range map[string]int{"/live/cam.flv": http.StatusForbidden, "/live/cam.flv?token=good": http.StatusOK} {
			if status := p.HTTPStatus(t, path); status != want {
				t.Errorf("%s = %d; want %d", path, status, want)
			}
		}
	}

	requireGuarded()
	runWithNotes(t, p, "config", "apply", agenttest.WriteFile(t, "hooks: {on_play: ['"+hook.URL+"/shared']}"))
	requireGuarded()

	encoder.Stop()
	for _, call := range []string{"/shared on_play", "/all on_stop", "/all on_unpublish"} {
		waittest.Eventually(t, call, func() bool {
			_, isHeard := heard.Load(call)
			return isHeard
		})
	}
}
