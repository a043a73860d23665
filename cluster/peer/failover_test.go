package peer

import (
	"log/slog"
	"strings"
	"testing"

	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

// The liveness link detects the exit. Raft's timeouts alone would take seconds here.
func TestLeaderExitTriggersElection(t *testing.T) {
	t.Parallel()
	logs := make(map[string]*proxytest.Log)
	all := startCluster(t, func(c *Config) {
		logs[c.Name] = &proxytest.Log{}
		c.Log = slog.New(slog.NewTextHandler(logs[c.Name], &slog.HandlerOptions{Level: slog.LevelDebug}))
	})
	for _, p := range all { // joining closes earlier connections
		waittest.Eventually(t, p.config.Name+" belongs to the cluster", func() bool { return len(logs[p.config.Name].Lines("belongs to cluster")) > 0 })
	}
	dead, others := leader(t, all...)
	for _, p := range others {
		waittest.Eventually(t, p.config.Name+" watches the leader", func() bool {
			links := logs[p.config.Name].Lines("liveness link")
			return len(links) > 0 && strings.Contains(links[len(links)-1], "link begins\" peer="+dead.id)
		})
	}
	dead.kill(t)
	next, _ := leader(t, others...)
	if len(logs[next.config.Name].Lines("leader's process has died, starting an election")) == 0 {
		t.Errorf("%s was elected after a timeout: it did not see %s die", next.config.Name, dead.config.Name)
	}
}
