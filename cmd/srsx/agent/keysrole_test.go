package agent_test

import (
	"net/http"
	"strings"
	"testing"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
)

func TestRoleKeysManagesOnlyTheKeysUnderItsPrefix(t *testing.T) {
	t.Parallel()

	p := startWithoutOrigin(t, "tokens: [{name: shop, role: keys, token: s3cret, prefix: live/shop-}, {name: o, role: register, token: r}]")
	own := createKey(t, p, "live/shop-1", "-note", "Ann")
	other := createKey(t, p, "live/news", "-note", "Ann")
	shop := p.Local().With("Authorization", "Bearer s3cret")

	for _, c := range []struct {
		method, path, body string
		status             int
		has                string
	}{
		{"GET", "keys", "", http.StatusOK, `"total":1`},
		{"GET", "keys?prefix=live/", "", http.StatusOK, own.ID},
		{"GET", "keys?note=Ann", "", http.StatusOK, own.ID},
		{"GET", "keys?prefix=live/n", "", http.StatusForbidden, "live/shop-"},
		{"GET", "keys?stream=live/news", "", http.StatusForbidden, ""},
		{"GET", "keys/" + other.ID, "", http.StatusForbidden, ""},
		{"DELETE", "keys/" + other.ID, "", http.StatusForbidden, ""},
		{"POST", "keys", `{"stream": "live/news"}`, http.StatusForbidden, ""},
		{"POST", "locks/open-unused", `{"prefix": "live/"}`, http.StatusForbidden, ""},
		{"POST", "locks/open-unused", `{"prefix": "live/shop-"}`, http.StatusOK, ""},
		{"POST", "locks/open", `{"stream": "live/news"}`, http.StatusForbidden, ""},
		{"GET", "snapshot", "", http.StatusForbidden, "is for stream keys"},
		{"POST", "srs/register", agenttest.Heartbeat("o", "1", "127.0.0.1", "1"), http.StatusUnauthorized, ""},
		{"POST", "keys", `{"stream": "live/shop-2"}`, http.StatusOK, "sxk"},
		{"DELETE", "keys/" + own.ID, "", http.StatusOK, ""},
		{"POST", "locks/open", `{"stream": "live/shop-1"}`, http.StatusOK, ""},
	} {
		status, answer := shop.Call(t, c.method, "/api/v1/"+c.path, c.body)
		if status != c.status || !strings.Contains(answer, c.has) || strings.Contains(answer, "news") {
			t.Errorf("%s %s %s = %d %s; want %d, %q and no other stream", c.method, c.path, c.body, status, answer, c.status, c.has)
		}
	}
}

func TestMisleadingPrefixOfATokenIsRefused(t *testing.T) {
	t.Parallel()

	for _, entry := range []string{"write, prefix: live/", "keys, prefix: ''", "keys, prefix: ", "keys, prefix: live/*", "keys, prefix: live/a."} {
		file := agenttest.WriteFile(t, "tokens: [{name: a, token: b, role: "+entry+"}]")
		if code, _, errs := agenttest.Run("agent", "-check", "-config", file); code == command.ExitOK || !strings.Contains(errs, "tokens[0]: prefix") {
			t.Errorf("%s: exit %d, %s; want an error about the prefix", entry, code, errs)
		}
	}
}

func TestNoFilterOfKeysIsIgnoredSilently(t *testing.T) {
	t.Parallel()

	p := startWithoutOrigin(t, "")
	const note = `Zoë <"1">`
	wanted := createKey(t, p, "live/a", "-note", note)
	other := createKey(t, p, "live/b", "-note", note+"2")

	if out := p.MustRun(t, "key", "list", "-note", note); !strings.Contains(out, wanted.ID) || strings.Contains(out, other.ID) {
		t.Errorf("by note:\n%s", out)
	}

	for flag, want := range map[string]int{"-stream": command.ExitOK, "-prefix": command.ExitOK, "-note": command.ExitFailed} {
		code, _, errs := p.Run("key", "list", flag, "")
		agenttest.RequireOneLine(t, flag, code, want, errs, "is empty")
	}
	for _, prefix := range []string{"/live/", "live/*"} {
		code, _, errs := p.Run("key", "list", "-prefix", prefix)
		agenttest.RequireOneLine(t, prefix, code, command.ExitOK, errs, "no stream can match")
	}
	for _, query := range []string{"user=1", "note=100%", "note=a;b"} {
		_, answer := p.Local().Call(t, "GET", "/api/v1/keys?"+query, "")
		requireTexts(t, query, answer, "does not narrow the list")
	}
}
