package config_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"srsx/cmd/srsx/config"
)

const everySection = `
x-secrets: &secrets [9d2f6a0c4e8b13577531b8e4c0a6f2d9]
vhosts: [b.example, "null", a.example, "007"]
access:
  reconnect: 0
  publish: [{keys: ['k\e:y', "*key"], from: 10.0.0.0/8}]
  play:
    - {match: "paid/*", secrets: *secrets}
    - allow: all
hooks: {on_play: "https://user:pa55word@auth.example/play?token=t0ken", timeout: 1h 30min, fail: open}
rules: [{match: "*/live/café*", copies: 2}]
limits: {sessions: -1, session_rate: 0.5, connection_rate: 1e7}
origins:
  - {id: one, rtmp: ["[::1]:1935"], weight: 0, api_auth: "admin:s3cret", send_proxy: yes}
  - {id: two, address: 10.0.0.6}
`

func sharedOf(tb testing.TB, text string) *config.Shared {
	tb.Helper()
	s, err := config.ParseShared("text", text)
	if err != nil {
		tb.Fatal(err)
	}
	return s
}

func fileWith(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// peerUnder returns the configuration of a peer with its own file, under a shared configuration.
func peerUnder(t *testing.T, own, shared string) *config.Config {
	t.Helper()
	c, err := config.Source{Env: withoutEnv, File: fileWith(t, own)}.Load()
	if err == nil {
		c, err = c.With(sharedOf(t, shared))
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestStoredFormMeansWhatTheFileMeans(t *testing.T) {
	own := peerUnder(t, everySection, "")
	shared := peerUnder(t, "", sharedOf(t, everySection).Text())
	if !reflect.DeepEqual(shared.Sections, own.Sections) || !reflect.DeepEqual(shared.StaticOrigins, own.StaticOrigins) ||
		!reflect.DeepEqual(shared.ClientAccess, own.ClientAccess) || !reflect.DeepEqual(shared.Digests(shared), own.Digests(own)) {
		t.Errorf("shared:\n%+v\nin the file:\n%+v", shared.Sections, own.Sections)
	}
	notepad, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(everySection, "\n", "\r\n"))
	if err != nil {
		t.Fatal(err)
	}
	fromNotepad, err := config.ReadShared(fileWith(t, notepad))
	if err != nil || fromNotepad.Text() != sharedOf(t, everySection).Text() {
		t.Errorf("a file from Notepad differs from a clean one: %v", err)
	}
}

func TestSharedFileHasTheErrorsOfAPeersFile(t *testing.T) {
	for _, text := range []string{
		"acess: {}", "access:\n  play:\n    - keys: []", "access: {play: [{secrets: [short]}]}", "access: {play: [{keys: ['@/none']}]}",
		"hooks: {on_play: ftp://x}", "rules: [{match: x, pool: y}]", "origins: [{rtmp: ['a:1']}]", "limits: {sessions: many}", "vhosts: [a/b]", "a: [",
	} {
		path := fileWith(t, text)
		_, want := config.Source{Env: withoutEnv, File: path}.Load()
		if _, err := config.ReadShared(path); err == nil || want == nil || err.Error() != want.Error() {
			t.Errorf("%q: %v; want %v", text, err, want)
		}
	}
}

func TestSharedConfigurationRefuses(t *testing.T) {
	secret := fileWith(t, "user:0123456789abcdef\n")
	for text, want := range map[string]string{
		"rtmp: 1935": "text:1: rtmp: belongs in each peer's own",
		"tokens: [{name: a, role: write, token: b}]":                   "tokens: belongs in each peer's own",
		"access: {play: [{keys: [a, '@" + secret + "']}]}":             "text:1: access: play[0]: keys[1]: the API reads no @FILE",
		"access: {play: [{secrets: ' @" + secret + "'}]}":              "reads no @FILE",
		"origins: [{id: a, api_auth: '@" + secret + "'}]":              "reads no @FILE",
		"x-a: &a '@" + secret + "'\norigins: [{id: a, api_auth: *a}]":  "reads no @FILE",
		sharedOf(t, everySection).Redacted():                           "placeholder",
		sharedOf(t, "hooks: {on_play: 'http://a/?b'}").Redacted():      "placeholder",
		"vhosts: [" + strings.Repeat("a.example.com, ", 15_000) + "z]": "the limit is 256 KB",
	} {
		if _, err := config.ParseShared("text", text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80q: %v; want %q", text, err, want)
		}
	}
	read, err := config.ReadShared(fileWith(t, "origins: [{id: a, api_auth: '@"+secret+"'}]"))
	if err != nil || !strings.Contains(read.Text(), "user:0123456789abcdef") {
		t.Errorf("ReadShared does not expand @FILE: %v", err)
	}
}

func TestSecretsAreNotShownButTheirChangeIs(t *testing.T) {
	before := sharedOf(t, everySection)
	diff := before.Diff(sharedOf(t, strings.Replace(everySection, "9d2f", "0000", 1)), "old", "new")
	if !strings.Contains(diff, `-      secrets: ["(hidden 3)"]`) || !strings.Contains(diff, `+      secrets: ["(hidden 4)"]`) {
		t.Errorf("the difference of a secret is\n%s", diff)
	}
	c := peerUnder(t, "token: api-t0ken\ntokens: [{name: a, role: read, token: read-t0ken}]", everySection)
	shown := fmt.Sprint(diff, before.Redacted(), sharedOf(t, "").Diff(before, "", ""), c.EffectiveSections(), c.EffectiveSettings(c), string(c.Redacted(c)))
	for _, secret := range []string{"6a0c4e8b", "*key", "pa55word", "t0ken", "s3cret"} {
		if strings.Contains(shown, secret) {
			t.Errorf("%s is shown", secret)
		}
	}
}

func TestSharedSectionReplacesTheWholeSection(t *testing.T) {
	const own = "access: {publish: [{keys: [k]}]}\nvhosts: [own.example]\nlimits: {sessions: 3}"
	c := peerUnder(t, own, "access: {play: [{allow: none}]}\nvhosts: []\nlimits: # sessions: 5")
	if len(c.ClientAccess.Publish) != 0 || len(c.ClientAccess.Play) != 1 || len(c.VHosts) != 0 || c.Limits.Sessions != 3 {
		t.Errorf("in force: %+v", c.Sections)
	}
}

func TestDigestsCompareWhatIsInForce(t *testing.T) {
	digests := func(own string) map[string]string {
		c := peerUnder(t, own, "")
		return c.Digests(c)
	}
	const rules = "slow-start: %s\nvhosts: %s\naccess: {play: [{keys: ['%s']}]}"
	base := digests(fmt.Sprintf(rules, "60s", "[a, b]", "key1"))
	if !reflect.DeepEqual(base, digests(fmt.Sprintf(rules, "1m", "[b, a]", "@"+fileWith(t, "key1")))) {
		t.Error("two ways to write one configuration differ")
	}
	other := digests(fmt.Sprintf(rules, "2m", "[a, b]", "@"+fileWith(t, "key2")))
	if base["access"] == other["access"] || base["slow-start"] == other["slow-start"] || base["vhosts"] != other["vhosts"] {
		t.Errorf("digests %v and %v; want access and slow-start to differ", base, other)
	}
}

type fakeDNS map[string]string

func (d fakeDNS) LookupNetIP(_ context.Context, _, host string) ([]netip.Addr, error) {
	if d[host] == "" {
		return nil, errors.New("no such host")
	}
	return []netip.Addr{netip.MustParseAddr(d[host])}, nil
}

func TestOwnSettingsLimitSharedAddresses(t *testing.T) {
	dns := fakeDNS{"public.example": "203.0.113.7", "link.example": "169.254.7.7"}
	for _, test := range []struct{ own, shared, want string }{
		{"", "hooks: {on_play: 'https://public.example/', on_stop: 'http://127.0.0.1/'}", "[] <nil>"},
		{"", "hooks: {on_stop: 'http://link.example/'}", "on_stop[0]: 169.254.7.7 is not in -hook-allow"},
		{"", "hooks: {on_stop: 'http://[::ffff:169.254.7.7]/'}", "not in -hook-allow"},
		{"hook-allow: 10.0.0.0/8", "hooks: {on_play: 'http://127.0.0.1/'}", "not in -hook-allow"},
		{"hook-allow: 10.0.0.0/8\nhooks: {on_play: 'http://127.0.0.1/'}", "vhosts: []", "[] <nil>"},
		{"", "origins: [{id: a, address: 10.0.0.1, rtmp: [1935], srt: ['public.example:10080']}]", "origins[0]: 203.0.113.7 is not in -origin-allow"},
		{"", "origins: [{id: a, address: 203.0.113.7}]", "not in -origin-allow"},
		{"origin-allow: 203.0.113.0/24", "origins: [{id: a, rtmp: ['public.example:1935']}]", "[] <nil>"},
		{"", "origins: [{id: a, rtmp: ['later.example:1935']}]", "[origins[0]: later.example cannot be resolved] <nil>"},
	} {
		warnings, err := peerUnder(t, test.own, test.shared).CheckSharedHosts(t.Context(), dns)
		if got := fmt.Sprint(warnings, err); !strings.Contains(got, test.want) {
			t.Errorf("%q under %q: %s; want %s", test.shared, test.own, got, test.want)
		}
	}
}

func FuzzStoredFormReadsBack(f *testing.F) {
	f.Add(everySection)
	f.Add("rules: [{match: \"*/a/\\\"#: b\", pool: \"~\"}]\naccess: {}")
	f.Fuzz(func(t *testing.T, text string) {
		s, err := config.ParseShared("text", text)
		if err != nil {
			return
		}
		again, err := config.ParseShared("stored", s.Text())
		if err == nil && again.Text() != s.Text() {
			t.Errorf("stored as\n%s\nand read back as\n%s", s.Text(), again.Text())
		}
	})
}
