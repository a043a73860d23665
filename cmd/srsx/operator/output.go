package operator

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
)

// columns are the API fields that a table shows.
type columns []string

func (c call) wantsJSON() bool { return c.String("format") == "json" }

// list returns an action that calls printList.
func list(path, key string, cols columns) action {
	return func(ctx context.Context, c call) error { return c.printList(ctx, path, key, cols) }
}

// printList prints the array under key in the response as a table.
func (c call) printList(ctx context.Context, path, key string, cols columns) error {
	if c.wantsJSON() {
		return c.printObject(ctx, path)
	}
	var data map[string]any
	if err := c.api.Get(ctx, path, &data); err != nil {
		return err
	}
	list, _ := data[key].([]any) // null means empty
	rows := make([]map[string]any, len(list))
	for i := range list {
		rows[i], _ = list[i].(map[string]any)
	}
	printTable(c.process.Stdout, cols, rows)
	if freshness, _ := data["freshness"].(map[string]any); freshness["stale"] == true {
		_, _ = fmt.Fprintln(c.process.Stderr, "may be out of date: the peer has no leader in reach")
	}
	return nil
}

func printTable(w io.Writer, cols columns, rows []map[string]any) {
	t := table.NewWriter()
	t.SetOutputMirror(w)
	style := table.StyleDefault
	style.Options = table.OptionsNoBordersAndSeparators
	t.SetStyle(style)
	header := make(table.Row, len(cols))
	for i, col := range cols {
		header[i] = strings.ToUpper(col)
	}
	t.AppendHeader(header)
	for _, row := range rows {
		cells := make(table.Row, len(cols))
		for i, col := range cols {
			if cells[i] = row[col]; cells[i] == nil {
				cells[i] = "-"
			}
		}
		t.AppendRow(cells)
	}
	t.Render()
}

// printObject prints the data of the response, one field per line.
func (c call) printObject(ctx context.Context, path string) error {
	if c.wantsJSON() {
		return c.send(ctx, "GET", path, nil)
	}
	var data json.RawMessage
	if err := c.api.Get(ctx, path, &data); err != nil {
		return err
	}
	out := json.NewEncoder(c.process.Stdout)
	out.SetIndent("", "  ")
	out.SetEscapeHTML(false)
	return out.Encode(data)
}

// send makes a request. It prints nothing, except the response with -format json.
func (c call) send(ctx context.Context, method, path string, body any) error {
	answer, err := c.api.Call(ctx, method, path, body)
	if err != nil {
		return err
	}
	if c.wantsJSON() {
		_, err = c.process.Stdout.Write(answer)
	}
	return err
}

// download writes the response to a file, atomically.
func (c call) download(ctx context.Context, from, path string) error {
	file, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".tmp-*")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name()) //nolint:errcheck // fails after the rename
	defer file.Close()           //nolint:errcheck // Sync reports write errors
	if err := c.api.Save(ctx, from, file); err != nil {
		return err
	}
	if err := file.Sync(); err != nil {
		return err
	}
	return os.Rename(file.Name(), path)
}

func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
