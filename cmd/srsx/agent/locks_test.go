package agent_test

import (
	"strings"
	"testing"

	"srsx/test/kit/agenttest"
)

func TestUnusedLocksEndOnlyWhereARuleKeepsTheStreamClosed(t *testing.T) {
	t.Parallel()

	p := startWithoutOrigin(t, "")
	createKey(t, p, "live/used")
	for _, stream := range []string{"live/a", "live/b", "live/free", "live/free2.x", "live/studio", "live/inherited", "other/a"} {
		p.MustRun(t, "key", "revoke", createKey(t, p, stream).ID)
	}

	_, out, errs := p.Run("key", "open", "-unused", "live/")
	requireTexts(t, "without rules", out+errs, "0 ended, 6 kept", "allow: keys")

	apply := func(rules string) {
		if code, _, errs := p.Run("config", "apply", agenttest.WriteFile(t, "vhosts: [a.example]\n"+rules)); code != 0 {
			t.Fatal(errs)
		}
	}
	apply(`access: {publish: [{match: [live/free, live/free2, a.example/live/inherited], allow: all},
  {match: [live/studio], from: [10.0.0.0/8]}, {allow: keys}]}`)
	_, out, _ = p.Run("key", "open", "-unused", "live/")
	requireTexts(t, "with rules", out, "2 ended, 4 kept")

	apply("")
	for stream, want := range map[string]string{"live/a": "admitted", "live/used": "refused", "live/studio": "refused", "other/a": "refused"} {
		if got := p.MustRun(t, "access", "explain", stream, "-publish"); !strings.Contains(got, want) {
			t.Errorf("%s: %s; want %s", stream, got, want)
		}
	}
}
