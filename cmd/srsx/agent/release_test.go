package agent_test

import (
	"strings"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/peertest"
)

func TestStatusNamesAnOldPeer(t *testing.T) {
	t.Parallel()

	seed := "127.0.0.1:" + peertest.FreePort(t)
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-bootstrap-expect", "1", "-cluster", "127.0.0.1:0", "-gossip", seed}})
	agenttest.Start(t, agenttest.Options{
		Version: "v0.6.0", Flags: []string{"-node", "late", "-cluster", "127.0.0.1:0", "-gossip", "127.0.0.1:0", "-retry-join", seed},
	})

	awaitPrinted(t, p, "status", `(?s)late \(v0\.6\.0\) runs a release before 0\.7\.0.*stop late now`)
}

func TestStatusNamesAnOldEdge(t *testing.T) {
	t.Parallel()

	p := agenttest.Start(t, agenttest.Options{})
	words := strings.Fields(strings.ReplaceAll(runWithNotes(t, p, "edge", "add", "paris", "-public-host", "127.0.0.1"), "'", ""))
	variable, token, _ := strings.Cut(words[0], "=")
	agenttest.Start(t, agenttest.Options{Version: "v0.6.0", Env: map[string]string{variable: token}, Flags: words[3:]})

	awaitPrinted(t, p, "status", `(?s)\(v0\.6\.0\) runs a release before 0\.7\.0.*stop paris/\S+ now`)
}
