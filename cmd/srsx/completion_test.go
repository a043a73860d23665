package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
)

func runCompletion(args ...string) (code int, stdout, stderr string) {
	return runLine(context.Background(), nil, append([]string{"completion"}, args...)...)
}

func TestCompletionNeedsAKnownShell(t *testing.T) {
	t.Parallel()
	for shell, want := range map[string]string{"": "bash, zsh or fish", "tcsh": `no completion for "tcsh"`} {
		code, out, errs := runCompletion(strings.Fields(shell)...)
		agenttest.RequireOneLine(t, "completion "+shell, code, command.ExitUsage, errs+out, "srsx: ", want)
	}
}

func TestCompletionScriptsAreValid(t *testing.T) {
	t.Parallel()
	for shell, want := range map[string]string{"bash": "complete -F _srsx srsx", "zsh": "#compdef srsx", "fish": "complete -c srsx"} {
		code, out, errs := runCompletion(shell)
		if code != command.ExitOK || errs != "" || !strings.Contains(out, want) {
			t.Errorf("completion %s = %d, %s%s; want %q in it", shell, code, out, errs, want)
		}
		if path, err := exec.LookPath(shell); err == nil { // at least bash is installed
			check := exec.Command(path, "-n")
			check.Stdin = strings.NewReader(out)
			if text, err := check.CombinedOutput(); err != nil {
				t.Errorf("%s -n: %v: %s", shell, err, text)
			}
		}
	}
}

// This runs a real bash, with the test binary as srsx.
func TestBashCompletesCommandsFlagsAndNames(t *testing.T) {
	p := agenttest.Start(t, agenttest.Options{})
	p.StartOrigin(t, origintest.Config{Server: "vid-1", DeviceID: "origin-1"})
	p.Publish(t, "cam$(true)")
	at := " -addr http://" + p.System
	dir := t.TempDir()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	wrapper := fmt.Sprintf("#!/bin/sh\n%s=1 exec %q \"$@\"\n", asCommand, self)
	if err := os.WriteFile(filepath.Join(dir, "srsx"), []byte(wrapper), 0o700); err != nil {
		t.Fatal(err)
	}
	_, script, _ := runCompletion("bash")
	for typed, want := range map[string][]string{
		"srsx ":                                      {"agent", "placement", "origin", "session", "completion", "monitor", "tls", "status", "peer", "help"},
		"srsx origin drain" + at + " ":               {"origin-1", "vid-1"},
		"srsx placement get" + at + " live/c":        {`live/cam\$\(true\)`},
		"srsx placement move live/a" + at + " -to o": {"origin-1"},
		"srsx force-leave" + at + " ":                {"peer1"},
		"srsx tls ":                                  {"ca", "cert", "inspect"},
		"srsx tls cert ":                             {"create"},
		"srsx pl":                                    {"placement"},
		"srsx placement ":                            {"list", "inspect", "get", "explain", "move", "forget", "history", "watch"},
		"srsx placement m":                           {"move"},
		"srsx agent -sys":                            {"-system-api"},
		"srsx agent --sys":                           {"--system-api"},
		"srsx agent --":                              {"--rtmp", "--system-api"},
		"srsx members -":                             {"--addr", "--format"},
	} {
		words := strings.Split(typed, " ")
		ask := fmt.Sprintf("%s\nCOMP_WORDS=(%s '%s'); COMP_CWORD=%d; _srsx; printf '%%s\\n' \"${COMPREPLY[@]}\"",
			script, strings.Join(words[:len(words)-1], " "), words[len(words)-1], len(words)-1)
		bash := exec.Command("bash", "-c", ask)
		bash.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"))
		text, err := bash.CombinedOutput()
		found := strings.Fields(string(text))
		for _, w := range want {
			if err != nil || !slices.Contains(found, w) {
				t.Errorf("%q completes to %v, %v; want %s among them", typed, found, err, w)
			}
		}
		if prefix := words[len(words)-1]; slices.ContainsFunc(found, func(w string) bool { return !strings.HasPrefix(w, prefix) }) {
			t.Errorf("%q completes to %v; want only what begins so", typed, found)
		}
	}
}
