package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
)

// drawnLogin matches the password that adopt draws for MediaMTX's API, and its hash.
var drawnLogin = regexp.MustCompile(`(srsx:)\w{26}|(sha256:)[\w+/]{43}=`)

func withoutLogin(text string) string { return drawnLogin.ReplaceAllString(text, "${1}${2}X") }

// adoptCase is one run of srsx adopt. The texts that it wants may differ in their spaces. One that starts with "!" must be absent.
type adoptCase struct {
	name  string
	text  string            // empty: the server has no file
	files map[string]string // beside it
	env   map[string]string
	flags string

	peer, origin, report []string
	failure              string
}

type adopted struct {
	code                         int
	peer, origin, report, errors string
}

func (c adoptCase) run(t *testing.T, name string) adopted {
	t.Helper()

	dir := t.TempDir()
	write := func(name, text string) {
		path := filepath.Join(dir, name)
		_ = os.MkdirAll(filepath.Dir(path), 0o700)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	read := func(name string) string {
		text, _ := os.ReadFile(filepath.Join(dir, name))
		return withoutLogin(strings.ReplaceAll(string(text), dir, "DIR"))
	}

	write(name, c.text)
	for other, text := range c.files {
		write(other, text)
	}

	var out, errs strings.Builder
	p := command.Process{Env: agenttest.Env(c.env), Stdout: &out, Stderr: &errs}
	p.Args = append([]string{"srsx", "adopt", "-o", dir + "/peer", "-copy", dir + "/origin"}, strings.Fields(c.flags)...)
	if c.text != "" {
		p.Args = append(p.Args, filepath.Join(dir, name))
	}
	for key, value := range c.env {
		p.Environ = append(p.Environ, key+"="+value)
	}

	code := agenttest.RunCommands(t.Context(), p, commands(p))
	if read(name) != c.text {
		t.Error("the server's file has changed")
	}

	return adopted{code: code, peer: read("peer"), origin: read("origin"), report: strings.ReplaceAll(withoutLogin(out.String()), dir, "DIR"), errors: errs.String()}
}

func requireTexts(t *testing.T, what, text string, wants []string) {
	t.Helper()

	words := strings.Join(strings.Fields(text), " ")
	for _, written := range wants {
		want, isUnwanted := strings.CutPrefix(strings.Join(strings.Fields(written), " "), "!")
		if strings.Contains(words, want) == isUnwanted {
			t.Errorf("%s has %q: %t\n%s", what, want, isUnwanted, text)
		}
	}
}

func runAdoptCases(t *testing.T, file string, cases []adoptCase) {
	t.Helper()

	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()

			a := c.run(t, file)
			if c.failure != "" {
				agenttest.RequireOneLine(t, "adopt", a.code, command.ExitFailed, a.errors, c.failure)
				if a.peer+a.origin+a.report != "" {
					t.Errorf("a failed run has written %+v", a)
				}

				return
			}

			if a.code != command.ExitOK {
				t.Fatal(a.errors)
			}

			if _, _, warnings := runLine(t.Context(), nil, "agent", "-check", "-config", agenttest.WriteFile(t, a.peer)); strings.Contains(warnings, "warning") {
				t.Error(warnings)
			}

			requireTexts(t, "the peer's file", a.peer, c.peer)
			requireTexts(t, "the origin's file", a.origin, c.origin)
			requireTexts(t, "the report", a.report, c.report)
		})
	}
}

func TestAdoptReadsFilesFromNotepad(t *testing.T) {
	t.Parallel()

	for name, text := range map[string]string{
		"srs.conf":     "listen 1935;\n# 注释\nvhost __defaultVhost__ {\n\tsecurity { enabled on; deny play 10.0.0.1; }\n}\n",
		"mediamtx.yml": "# 注释\nrtmpAddress: :1936\npaths:\n  cam:\n",
	} {
		windows := strings.ReplaceAll(strings.TrimSpace(text), "\n", "\r\n")
		var wide []byte
		for _, unit := range utf16.Encode([]rune("\ufeff" + windows)) {
			wide = append(wide, byte(unit), byte(unit>>8))
		}

		want := adoptCase{text: text}.run(t, name)
		for _, form := range []string{windows, "\ufeff" + windows, string(wide)} {
			if got := (adoptCase{text: form}).run(t, name); got != want || got.code != command.ExitOK {
				t.Errorf("%q gives %+v; want %+v", form, got, want)
			}
		}

		if got := (adoptCase{text: text}).run(t, name+".txt"); got.origin != want.origin {
			t.Errorf("%s.txt gives %+v", name, got)
		}
	}
}

