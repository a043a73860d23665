package agent_test

import (
	"net/http"
	"strings"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
)

func TestPlayerPageKeepsNamesPrivate(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-player-list", "10.0.0.0/8"}})
	p.StartOrigin(t, origintest.Config{})
	p.Publish(t, "secret")
	public := (&agenttest.Peer{System: p.HTTP}).Local() // calls the players' port
	page := "http://" + p.HTTP
	const status, operator = "/player.json", "/console/player.json"
	for name, c := range map[string]struct {
		caller           agenttest.Caller
		path             string
		names, addresses bool
	}{
		"proxy on this host":         {public, status, false, false},
		"unlisted network":           {public.With("X-Forwarded-For", "203.0.113.5"), status, false, false},
		"listed network":             {public.With("X-Forwarded-For", "10.1.2.3"), status, true, false},
		"other site, listed network": {public.With("X-Forwarded-For", "10.1.2.3").With("Origin", "http://other.test"), status, false, false},
		"page on this host":          {p.Local().With("Origin", page), operator, true, true},
		"page on another host":       {p.From("10.1.2.3").With("Origin", page), operator, false, false},
		"other site":                 {p.Local().With("Origin", strings.Replace(page, "127.0.0.1", "other.test", 1)), operator, false, false},
		"other local server":         {p.Local().With("Origin", "http://localhost"), operator, false, false},
	} {
		_, answer := c.caller.Call(t, http.MethodGet, c.path, "")
		if strings.Contains(answer, "secret") != c.names || strings.Contains(answer, "127.0.0.1") != c.addresses {
			t.Errorf("%s: %s; want names %t, addresses %t", name, answer, c.names, c.addresses)
		}
	}
}
