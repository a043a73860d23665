package operator

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"

	"srsx/cmd/srsx/command"
)

// row is one object of a response.
type row map[string]any

// text returns a field, or "" if the row lacks it.
func (r row) text(key string) string {
	if r[key] == nil {
		return ""
	}
	return fmt.Sprint(r[key])
}

// layout is the two forms of a table; see [command.WantsShort].
type layout struct {
	wide  []string // API fields; scripts depend on their order and values
	short []column
}

// plainLayout shows the same fields in both forms.
func plainLayout(keys ...string) layout {
	l := layout{wide: keys}
	for _, key := range keys {
		l.short = append(l.short, field(key))
	}

	return l
}

func (c call) printTable(l layout, rows []row) {
	if command.WantsShort(c.Context) {
		c.printShort(l.short, rows)
		return
	}
	t := newTable(c.process.Stdout)
	t.AppendHeader(cellsOf(l.wide, func(key string) any { return key }))
	for _, r := range rows {
		t.AppendRow(cellsOf(l.wide, func(key string) any {
			if value, ok := r[key].(string); ok {
				return command.Printable(value)
			}
			return cmp.Or[any](r[key], "-")
		}))
	}
	t.Render()
}

func newTable(w io.Writer) table.Writer {
	t := table.NewWriter()
	t.SetOutputMirror(w)
	t.Style().Options = table.OptionsNoBordersAndSeparators
	return t
}

func cellsOf[T any](columns []T, cell func(T) any) table.Row {
	cells := make(table.Row, len(columns))
	for i, col := range columns {
		cells[i] = cell(col)
	}
	return cells
}

const gap = "  " // between short columns

// printShort omits the columns that are empty in every row, and fits the others to the terminal.
func (c call) printShort(all []column, rows []row) {
	c.printShortWithin(all, rows, command.Width(c.App.Writer))
}

// printShortWithin is printShort for a width in terminal columns.
func (c call) printShortWithin(all []column, rows []row, width int) {
	var columns []column
	for _, col := range all {
		for _, r := range rows {
			col.width = max(col.width, text.StringWidth(col.of(r)))
		}
		if col.width > 0 || len(rows) == 0 {
			col.width = max(col.width, len(col.header))
			columns = append(columns, col)
		}
	}
	columns, dropped := fit(columns, width)
	t := newTable(c.process.Stdout)
	t.Style().Box.PaddingLeft = ""
	t.Style().Box.PaddingRight = gap
	t.SuppressTrailingSpaces()
	t.AppendHeader(cellsOf(columns, func(col column) any { return col.header }))
	for _, r := range rows {
		t.AppendRow(cellsOf(columns, func(col column) any { return wrap(cmp.Or(col.of(r), "-"), col.width) }))
	}
	t.Render()
	if len(dropped) > 0 {
		c.note("the terminal has no room for %s; -format wide shows more", strings.Join(dropped, ", "))
	}
}

// fit drops optional columns from the right, and then narrows the widest. Their cells wrap, since
// names that were cut could not be told apart.
func fit(columns []column, width int) (kept []column, dropped []string) {
	excess := -width - len(gap)
	for _, col := range columns {
		excess += col.width + len(gap)
	}
	for i := len(columns) - 1; i >= 0 && excess > 0; i-- {
		if col := columns[i]; col.optional {
			excess -= col.width + len(gap)
			columns = slices.Delete(columns, i, i+1)
			dropped = append(dropped, strings.ToUpper(col.header))
		}
	}
	const narrowest = 10
	for ; excess > 0; excess-- {
		widest := &columns[0]
		for i := range columns {
			if columns[i].width >= widest.width {
				widest = &columns[i]
			}
		}
		widest.width = max(widest.width-1, narrowest)
	}
	return columns, dropped
}

// wrap breaks a line at spaces, and within words that are too long. It counts terminal columns.
func wrap(line string, width int) string {
	var wrapped strings.Builder
	start := 0
	used := 0
	for i, r := range line {
		used += text.RuneWidth(r)
		if used <= width || i == start {
			continue
		}
		end := i
		next := i
		if space := strings.LastIndexByte(line[start:i+1], ' '); space > 0 {
			end = start + space
			next = start + space + 1
		}
		wrapped.WriteString(line[start:end] + "\n")
		start = next
		used = text.StringWidth(line[next : i+utf8.RuneLen(r)])
	}
	return wrapped.String() + line[start:]
}

// printLabelled prints a text that wraps beside its label.
func (c call) printLabelled(label, value string) {
	_, _ = io.WriteString(c.process.Stdout, labelled(label, value, command.Width(c.App.Writer)))
}

// labelled returns the lines of a text beside its label, in width terminal columns.
func labelled(label, value string, width int) string {
	wrapped := wrap(command.Printable(value), width-len(label))

	return label + strings.ReplaceAll(wrapped, "\n", "\n"+strings.Repeat(" ", len(label))) + "\n"
}
