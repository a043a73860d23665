package agent_test

import (
	"compress/gzip"
	"io"
	"net/http"
	"strings"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
)

// Each secret is typed where the name of an edge belongs, and the peer logs that request.
func TestMisplacedSecretsReachNeitherLogNorBundle(t *testing.T) {
	t.Parallel()

	p := agenttest.Start(t, agenttest.Options{Config: "rules: []", Env: map[string]string{"PROXY_ORIGIN_API_AUTH": "user:hush-origin"}})
	p.StartOrigin(t, origintest.Config{Server: "hush-rule"}) // for origins.json, and for lines from before it was a secret

	misplace := func(secrets ...string) {
		for _, secret := range secrets {
			before := len(p.Log.String())
			p.Run("edge", "remove", secret, "-yes")

			if lines := p.Log.String()[before:]; strings.Contains(lines, "edges/"+secret) || !strings.Contains(lines, "/api/v1/edges/") {
				t.Errorf("want the request without %s in\n%s", secret, lines)
			}
		}
	}

	misplace("hush-origin", "sxe_"+strings.Repeat("5a", 32), strings.TrimPrefix(createKey(t, p, "live/cam").Secret, "sxk_"))

	p.ReloadWith(t, "access: {publish: [{keys: [hush-rule, hush-1, '@"+agenttest.WriteFile(t, "hush-file")+"']}]}\n"+
		"tokens: [{name: e, role: edge, token: '@"+agenttest.WriteFile(t, "hush-token-of-an-edge")+"'}]\n"+
		"hooks: {on_stop: ['http://u:hush-hook@hook.test/?auth=hush-query-of-a-hook']}", "configuration reloaded")
	misplace("hush-rule", "hush-1", "hush-file", "hush-token-of-an-edge", "hush-hook", "hush-query-of-a-hook")

	runWithNotes(t, p, "channel", "add", "live/a-long-public-name", "-no-try", "-on-demand",
		"rtmp://in.test/live/hush-key-of-a-service", "rtmp://in.test/live/a-long-public-name")
	misplace("hush-key-of-a-service")

	_, bundle := p.Local().Call(t, http.MethodGet, "/api/v1/debug?seconds=0", "")
	archive, err := gzip.NewReader(strings.NewReader(bundle))
	if err != nil {
		t.Fatal(err)
	}

	files, _ := io.ReadAll(archive)
	if _, rest, found := strings.Cut(string(files), "hush-"); found {
		t.Errorf("the bundle has hush-%.200s", rest)
	}
	if !strings.Contains(string(files), "live/a-long-public-name") {
		t.Error("the bundle lacks the name of the channel")
	}
}

func TestLogHasNoRegisterToken(t *testing.T) {
	t.Parallel()

	p := agenttest.Start(t, agenttest.Options{Env: map[string]string{"PROXY_REGISTER_TOKEN": "hush", "PROXY_SYSTEM_ALLOW": "127.0.0.0/8"}})
	for _, path := range []string{"register/hush", "register//hush", "register/hush/", "register/hush-mistyped", "hooks/hush", "hooks/hush-mistyped"} {
		if status, _ := p.From("192.0.2.9").Call(t, http.MethodPost, "/api/v1/srs/"+path, "{}"); status != http.StatusForbidden {
			t.Errorf("POST %s = %d; want 403", path, status)
		}
	}

	if len(p.Logged("change refused by API")) == 0 || strings.Contains(p.Log.String(), "hush") {
		t.Errorf("log of refused registrations:\n%s", p.Log)
	}
}
