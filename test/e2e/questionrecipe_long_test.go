//go:build linux && long

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"srsx/test/peertest"
	"srsx/test/redistest"
	"srsx/test/waittest"
)

func TestQuestionToAllPeersByTheDocs(t *testing.T) {
	withCall := buildQuestionRecipe(t)
	binaries := map[string]string{
		"peer1": withCall, "peer2": withCall, "peer3": peertest.Binary(), "peer4": peertest.BuildCommit(t, "c0983238"),
	}
	begin := func(t *testing.T, o peertest.Options) *peertest.Peer {
		t.Helper()
		o.Binary = binaries[o.Node]

		return peertest.Start(t, o)
	}

	t.Run("single", func(t *testing.T) {
		awaitUptimes(t, withCall, begin(t, peertest.Options{Node: "peer1"}), `NAME SECONDS peer1 \d+`)
	})

	t.Run("raft", func(t *testing.T) {
		checkFleetUptimes(t, withCall, startFleetOf(t, len(binaries), fleet{begin: begin}))
	})

	t.Run("redis", func(t *testing.T) {
		f := &fleet{begin: begin, flags: []string{"-lb", "redis", "-redis-url", "redis://" + redistest.Start(t).Addr}}
		for _, node := range []string{"peer1", "peer2", "peer3", "peer4"} {
			f.peers = append(f.peers, f.start(t, peertest.Options{Node: node}))
		}

		checkFleetUptimes(t, withCall, f)
	})
}

// checkFleetUptimes expects two peers with the call, and then two without it.
func checkFleetUptimes(t *testing.T, binary string, f *fleet) {
	t.Helper()
	const tooOld = `.* peer3 runs an older release .* peer4 runs an older release `
	awaitUptimes(t, binary, f.peers[0], tooOld+`NAME SECONDS peer1 [1-9]\d* peer2 [1-9]\d*`)

	f.peers[1].Signal(t, syscall.SIGSTOP)
	defer f.peers[1].Signal(t, syscall.SIGCONT)

	awaitUptimes(t, binary, f.peers[0], tooOld+`NAME SECONDS peer1 \d+ .* peer2 did not answer`)
}

// awaitUptimes waits until the words that the command prints match a pattern.
func awaitUptimes(t *testing.T, binary string, at *peertest.Peer, pattern string) {
	t.Helper()
	want := regexp.MustCompile("^" + pattern + "$")
	output := ""
	defer func() { t.Logf("srsx uptime:\n%s", output) }()

	waittest.Within(t, 30*time.Second, pattern, func() bool {
		output = outputIn(t, "", binary, "uptime", "-addr", at.System)

		return want.MatchString(strings.Join(strings.Fields(output), " "))
	})
}

// buildQuestionRecipe follows the recipe in a copy of the tree, and returns the path of the binary.
func buildQuestionRecipe(t *testing.T) string {
	t.Helper()
	tree := t.TempDir()
	outputIn(t, peertest.Root(t), "sh", "-c", `git ls-files -z -co --exclude-standard | tar -c --null -T - | tar -x -C "$0"`, tree)

	page, err := os.ReadFile(filepath.Join(tree, "docs", "contributing.md"))
	if err != nil {
		t.Fatal(err)
	}

	_, recipe, _ := strings.Cut(string(page), "\n## Add a question to all peers\n")
	recipe, _, _ = strings.Cut(recipe, "\n## ")
	edits := regexp.MustCompile("(?s)\\[([^\\]]+)\\][^[]*?```diff\n(.*?)```").FindAllStringSubmatch(recipe, -1)
	if len(edits) == 0 || len(edits) > 4 {
		t.Fatalf("the recipe edits %d files; want one to four", len(edits))
	}

	for _, edit := range edits {
		addDiffLines(t, filepath.Join(tree, edit[1]), edit[2])
	}

	_, commands, _ := strings.Cut(recipe, "```sh\n")
	commands, _, _ = strings.Cut(commands, "```")
	t.Log(outputIn(t, tree, "sh", "-ec", commands))

	return filepath.Join(tree, "bin", "srsx")
}

// addDiffLines applies a diff that only adds lines. The context of each hunk must occur once in the file.
func addDiffLines(t *testing.T, path, diff string) {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	addedLine := regexp.MustCompile(`(?m)^\+.*\n`)
	marker := regexp.MustCompile(`(?m)^[+ ]`)
	text := string(content)
	for hunk := range strings.SplitSeq(diff, "@@\n") {
		before := marker.ReplaceAllString(addedLine.ReplaceAllString(hunk, ""), "")
		if n := strings.Count(text, before); n != 1 {
			t.Fatalf("%s has these lines of the recipe %d times; want once:\n%s", path, n, before)
		}

		text = strings.Replace(text, before, marker.ReplaceAllString(hunk, ""), 1)
	}

	err = os.WriteFile(path, []byte(text), 0o600)
	if err != nil {
		t.Fatal(err)
	}
}

// outputIn runs a program in a folder, and returns both its outputs. It must succeed.
func outputIn(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir = dir

	output, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, output)
	}

	return string(output)
}
