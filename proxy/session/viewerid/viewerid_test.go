package viewerid_test

import (
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"srsx/proxy/session/viewerid"
)

const digestOfABC = "sha256:ba7816bf8f01cfea" // FIPS 180-2, appendix B.1

func parse(tb testing.TB, setting string) viewerid.Parameter {
	tb.Helper()
	p, err := viewerid.Parse(setting, func(text string) bool { return text == "rulekey" })
	if err != nil {
		tb.Fatal(err)
	}
	return p
}

func TestIDIsReadFromItsParameter(t *testing.T) {
	for _, c := range []struct{ setting, query, want string }{
		{"", "uid=alice&=bob", ""},
		{"uid", "xuid=bob&uid=alice&uid=carol", "alice"},
		{"uid", "vhost=a?uid=007", "007"},
		{"uid", "uid=Zo%C3%AB%20B+1@example.com", "Zoë B+1@example.com"},
		{"uid", "uid=100%", "100%"},
		{"uid", "uid=YWJjZA==", "YWJjZA=="},
		{"uid", "uid=Zo%EB%0A", "Zo%EB%0A"},
		{"uid", "uid=", ""},
		{"token", "token=abc", digestOfABC},
		{"txSecret", "txSecret=abc", digestOfABC},
		{"sha256:t", "t=abc", digestOfABC},
	} {
		got := parse(t, c.setting).Find(c.query)
		if got != c.want {
			t.Errorf("%q in %q = %q; want %q", c.setting, c.query, got, c.want)
		}
	}
}

func TestPossibleSecretsBecomeDistinctDigests(t *testing.T) {
	long := strings.Repeat("x", 64)
	seen := map[string]bool{}
	for _, value := range []string{"rulekey", "bob;token=abc", "bob%26access_token%3Dabc", long + "1", long + "2", strings.Repeat("%00", 30)} {
		id := parse(t, "uid").Find("uid=" + value)
		if !strings.HasPrefix(id, "sha256:") || seen[id] {
			t.Errorf("%q gives %q; want a digest of its own", value, id)
		}
		seen[id] = true
	}
}

func TestWrongSettingsAreRefused(t *testing.T) {
	for _, setting := range []string{"key", "sign", "sha256:key", "srsxpull", "sha256:", "?uid", "token=hunter2"} {
		_, err := viewerid.Parse(setting, nil)
		if err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v; want an error without the value", setting, err)
		}
	}
}

// The links of HLS carry an id, so a peer must read it as the same id.
func FuzzIDIsShortPrintableAndStable(f *testing.F) {
	for _, seed := range []string{"alice", "Zo\xeb", "a\nb", "key=1", "\x00key=", strings.Repeat("é", 40)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, value string) {
		for _, setting := range []string{"uid", "token"} {
			p := parse(t, setting)
			id := p.Clean(value)
			if len(id) > 64 || !utf8.ValidString(id) || strings.ContainsFunc(id, unicode.IsControl) || p.Clean(id) != id {
				t.Errorf("%s: %q gives %q, and then %q", setting, value, id, p.Clean(id))
			}
		}
	})
}
