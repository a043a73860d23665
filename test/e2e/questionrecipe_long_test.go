//go:build full && linux && long

package e2e

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"srsx/test/kit/peertest"
	"srsx/test/kit/redistest"
	"srsx/test/kit/waittest"
)

func TestQuestionToAllPeersByTheDocs(t *testing.T) {
	withCall := buildQuestionRecipe(t)
	options := []peertest.Options{{Binary: withCall}, {Binary: withCall}, {}}

	t.Run("single", func(t *testing.T) {
		awaitUptimes(t, withCall, peertest.Start(t, options[0]), `NAME SECONDS peer1 \d+`)
	})

	for name, c := range map[string]peertest.Cluster{"raft": {Flags: []string{peertest.Patient()}}, "redis": {Redis: redistest.Start(t).Addr}} {
		t.Run(name, func(t *testing.T) { checkFleetUptimes(t, withCall, &fleet{peers: c.Found(t, options)}) })
	}
}

// checkFleetUptimes expects two peers with the call, and then one without it.
func checkFleetUptimes(t *testing.T, binary string, f *fleet) {
	t.Helper()
	const lacksCall = ` .* peer3 did not answer`
	awaitUptimes(t, binary, f.peers[0], `NAME SECONDS peer1 [1-9]\d* peer2 [1-9]\d*`+lacksCall)

	f.peers[1].Signal(t, syscall.SIGSTOP)
	defer f.peers[1].Signal(t, syscall.SIGCONT)

	awaitUptimes(t, binary, f.peers[0], `NAME SECONDS peer1 \d+ .* peer2 did not answer`+lacksCall)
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

	recipe := applyQuestionRecipe(t, tree)
	_, commands, _ := strings.Cut(recipe, "```sh\n")
	commands, _, _ = strings.Cut(commands, "```")
	t.Log(outputIn(t, tree, "sh", "-ec", commands))

	return filepath.Join(tree, "bin", "srsx")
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
