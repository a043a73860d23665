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

func TestDemoKeepsOnlyItsSystemAPILocal(t *testing.T) {
	for _, test := range []struct{ flag, value, want string }{
		{"node", "demo", "127.0.0.1:12025"},
		{"system-api", "12025", ":12025"},
		{"token", "secret", ":12025"},
		{"dev", "false", ":12025"},
	} {
		flags := map[string]string{"dev": "true"}
		flags[test.flag] = test.value
		c, err := config.Source{Flags: flags, Env: withoutEnv}.Load()
		if err != nil {
			t.Fatal(err)
		}
		if c.SystemAPI != test.want || c.HTTP != ":18080" {
			t.Errorf("%v: -system-api %s, -http %s; want %s and :18080", flags, c.SystemAPI, c.HTTP, test.want)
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
