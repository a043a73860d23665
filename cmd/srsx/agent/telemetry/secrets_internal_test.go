package telemetry

import (
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/url"
	"strings"
	"testing"

	"srsx/cmd/srsx/command"
	"srsx/lb"
)

func someSecrets() *Secrets {
	var s Secrets
	s.Set([]string{"", "1", "k1", "ready", "long-secret", "long-secret-too", `a "b"/c+d&e`})

	return &s
}

func TestSecretsAreFoundByValueAndByForm(t *testing.T) {
	for text, want := range map[string]string{
		"live/xlong-secret-too-7.ts":            "live/x...-7.ts",
		`got "a \"b\"/c+d&e"`:                   `got "..."`,
		"?q=" + url.QueryEscape(`a "b"/c+d&e`):  "?q=...",
		"k1":                                    "...",
		"k1/k1.flv":                             ".../...",
		`open live/k1: no "k1"`:                 `open live/...: no "..."`,
		"/edges/sxe_0123456789abcdef":           "/edges/sxe_...",
		"SXE%5F0123456789ABCDEF":                "SXE%5F...",
		"live/sxk_abcdefghijklmnop":             "live/sxk_...",
		"cam&Key=x&expires=5&sign%3Dy&token=/z": "cam&Key=...&expires=5&sign%3D...&token=...",
		"/api/v1/srs/register//mistyped":        "/api/v1/srs/register/...",
		"Bearer abcdefgh":                       "Bearer ...",
		"no " + strings.Repeat("A", 43) + "=":   "no ...",
		"unknown rtsp://admin:pw@camera/a":      "unknown rtsp://***@camera/***",
	} {
		if got := someSecrets().Hide(text); got != want {
			t.Errorf("%s became %s; want %s", text, got, want)
		}
	}
}

func TestOrdinaryTextsStay(t *testing.T) {
	for _, text := range []string{"", "1.0.0.1:1", "1 of 2 is ready", "live/k10", "use live/cam?key=KEY", "http://h/api/v1/srs/register/TOKEN;"} {
		if got := someSecrets().Hide(text); got != text {
			t.Errorf("%s became %s", text, got)
		}
	}
}

func TestNoPartOfALineKeepsASecret(t *testing.T) {
	const secret = "long-secret"

	type name string

	var tail LogTail
	log := slog.New(someSecrets().Handler(NewLogger(command.Process{Stderr: io.Discard}, &tail, slog.LevelInfo).Handler()))

	log.Info("ready")
	log.With("with", secret).WithGroup("g").Info("a "+secret,
		"err", errors.New(secret), "stream", lb.Stream{App: "live", Name: secret}, "name", name(secret), "bytes", []byte(secret),
		"list", []string{secret, "b"}, "map", map[string]int{secret: 2}, "fields", &struct{ Text *string }{new(secret)},
		"group", slog.GroupValue(slog.String("text", secret)), "number", 1, "none", nil)

	lines := string(tail.Text())
	for _, kept := range []string{`"msg":"ready"`, `"list":["...","b"]`, `"bytes":"..."`, `{"Text":"..."}`, `"number":1,"none":null`} {
		if strings.Contains(lines, secret) || !strings.Contains(lines, kept) {
			t.Errorf("want %s and no secret in\n%s", kept, lines)
		}
	}
}

func TestFilesKeepTheirFormat(t *testing.T) {
	line, _ := json.Marshal([]string{`a "b"/c+d&e`, `"?key=x"`})

	const want = `["...","\"?key=...\""]` + "\nm{stream=\"live/...\"} 1\n"
	if got := someSecrets().HideInFile(append(line, "\nm{stream=\"live/k1\"} 1\n"...)); string(got) != want {
		t.Errorf("got %s; want %s", got, want)
	}
}
