package console_test

import (
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"srsx/proxy/web/console"
	"srsx/proxy/web/player"
)

func get(host, target string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodGet, target, http.NoBody)
	r.Host = host
	w := httptest.NewRecorder()
	console.Handler(player.Ports{HTTP: "18080", API: "11985"}).ServeHTTP(w, r)
	return w
}

// Every file that the page refers to is embedded.
func TestPageIsComplete(t *testing.T) {
	files := os.DirFS("files")
	names, err := fs.Glob(files, "*")
	if err != nil || len(names) < 5 {
		t.Fatalf("files = %v, %v", names, err)
	}
	reference := regexp.MustCompile(`(?:src="|href="|from '\./)([^"'#]+)["']`)
	for _, name := range names {
		text, err := fs.ReadFile(files, name)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(text), "style=") || strings.Contains(string(text), "innerHTML") {
			t.Errorf("%s has what the page's policy forbids, or text as markup", name)
		}
		for _, match := range reference.FindAllStringSubmatch(string(text), -1) {
			if answer := get("peer:12025", path.Join(console.Root, match[1])); answer.Code != http.StatusOK {
				t.Errorf("%s names %s: %d", name, match[1], answer.Code)
			}
		}
	}
}

func TestRootLeadsToThePage(t *testing.T) {
	for _, target := range []string{"/", "/console"} {
		if r := get("peer", target); r.Code/100 != 3 || r.Header().Get("Location") != console.Root {
			t.Errorf("%s = %d to %q; want the page", target, r.Code, r.Header().Get("Location"))
		}
	}
}

// A forged Host header must not extend the policy.
func TestPolicyNamesThisPeerOnly(t *testing.T) {
	for host, want := range map[string]string{
		"10.0.0.1:12025":      "connect-src 'self' 10.0.0.1:18080 10.0.0.1:11985;",
		"[::1]:12025":         "connect-src 'self' [::1]:18080 [::1]:11985;",
		"peer1":               "connect-src 'self' peer1:18080 peer1:11985;",
		"x; script-src *":     "connect-src 'self';",
		"evil.example *:1":    "connect-src 'self';",
		"evil.example, other": "connect-src 'self';",
	} {
		policy := get(host, console.Root).Header().Get("Content-Security-Policy")
		if !strings.Contains(policy, want) || strings.Contains(policy, "unsafe") || !strings.HasPrefix(policy, "default-src 'none'; script-src 'self';") {
			t.Errorf("policy for %q = %s; want %s", host, policy, want)
		}
	}
}
