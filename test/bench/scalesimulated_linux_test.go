//go:build full

package bench

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/jedib0t/go-pretty/v6/table"
)

// simulated runs the large fleet of package simulation in two sizes. It needs a process of its own,
// because only a test can have a fake clock.
func simulated(b *testing.B, t *scaleTable) {
	t.columns = nil
	for _, peers := range []int{100, 300} {
		file := filepath.Join(b.TempDir(), "figures.json")
		out, err := exec.CommandContext(b.Context(), "go", "test", "-count=1", "srsx/test/simulation", "-run", "^TestLeaderOfALargeFleet$",
			"-peers", strconv.Itoa(peers), "-figures", file).CombinedOutput()
		if err != nil {
			b.Fatalf("simulate %d peers: %v\n%s", peers, err, out)
		}
		var figures [][2]string
		text, err := os.ReadFile(file)
		if err == nil {
			err = json.Unmarshal(text, &figures)
		}
		if err != nil {
			b.Fatalf("read the figures of %d peers: %v", peers, err)
		}
		t.columns = append(t.columns, strconv.Itoa(peers)+" peers")
		for i, figure := range figures {
			if i == len(t.rows) {
				t.rows = append(t.rows, table.Row{figure[0]})
			}
			t.rows[i] = append(t.rows[i], figure[1])
		}
	}
}
