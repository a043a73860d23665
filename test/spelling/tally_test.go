//go:build full

package spelling

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"text/tabwriter"
)

// tally counts the spellings of a run.
type tally struct {
	missing []string // origins

	mu   sync.Mutex
	rows []*row // guarded by mu
}

// row belongs to one test until that test has ended.
type row struct {
	origin, role string
	ran, through map[*protocol]int
	controls     int // that the peer had to pass
}

func (t *tally) row(origin, role string) *row {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := &row{origin: origin, role: role, ran: make(map[*protocol]int), through: make(map[*protocol]int)}
	t.rows = append(t.rows, r)
	return r
}

func (t *tally) print() {
	slices.SortFunc(t.rows, func(a, b *row) int {
		return cmp.Or(cmp.Compare(a.origin, b.origin), cmp.Compare(a.role, b.role))
	})
	header := []string{"origin", "role"}
	for _, p := range protocols {
		header = append(header, p.name)
	}
	fmt.Printf("spellings that got through / that ran, with seed %d:\n", *seed)
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(table, strings.Join(append(header, "all", "controls"), "\t"))
	for _, r := range t.rows {
		_, _ = fmt.Fprintln(table, r)
	}
	_ = table.Flush()
	for _, name := range t.missing {
		fmt.Println("NOT TESTED, because it is missing:", name)
	}
}

func (r *row) String() string {
	cells := []string{r.origin, r.role}
	var through, ran int
	for _, p := range protocols {
		cells = append(cells, cell(r.through[p], r.ran[p]))
		through += r.through[p]
		ran += r.ran[p]
	}
	return strings.Join(append(cells, cell(through, ran), strconv.Itoa(r.controls)), "\t")
}

func cell(through, ran int) string {
	if ran == 0 {
		return "-"
	}
	return fmt.Sprintf("%d/%d", through, ran)
}
