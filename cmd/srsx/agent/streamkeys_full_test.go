//go:build full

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
	"srsx/test/kit/waittest"
)

func TestStreamKeyStandsForItsStreamAndStaysSecret(t *testing.T) {
	t.Parallel()
	calls := &proxytest.Log{}
	hooks := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(calls, r.Body)
		_, _ = io.WriteString(w, "0")
	}))
	t.Cleanup(hooks.Close)
	for _, form := range [][2]string{
		{"live", "KEY"},
		{"live/", " KEY "},
		{"app?token=t", "KEY"},
		{"live", "KEY?token=t"},
		{"live", "studio?key=KEY&token=t"},
		{"live?key=KEY", "studio"},
		{"live/KEY", ""},
		{"live/KEY/?token=t", ""},
		{"live", "live/KEY"},
		{"live", "studio?KEY"},
	} {
		p := agenttest.Start(t, agenttest.Options{
			Flags: []string{"-log-level", "debug"}, Config: fmt.Sprintf("hooks: {on_publish: [%q], on_unpublish: [%[1]q]}", hooks.URL),
		})
		origin := p.StartOrigin(t, origintest.Config{})
		key := createKey(t, p, "live/studio")
		tcURL := "rtmp://media.example/" + strings.ReplaceAll(form[0], "KEY", key.Secret)
		name := strings.ReplaceAll(form[1], "KEY", key.Secret)
		ended, err := publishAt(t, p, tcURL, name)
		if err != nil {
			t.Fatalf("%v: %v", form, err)
		}
		agenttest.RequireFrames(t, p.Play(t, "studio"), "studio")
		atOrigin := fmt.Sprint(origin.Seen("connect"), origin.Seen("publish"))
		if strings.Contains(fmt.Sprint(form), "token") != strings.Contains(atOrigin, "token=t") {
			t.Errorf("%v: the origin got %s; want the other parameters", form, atOrigin)
		}
		shown := p.MustRun(t, "session", "list") + p.MustRun(t, "key", "list") + p.MustRun(t, "placement", "history", "live/studio")

		p.MustRun(t, "key", "revoke", key.ID)
		waittest.Eventually(t, "the publisher's end", isClosed(ended))
		for _, again := range []string{key.Secret, "studio?key=" + key.Secret, "studio", "studio.x", strings.ToUpper(key.Secret), key.Secret[:30]} {
			if _, err := publishAt(t, p, "rtmp://media.example/live", again); agenttest.RefusalCode(err) != "NetStream.Publish.Rejected" {
				t.Errorf("%v: publish after the revocation = %v; want a refusal", form, err)
			}
		}
		waittest.Eventually(t, "the key's ID in the log", func() bool { return strings.Contains(p.Log.String(), `"key_id":"`+key.ID) })
		if strings.Count(shown, key.ID) != 2 || !strings.Contains(calls.String(), `"key_id":"`+key.ID) {
			t.Errorf("%v: the list of sessions or the hooks lack the key's ID", form)
		}

		all := strings.ToLower(shown + atOrigin + calls.String() + p.Log.String())
		if strings.Contains(all, key.Secret[:24]) || !strings.Contains(calls.String(), `"stream":"studio"`) {
			t.Errorf("%v: the secret is shown, or the hooks lack the public name:\n%s", form, all)
		}
	}
}
