package config_test

import (
	"testing"

	"srsx/cmd/srsx/config"
)

func withoutEnv(string) (string, bool) { return "", false }

func TestAddrWithoutAPortUsesTheDefault(t *testing.T) {
	for given, want := range map[string]string{
		"peer1": "peer1:12025", "10.0.0.1": "10.0.0.1:12025", "::1": "[::1]:12025", "[::1]": "[::1]:12025", "peer1/": "peer1:12025",
		"peer1:80": "peer1:80", "[::1]:80": "[::1]:80", "https://peer1": "https://peer1", "gateway/srsx": "gateway/srsx",
	} {
		c, err := config.Source{Flags: map[string]string{"addr": given}, Env: withoutEnv}.LoadClient()
		if err != nil || c.Addr != want {
			t.Errorf("-addr %s = %q, %v; want %q", given, c.Addr, err, want)
		}
	}
}

func TestOnlyTheProfilerIsUnderProfiling(t *testing.T) {
	for _, topic := range config.Topics() {
		if topic.Title == "Profiling" && len(topic.Settings) != 1 {
			t.Errorf("Profiling has %d settings; want GO_PPROF only", len(topic.Settings))
		}
	}
}