func TestAdoptPrintsTheConfigurationAloneAndReplacesNoFile(t *testing.T) {
	t.Parallel()

	file := agenttest.WriteFile(t, "paths: {cam: }\n")
	_, peer, report := runLine(t.Context(), nil, "adopt", file)
	requireValidArgs(t, "the printed file", []string{"agent", "-config", agenttest.WriteFile(t, peer)}, nil)
	requireTexts(t, "the printed file", peer, []string{"\nwhip-terminate: true\n"})
	requireTexts(t, "the report", report, []string{"+rtmpAddress: 127.0.0.1:21935", "+rtspAddress: 127.0.0.1:28554", "srsx doctor", "second origin", "Go back"})

	var answer struct {
		Data struct{ Config, Changes string }
	}
	_, out, _ := runLine(t.Context(), nil, "adopt", file, "-format", "json")
	if err := json.Unmarshal([]byte(withoutLogin(out)), &answer); err != nil || answer.Data.Config != withoutLogin(peer) ||
		!strings.Contains(withoutLogin(report), answer.Data.Changes) {
		t.Errorf("JSON = %s, %v", out, err)
	}

	fresh := filepath.Join(t.TempDir(), "srsx.yaml")
	code, _, errs := runLine(t.Context(), nil, "adopt", file, "-o", fresh, "-copy", file)
	agenttest.RequireOneLine(t, "-copy onto the original", code, command.ExitFailed, errs, "replaces no file")
	if _, err := os.Stat(fresh); err == nil {
		t.Error("one of the two files was written")
	}

	code, _, errs = runLine(t.Context(), nil, "adopt", file, "-origin-ip", "10.0.0.6")
	agenttest.RequireOneLine(t, "-origin-ip alone", code, command.ExitUsage, errs, "-peers")
}

func TestChineseGuideHasTheSameCommands(t *testing.T) {
	t.Parallel()

	code := regexp.MustCompile("(?s)```.*?```|`[^`]+`|\\]\\([^)]+\\)")
	english := code.FindAllString(readDoc(t, "guides/adopt.md"), -1)
	chinese := code.FindAllString(readDoc(t, "guides/adopt.zh.md"), -1)
	for _, part := range english[1:] { // the first is the link to the other page
		if !slices.Contains(chinese, part) {
			t.Errorf("the Chinese page lacks %s", part)
		}
	}

	blocks := fenced(readDoc(t, "guides/adopt.md"), "sh")
	if len(blocks) < 5 || !slices.Equal(blocks, fenced(readDoc(t, "guides/adopt.zh.md"), "sh")) {
		t.Error("the two pages have different commands")
	}
}

func TestBinaryStandsInForSRSsProxy(t *testing.T) {
	for _, test := range []struct {
		line, variable string
		code           int
		want           string
	}{
		{"/bin/srs-proxy -check", "PROXY_RTMP_SERVER", command.ExitOK, "configuration is valid"},
		{"srs-proxy agent -check", "", command.ExitOK, "configuration is valid"}, // after a hot restart
		{"srs-proxy", "PROXY_LOAD_BALANCER_TYPE", command.ExitFailed, "none of memory"},
		{"srsx", "PROXY_RTMP_SERVER", command.ExitUsage, "PROXY_RTMP_SERVER is set, but there is no command: run srsx agent"},
		{"srsx", "PROXY_DEFAULT_BACKEND_RTMP", command.ExitUsage, "no command"},
		{"srsx help", "PROXY_RTMP_SERVER", command.ExitOK, "Every day"},
		{"srsx", "HTTP_PROXY", command.ExitOK, "Every day"},
	} {
		var out strings.Builder
		p := command.Process{Args: strings.Fields(test.line), Env: agenttest.Env(map[string]string{test.variable: "1935"}), Stdout: &out, Stderr: &out}
		if code := run(t.Context(), p); code != test.code || !strings.Contains(out.String(), test.want) {
			t.Errorf("%s with %s = %d %s", test.line, test.variable, code, &out)
		}
	}
}
