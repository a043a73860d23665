//go:build full

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"srsx/test/kit/peertest"
)

// monitoringFile reads a file that monitoring systems load.
func monitoringFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(peertest.Root(t), "docs", "deploy", "monitoring", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestAlertsFireWhenTheyShould(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{{"check", "config", "prometheus.yml"}, {"test", "rules", "alerts.test.yml"}} {
		cmd := exec.CommandContext(t.Context(), toolPath(t, "promtool"), args...)
		cmd.Dir = filepath.Join(peertest.Root(t), "docs", "deploy", "monitoring")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
}

// Rules and dashboard use only metrics listed in docs/reference/metrics.md. Another test compares that
// list with a running peer.
func TestMonitoringKnowsTheMetrics(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile(filepath.Join(peertest.Root(t), "docs", "reference", "metrics.md"))
	if err != nil {
		t.Fatal(err)
	}
	dashboard := monitoringFile(t, "grafana.json")
	if !json.Valid([]byte(dashboard)) {
		t.Error("the dashboard is no JSON")
	}
	seen := 0
	for _, name := range regexp.MustCompile(`srsx_\w+`).FindAllString(dashboard+monitoringFile(t, "alerts.yml"), -1) {
		seen++
		if !strings.Contains(string(page), "| `"+strings.TrimSuffix(name, "_bucket")+"` |") {
			t.Errorf("%s is not in docs/reference/metrics.md", name)
		}
	}
	if seen < 20 {
		t.Errorf("found %d metrics; want those of rules and dashboard", seen)
	}
}

func TestDashboardQueriesAreValidPromQL(t *testing.T) {
	t.Parallel()
	var dashboard any
	if err := json.Unmarshal([]byte(monitoringFile(t, "grafana.json")), &dashboard); err != nil {
		t.Fatal(err)
	}
	variables := strings.NewReplacer("$__rate_interval", "5m", "$__interval", "1m", "$instance", "peer1")
	var rules []map[string]string
	var collect func(part any)
	collect = func(part any) {
		switch part := part.(type) {
		case []any:
			for _, p := range part {
				collect(p)
			}
		case map[string]any:
			for name, value := range part {
				if query, ok := value.(string); ok && name == "expr" {
					rules = append(rules, map[string]string{"record": fmt.Sprintf("query:%d", len(rules)), "expr": variables.Replace(query)})
				}
				collect(value)
			}
		}
	}
	collect(dashboard)
	file := filepath.Join(t.TempDir(), "rules.yml")
	text, err := json.Marshal(map[string]any{"groups": []any{map[string]any{"name": "dashboard", "rules": rules}}}) // which is YAML, too
	if err == nil {
		err = os.WriteFile(file, text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), toolPath(t, "promtool"), "check", "rules", file).CombinedOutput(); err != nil || len(rules) < 10 {
		t.Errorf("%d queries: %v\n%s", len(rules), err, out)
	}
}
