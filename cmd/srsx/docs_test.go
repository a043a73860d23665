package main

import (
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/config"
	"srsx/test/kit/agenttest"
)

var update = flag.Bool("update", false, "write the generated parts of the documentation")

const docs = "../../docs"

func readDoc(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(docs, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func settingsTable() string {
	var b strings.Builder
	code := func(text string) string {
		if text == "" {
			return ""
		}
		return "`" + text + "`"
	}
	for _, topic := range config.Topics() {
		fmt.Fprintf(&b, "\n### %s\n\n| flag | environment | default | meaning |\n|---|---|---|---|\n", topic.Title)
		for _, s := range topic.Settings {
			if s.Reloads {
				s.Help += " ↻"
			}
			name := s.Flag
			if name != "" {
				name = "-" + name
			}
			fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", code(name), code(s.Env), code(s.Default), s.Help)
		}
	}
	return b.String()
}

func TestDocsListEverySetting(t *testing.T) {
	const begin, end = "-update` -->\n", "<!-- /settings -->"
	text := readDoc(t, "reference/settings.md")
	from := strings.Index(text, begin) + len(begin)
	to := strings.Index(text, end)
	if want := settingsTable(); text[from:to] != want {
		if *update {
			if err := os.WriteFile(filepath.Join(docs, "reference/settings.md"), []byte(text[:from]+want+text[to:]), 0o600); err != nil {
				t.Fatal(err)
			}
			return
		}
		t.Error("the table of settings is out of date: go test ./cmd/srsx -run TestDocs -update")
	}

	for page, section := range map[string]reflect.Type{
		"reference/limits.md":   reflect.TypeFor[config.Limits](),
		"reference/settings.md": reflect.TypeFor[config.Origin](),
	} {
		for _, field := range reflect.VisibleFields(section) {
			if key := field.Tag.Get("yaml"); !strings.Contains(readDoc(t, page), key) {
				t.Errorf("%s does not mention %s", page, key)
			}
		}
	}
}

// fenced returns the code blocks of one language.
func fenced(text, language string) []string {
	var blocks []string
	within := false
	wanted := false
	block := ""
	for line := range strings.Lines(text) {
		mark, is := strings.CutPrefix(line, "```")
		switch {
		case is && within && wanted:
			blocks = append(blocks, block)
			within = false
		case is && within:
			within = false
		case is:
			within = true
			wanted = strings.TrimSpace(mark) == language
			block = ""
		default:
			block += line
		}
	}
	return blocks
}

func TestDocsConfigurationsAreValid(t *testing.T) {
	t.Parallel()
	blocks := fenced(readDoc(t, "reference/operations.md")+readDoc(t, "reference/failover.md")+readDoc(t, "reference/access.md")+readDoc(t, "reference/settings.md"), "yaml")
	if len(blocks) == 0 {
		t.Fatal("no YAML block found")
	}
	for _, block := range blocks {
		if code, _, errs := agenttest.Run("agent", "-check", "-config", agenttest.WriteFile(t, block)); code != command.ExitOK {
			t.Errorf("%s\n%s", errs, block)
		}
	}
}

// A documented command may fail for lack of a peer or file, but not for its syntax.
func TestDocsCommandsAreValid(t *testing.T) {
	seen := 0
	blocks := append(fenced(readDoc(t, "reference/operations.md")+readDoc(t, "reference/cluster.md")+readDoc(t, "reference/redis.md")+readDoc(t, "reference/settings.md"), ""), fenced(readDoc(t, "reference/security.md"), "")...)
	t.Chdir(t.TempDir())
	for _, folder := range []string{"renewed", "next"} {
		if err := os.Mkdir(folder, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for _, block := range blocks {
		for line := range strings.Lines(block) {
			line, _, _ = strings.Cut(strings.TrimSpace(line), "#")
			for _, operator := range []string{" > ", " &&", " ||"} {
				line, _, _ = strings.Cut(line, operator)
			}
			args := strings.Fields(strings.TrimPrefix(line, "$ "))
			if len(args) == 0 || args[0] != "srsx" || args[1] == "agent" { // test/e2e starts the agents
				continue
			}
			seen++
			code, _, errs := agenttest.RunEnv(map[string]string{"SRSX_ADDR": "http://127.0.0.1:1"}, args[1:]...)
			if args[1] == "tls" || args[1] == "keygen" {
				if code != command.ExitOK {
					t.Errorf("%s = %d %s", line, code, errs)
				}
			} else if code != command.ExitFailed || (!strings.Contains(errs, "no peer") && !strings.Contains(errs, "no such file")) {
				t.Errorf("%s = %d %s", line, code, errs)
			}
		}
	}
	if seen < 15 {
		t.Errorf("found %d commands; want those of operations.md", seen)
	}
}

func TestSecurityDocCitesExistingTests(t *testing.T) {
	t.Parallel()
	exists := make(map[string]bool)
	declared := regexp.MustCompile(`(?m)^func (Test\w+)\(`)
	root := filepath.Join(docs, "..")
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			if entry != nil && entry.IsDir() && strings.HasPrefix(entry.Name(), ".") && path != root {
				return fs.SkipDir
			}
			return err
		}
		text, err := os.ReadFile(path)
		for _, found := range declared.FindAllStringSubmatch(string(text), -1) {
			exists[found[1]] = true
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	_, table, found := strings.Cut(readDoc(t, "../test/security.md"), "| what holds | tests |\n|---|---|\n")
	if !found {
		t.Fatal("test/security.md has no table of what holds")
	}
	for line := range strings.Lines(table) {
		named := regexp.MustCompile("`(Test\\w+)`").FindAllStringSubmatch(line, -1)
		if len(named) == 0 {
			t.Errorf("no test is cited for %s", line)
		}
		for _, name := range named {
			if !exists[name[1]] {
				t.Errorf("there is no %s", name[1])
			}
		}
	}
}
