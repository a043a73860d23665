package main

import (
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"srsx/cluster/redislog"
	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/config"
	"srsx/test/kit/agenttest"
)

// asWindows returns text as Windows PowerShell saves it.
func asWindows(text string) string {
	saved, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(text, "\n", "\r\n"))
	return saved
}

func save(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func load(t *testing.T, file string, env map[string]string) *config.Config {
	t.Helper()
	c, err := config.Source{Env: agenttest.Env(env), File: agenttest.WriteFile(t, file)}.Load()
	if err != nil {
		t.Fatalf("%q, %v: %v", file, env, err)
	}
	return c
}

// meaning prints the parsed values of a configuration.
func meaning(c *config.Config) string {
	sections, _ := json.Marshal(c.Sections)
	text := strings.ReplaceAll(string(sections), "[]", "null")
	for field, value := range reflect.ValueOf(*c).Fields() {
		if field.Tag != "" {
			text = fmt.Sprint(text, " ", value)
		}
	}
	return text
}

func TestFileFormsMeanTheSame(t *testing.T) {
	t.Parallel()
	for clean, forms := range map[string][]string{
		"": {"# nothing", "---\n", "limits:\n  # sessions: 1\nhooks:\norigins:\n  - # {id: a}\nvhosts: ~\n"},
		"rtmp: 1935\nhttp: 80": {
			"\ufeffrtmp: 1935\r\nhttp: 80\r\n", asWindows("rtmp: 1935\nhttp: 80\n"), `{"rtmp": " 1935 ", "http": "*:80"}`,
			"---\n# from a template\n---\nrtmp: 1935\n---\n---\nhttp: 80",
			"%YAML 1.2\n---\nrtmp: 1935\n---\nhttp: 80\n...\n", "rtmp:\u00a01935 # caf\xe9\nhttp: 80",
		},
		"origins: [{id: a, rtmp: ['10.0.0.1:1', 'tcp://h:2'], labels: ['::1', 'fc00::/7']}]": {
			"origins: [{id: a, rtmp: [10.0.0.1:1, tcp://h:2], labels: [ ::1, fc00::/7 ]}]",
		},
		"origins: [{id: a}]":          {`{"origins":[{"id":"a"}]}`, "{origins: [id: a]}"},
		"non-voter: true":             {"non-voter: yes", "non-voter: ON"},
		"srt: off":                    {"srt: false", "srt: Off", "srt: no"},
		"edge-cache: 1024MB":          {"edge-cache: 1G", "edge-cache: 1 GiB", "edge-cache: 1.0gi"},
		"origin-ttl: 36h":             {"origin-ttl: 36 h", "origin-ttl: 1d 12 hours", "origin-ttl: 1.5 days", "origin-ttl: 2160min"},
		"log-level: warn\nrole: both": {"log-level: WARNING\nrole: Both"},
		"token: '007'":                {"token: 007", "token: !!str 007", "token: |\n  007\n", "x-t: &t 007\ntoken: *t", "token: !!binary MDA3"},
		"join: [a, b]":                {"join: ' a ,\tb '", "join: |\n  a\n  b\n"},
		"advertise: '::1'":            {"advertise: ' [::1] '"},
		"limits: {sessions: 1000}": {
			"limits: {sessions: 01000}", "limits: {sessions: 1e3}", "limits: {sessions: 1_000}", "limits: {sessions: '1000.0'}", "limits: {sessions: 0x3e8}",
		},
		"hooks: {on_play: ['http://a/'], timeout: 3s}":        {"hooks:\n  on_play: ' http://a/ '\n  timeout: 3 s\n  cache: 0"},
		"origins: [{id: a, rtmp: ['h:1'], send_proxy: true}]": {"origins:\n  id: a\n  rtmp: h:1\n  send_proxy: on\n  weight:"},
		"origins: [{id: a, weight: 5}, {id: b, weight: 5}]": {
			"origins:\n- &a {id: a, weight: 5}\n- id: b\n  <<: *a", "origins:\n- {id: a, weight: &w 5}\n- {id: b, weight: *w}",
			"x-a: &a {weight: 5}\nx-b: &b {weight: 6, id: b}\norigins:\n- <<: *a\n  id: a\n- <<: [*a, *b]",
		},
	} {
		want := meaning(load(t, clean, nil))
		for _, form := range forms {
			if got := meaning(load(t, form, nil)); got != want {
				t.Errorf("%q means\n%s; want, as %q,\n%s", form, got, clean, want)
			}
		}
	}
}

// Released peers read these forms, and stricter libraries do not. A peer with such a file must still start after an upgrade.
func TestLenientFormsStillLoad(t *testing.T) {
	t.Parallel()

	for form, clean := range map[string]string{
		"limits: {sessions:1000}":       "limits: {sessions: 1000}",
		"x-t: &t abc\n---\ntoken: *t":   "token: abc",
		"token: 'abc'# comment":         "token: abc",
		"token: abc # one\u2028comment": "token: abc",
		"token: ,abc":                   "token: ',abc'",
		"vhosts:\n[a, b]":               "vhosts: [a, b]",
		`{"data-dir": "\ud83d\ude00"}`:  "data-dir: \U0001F600",
	} {
		if meaning(load(t, form, nil)) != meaning(load(t, clean, nil)) {
			t.Errorf("%q does not mean %q", form, clean)
		}
	}
}

func TestTextThatLooksLikeANumberStays(t *testing.T) {
	t.Parallel()
	for text := range strings.FieldsSeq("00712345 2024.10 1e5 0x1F 1_000 +12 True .inf 123456789012345678901234567890 2024-01-02") {
		c := load(t, strings.ReplaceAll("token: X\nvhosts: [X]\norigins: [{id: X}]\ntokens: [{name: a, role: read, token: X}]", "X", text), nil)
		for _, got := range []string{c.Token, c.VHosts[0], c.Origins[0].ID, c.Access().Tokens[0].Secret} {
			if got != text {
				t.Errorf("%s is read as %s", text, got)
			}
		}
	}
}

func TestErrorsLocateTheValue(t *testing.T) {
	t.Parallel()
	var aliases, keys strings.Builder
	aliases.WriteString("x-0: &a0 [1]\n")
	for i := range 1001 {
		fmt.Fprintf(&aliases, "x-%d: &a%[1]d [*a%d, *a%[2]d]\n", i+1, i)
		fmt.Fprintf(&keys, "k%d: 1\n", i)
	}
	bomb, _, _ := strings.Cut(aliases.String(), "x-40")
	for _, test := range [][2]string{
		{"\norigin-ttl: 30", `:2: origin-ttl: "30" is not a duration`},
		{"origin-ttl: 1 30s", "not a duration"},
		{"edge-cache: 256", `:1: edge-cache: "256" is not a size`},
		{"rmtp: 1", `unknown key "rmtp" (did you mean "rtmp"?)`},
		{"PROXY_RTMP_SERVER: 1", `(did you mean "rtmp"?)`},
		{"drain-delay: 1s", "set PROXY_DRAIN_DELAY in the environment"},
		{"hooks:\non_play: http://a", ":2: on_play belongs below hooks"},
		{"origins:\n- id: a\n  wieght: 1", `:3: origins[0]: unknown key "wieght" (did you mean "weight"?); allowed: id,`},
		{"origins:\n- id: a\n  weight: 20000", ":3: origins[0]: weight is not a number from 0 to 10000"},
		{"origins:\n- id: a\n  rtmp: 10.0.0.256:1", `:3: origins[0]: rtmp: "10.0.0.256" is neither`},
		{"origins:\n- id: a\n  labels: b, c", ":3: origins[0]: labels: write several values as [a, b]"},
		{"limits:\n  sessions: 10.000", `:2: limits: sessions: "10.000" is not a whole number`},
		{"hooks:\n  on_play:\n  - http://a\n  - a?hidden", ":4: hooks: on_play[1]: every URL"},
		{"limits:\n\tsessions: 1", ":2: sessions: the line is indented with a tab"},
		{"\nstatic: /no/such", ":2: static:"},
		{"data-dir: caf\xe9", ":1: data-dir: the value is not UTF-8"},
		{"cluster-name: “eu”", "typographic quotes"},
		{"token: @hidden", "put quotes"},
		{"token: *hidden", ":1: token: alias"},
		{"token: &hidden\nrtmp: 1", "put quotes"},
		{"token: !hidden\n", "put quotes"},
		{"token: |hidden\n", "put quotes"},
		{"tokens: [{token=hidden}]", "a space after the key"},
		{"lb: redis\nredis-host: redis://:hidden@a", ":2: redis-host: want one host"},
		{"lb: redis\nredis-host: a:1\nredis-port: 2", ":2: redis-host: has port 1, but redis-port is 2"},
		{"vhosts: " + strings.Repeat("[", 100), "levels of nesting"},
		{strings.Repeat("[", 500_001), "punctuation marks"},
		{keys.String(), "more than 1000 keys"},
		{bomb, "with aliases expanded"},
	} {
		code, _, errs := agenttest.Run("agent", "-check", "-config", agenttest.WriteFile(t, test[0]))
		if code != command.ExitFailed || !strings.Contains(errs, test[1]) || strings.Contains(errs, "hidden") {
			t.Errorf("%.80q = %d %s; want %q", test[0], code, errs, test[1])
		}
	}
}

func TestDotEnvForms(t *testing.T) {
	t.Chdir(t.TempDir())
	save(t, "secret", asWindows("abc\n"))
	if err := os.Mkdir("old # data", 0o700); err != nil {
		t.Fatal(err)
	}
	for _, test := range [][2]string{
		{"\ufeffPROXY_TOKEN=abc\r\n", "token: abc"},
		{asWindows("PROXY_TOKEN=abc\n"), "token: abc"},
		{"PROXY_TOKEN=@secret # file", "token: abc"},
		{"export\tPROXY_TOKEN = \"abc\" # the \"new\" one", "token: abc"},
		{"PROXY_TOKEN=a#b$c\\n=\t# comment", `token: 'a#b$c\n='`},
		{"PROXY_TOKEN = #abc", "token: '#abc'"},
		{"PROXY_TOKEN=#abc # comment", "token: '#abc'"},
		{`PROXY_TOKEN="a"#b"`, `token: 'a"#b'`},
		{"PROXY_TOKEN= # not yet", ""},
		{"PROXY_CLUSTER_NAME=eu   # Europe", "cluster-name: eu"},
		{"PROXY_CLUSTER_NAME='eu # 1'", "cluster-name: 'eu # 1'"},
		{"PROXY_DATA_DIR=old # data", "data-dir: 'old # data'"},
	} {
		save(t, ".env", "")
		want := meaning(load(t, test[1], nil))
		save(t, ".env", test[0])
		if got := meaning(load(t, "", nil)); got != want {
			t.Errorf("%q means\n%s; want\n%s", test[0], got, want)
		}
	}
}

func TestTokenOfTheManualGetsAWarning(t *testing.T) {
	if warnings := load(t, `register-token: "TOKEN"`, nil).Warnings; !strings.Contains(fmt.Sprint(warnings), "the manual's word TOKEN") {
		t.Errorf("warnings = %q; want one about the token", warnings)
	}
}

func TestPlaceholdersGetAWarning(t *testing.T) {
	t.Chdir(t.TempDir())
	save(t, ".env", "PROXY_TOKEN=${A}")
	warnings := load(t, "data-dir: ${B}/data\ntokens: [{name: a, role: read, token: '${C}'}]", nil).Warnings
	if strings.Count(fmt.Sprint(warnings), "is not expanded") != 3 {
		t.Errorf("warnings = %q; want one for each variable", warnings)
	}
}

func TestRedisAddress(t *testing.T) {
	t.Parallel()
	const link = "tcp://10.96.0.17:6380"
	for _, test := range []struct{ file, port, want string }{
		{"redis-host: ' a:7 '", "", "a:7"},
		{"redis-host: '[::1]:7'", "6379", "[::1]:7"},
		{"redis-host: '[::1]'", "7", "[::1]:7"},
		{"", link, "10.96.0.17:6380"},
		{"redis-host: proxy-redis.media", link, "proxy-redis.media:6380"},
		{"redis-host: other", link, "other:6379"},
		{"redis-port: 7", link, "127.0.0.1:7"},
	} {
		c := load(t, "lb: redis\n"+test.file, map[string]string{"PROXY_REDIS_PORT": test.port})
		if !reflect.DeepEqual(c.RedisServer, redislog.At(test.want, "", 0)) {
			t.Errorf("%+v: Redis = %+v", test, c.RedisServer)
		}
	}
}

func TestNoSettingIsNamedLikeAKubernetesVariable(t *testing.T) {
	t.Parallel()
	injected := regexp.MustCompile(`_SERVICE_(HOST|PORT)|_PORT_\d`)
	for _, s := range append(config.Settings[config.Config](), config.Settings[config.Client]()...) {
		if injected.MatchString(s.Env) {
			t.Errorf("a Service could set %s", s.Env)
		}
	}
}

func TestDefaultBackendDefaults(t *testing.T) {
	t.Parallel()
	for set, want := range map[string]string{
		"IP=":          "127.0.0.1 [127.0.0.1:1935] [127.0.0.1:8080] [127.0.0.1:1985] [udp://127.0.0.1:10080] [udp://127.0.0.1:8000]",
		"IP=h SRT=off": "h [h:1935] [h:8080] [h:1985] [] [udp://h:8000]",
		"RTMP=7":       "127.0.0.1 [127.0.0.1:7] [] [] [] []",
		"RTMP=h:7":     "h [h:7] [] [] [] []",
	} {
		env := make(map[string]string)
		for pair := range strings.FieldsSeq("ENABLED=ON " + set) {
			name, value, _ := strings.Cut(pair, "=")
			env["PROXY_DEFAULT_BACKEND_"+name] = value
		}
		o := load(t, "", env).StaticOrigins[0].Origin
		e := o.Endpoints
		if got := fmt.Sprint(o.IP+" ", e.RTMP, e.HTTP, e.API, e.SRT, e.RTC); got != want {
			t.Errorf("%s: %s; want %s", set, got, want)
		}
	}
}

func TestHelpIsGroupedAndComplete(t *testing.T) {
	t.Parallel()
	_, help, _ := agenttest.Run("agent", "-h")
	if !strings.Contains(help, "Most used:\n  --config") || regexp.MustCompile(`.{81}`).MatchString(help) {
		t.Errorf("want the most used first, in 80 columns:\n%s", help)
	}
	for _, s := range config.Settings[config.Config]() {
		isListed := strings.Contains(help, "--"+s.Flag) && strings.Contains(help, s.Env)
		if !isListed {
			t.Errorf("the help lacks %s %s", s.Flag, s.Env)
		}
	}
}

// kubectl and Helm do not indent lists, and a template without a value leaves an empty item.
func TestEmptyItemDoesNotSwallowTheNextKey(t *testing.T) {
	t.Parallel()

	if c := load(t, "x-hosts:\n- a\n-\ntoken: abc", nil); c.Token != "abc" {
		t.Errorf("the token is %q", c.Token)
	}
}
