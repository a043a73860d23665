package admin_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"regexp"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/locate"
	"srsx/proxy/admin"
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/inet"
)

// rows returns the documented access level of each route.
func rows(t *testing.T) map[string]string {
	t.Helper()
	page, err := os.ReadFile("../../docs/reference/api.md")
	if err != nil {
		t.Fatal(err)
	}
	access := make(map[string]string)
	for _, row := range regexp.MustCompile("(?m)^\\| `([A-Z]+ /[^`]*)`[^|]*\\| (\\w+) \\|").FindAllStringSubmatch(string(page), -1) {
		if _, twice := access[row[1]]; twice {
			t.Errorf("%s has two rows", row[1])
		}
		access[row[1]] = row[2]
	}
	return access
}

func TestReferenceMatchesAccessRules(t *testing.T) {
	a := start(t, func(c *admin.Config) {
		c.Access = admin.Access{Tokens: []admin.Token{{Name: "r", Role: admin.Read, Secret: "r"}, {Name: "k", Role: admin.Keys, Secret: "k"}}}
		c.Diagnose = func(context.Context) []doctor.Finding { return nil }
		c.Configuration = emptyConfiguration{}
		c.Origins.Senders = inet.Networks{netip.MustParsePrefix("192.0.2.1/32")} // the caller of httptest
		c.Pulls = func() []client.Pull { return nil }
		c.Locator = locate.New(locate.Config{
			Group: group.New("p", "p"), Regions: func() *locate.Regions { return new(locate.Regions) }, IsGuarded: func(lb.Stream) bool { return false },
		})

		c.DebugFiles = func() map[string][]byte { return nil }
	})
	ask := func(route, token string) int {
		method, path, _ := strings.Cut(route, " ")
		gone, leave := context.WithCancel(t.Context())
		leave() // do not wait for events and profiles
		r := httptest.NewRequestWithContext(gone, method, regexp.MustCompile(`\{\w+\}`).ReplaceAllString(path, "x"), strings.NewReader("{}"))
		r.Header.Set("Content-Type", "application/json")
		if token != "" {
			r.Header.Set("Authorization", "Bearer "+token)
		}
		w := httptest.NewRecorder()
		a.ServeHTTP(w, r)
		return w.Code
	}
	for route, access := range rows(t) {
		if refused := ask(route, "") == http.StatusUnauthorized; refused != (access != "public") {
			t.Errorf("%s is for %s, and a caller without a token is refused: %t", route, access, refused)
		}
		if refused := ask(route, "r") == http.StatusForbidden; refused != (access == "write") {
			t.Errorf("%s is for %s, and a reader is refused: %t", route, access, refused)
		}

		isForKeys := strings.Contains(route, "/v1/keys") || strings.Contains(route, "/v1/locks")
		if access != "public" && !isForKeys && ask(route, "k") != http.StatusForbidden {
			t.Errorf("%s is open to the role keys", route)
		}
	}
}

func TestReferenceShowsTheCompiledExample(t *testing.T) {
	page, pageErr := os.ReadFile("../../docs/reference/api.md")
	source, sourceErr := os.ReadFile("client/example_test.go")
	if err := errors.Join(pageErr, sourceErr); err != nil {
		t.Fatal(err)
	}
	program := strings.NewReplacer("client_test", "main", "ExampleClient", "main").Replace(string(source))
	if !strings.Contains(string(page), program) {
		t.Errorf("docs/reference/api.md lacks this program:\n%s", program)
	}
}

// emptyConfiguration serves the routes that a reader may call.
type emptyConfiguration struct{ admin.Configuration }

func (emptyConfiguration) Effective() client.EffectiveConfig         { return client.EffectiveConfig{} }
func (emptyConfiguration) History() []client.ConfigVersion           { return nil }
func (emptyConfiguration) Peers(context.Context) []client.PeerConfig { return nil }
