package chaos

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestTableIsReplaced(t *testing.T) {
	t.Parallel()
	page := filepath.Join(t.TempDir(), "page.md")
	write := func(text string) {
		if err := os.WriteFile(page, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("before\n<!-- chaos -->\nold\n<!-- /chaos -->\nafter\n")
	if err := writeTable(page, "chaos", "new\n"); err != nil {
		t.Fatal(err)
	}
	want := "before\n<!-- chaos -->\nnew\n<!-- /chaos -->\nafter\n"
	if got, err := os.ReadFile(page); err != nil || string(got) != want {
		t.Errorf("page = %s, %v; want %s", got, err, want)
	}
	if err := writeTable(page, "soak", "new\n"); !errors.Is(err, errNoTable) {
		t.Errorf("writeTable = %v; want %v", err, errNoTable)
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
