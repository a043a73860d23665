package chaos

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestTableIsReplaced(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "artifacts")
	for _, table := range []string{"an earlier run\n", "new\n"} {
		if err := writeTable(dir, "chaos", table); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(filepath.Join(dir, "chaos.md"))
	if err != nil || string(got) != "new\n" {
		t.Errorf("chaos.md = %q, %v; want the new table", got, err)
	}
}

func TestRunsOfOneNemesisAreAddedUp(t *testing.T) {
	t.Parallel()
	got := tableOf([]Report{
		{Nemesis: "storm", Operations: 10, FramesLost: 1, LongestGap: 300 * time.Millisecond, Wait: 2 * time.Second, Recovery: time.Second},
		{Nemesis: "calm", Operations: 5},
		{Nemesis: "storm", Operations: 7, Violations: []string{"a", "b"}, FramesLost: 2, LongestGap: 200 * time.Millisecond},
	})
	want := "| nemesis | runs | operations checked | violations | frames lost | longest gap | new streams wait | recovery time |\n" +
		"|---|---|---|---|---|---|---|---|\n" +
		"| storm | 2 | 17 | 2 | 3 | 0.3 s | 2.0 s | 1.0 s |\n" +
		"| calm | 1 | 5 | 0 | 0 | 0.0 s | 0.0 s | 0.0 s |\n"
	if got != want {
		t.Errorf("table = %s; want %s", got, want)
	}
}
