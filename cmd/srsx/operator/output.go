package operator

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"srsx/cmd/srsx/command"
)

func (c call) wantsJSON() bool { return command.WantsJSON(c.Context) }

// note prints a remark to standard error, so that scripts get only the table.
func (c call) note(format string, args ...any) {
	_, _ = fmt.Fprintln(c.process.Stderr, command.Printable(fmt.Sprintf(format, args...)))
}

func (c call) warnOf(warnings []string) {
	for _, warning := range warnings {
		c.note("srsx: warning: %s", warning)
	}
}

// tell is note for a terminal alone. A script, such as a job of cron, takes silence for success.
func (c call) tell(format string, args ...any) {
	if command.IsTerminal(c.process.Stdout) && !c.wantsJSON() {
		c.note(format, args...)
	}
}

func (c call) printLine(line string) error {
	_, err := fmt.Fprintln(c.process.Stdout, command.Printable(line))
	return err
}

func (c call) printLines(lines []string) error {
	for _, line := range lines {
		err := c.printLine(line)
		if err != nil {
			return err
		}
	}

	return nil
}

func (c call) printJSON(encoded []byte) error {
	_, err := io.WriteString(c.process.Stdout, command.PrintableJSON(encoded))
	return err
}

// ask makes a request, and decodes the data of the response into a value. It also returns the whole response.
// Untyped numbers become json.Number.
func (c call) ask(ctx context.Context, method, path string, body, into any) (answer []byte, err error) {
	answer, err = c.api.Call(ctx, method, path, body)
	if err != nil {
		return nil, err
	}

	decoder := json.NewDecoder(bytes.NewReader(answer))
	decoder.UseNumber()
	err = decoder.Decode(&struct{ Data any }{into})
	if err != nil {
		return nil, fmt.Errorf("answer of the peer: %w", err)
	}

	return answer, nil
}

// listing is a response that has a list.
type listing struct {
	body []byte
	data row
	rows []row
}

// fetch gets a response whose list is under key.
func (c call) fetch(ctx context.Context, path, key string) (l listing, err error) {
	l.body, err = c.ask(ctx, "GET", path, nil, &l.data)
	if err != nil {
		return l, err
	}

	l.rows = rowsOf(l.data[key])
	return l, nil
}

// total returns the number of rows on all pages.
func (l listing) total() int {
	total, _ := strconv.Atoi(l.data.text("total"))
	return max(total, len(l.rows))
}

// list returns an action that calls printList.
func list(path, key string, table layout) action {
	return func(ctx context.Context, c call) error { return c.printList(ctx, path, key, table) }
}

// printList prints the list under key in the response.
func (c call) printList(ctx context.Context, path, key string, table layout) error {
	l, err := c.fetch(ctx, path, key)
	if err != nil {
		return err
	}
	return c.printListing(l, key, table)
}

// printListing also says what the list lacks.
func (c call) printListing(l listing, noun string, table layout) (err error) {
	if c.wantsJSON() {
		err = c.printJSON(l.body)
	} else {
		c.printTable(table, l.rows)
	}

	if l.total() == 0 {
		c.tell("found no %s", noun)
	}

	c.noteMissing(l, noun)

	return err
}

// noteMissing says why a list may lack rows.
func (c call) noteMissing(l listing, noun string) {
	if len(l.rows) < l.total() {
		c.note("the list is cut: %d of %d %s; see %s -h", len(l.rows), l.total(), noun, c.Command.HelpName)
	}
	silent, _ := l.data["silent"].([]any)
	for _, peer := range silent {
		c.note("the list is incomplete: %v did not answer", peer)
	}
	c.noteStale(l)
}

func (l listing) isStale() bool {
	freshness, _ := l.data["freshness"].(map[string]any)
	return freshness["stale"] == true
}

func (c call) noteStale(l listing) {
	if l.isStale() && !c.wantsJSON() {
		c.note("this may be out of date: the peer cannot reach a leader")
	}
}

// printObject prints the data of the response, one field per line. The wide form is indented JSON.
func (c call) printObject(ctx context.Context, path string, short []column) error {
	l, err := c.fetch(ctx, path, "")
	if err != nil {
		return err
	}

	return c.printFields(l, short)
}

// printFields is printObject for a response that is at hand.
func (c call) printFields(l listing, short []column) error {
	switch {
	case c.wantsJSON():
		return c.printJSON(l.body)
	case command.WantsShort(c.Context):
		for _, col := range short {
			if value := col.value(l.data); value != "" {
				c.printLabelled(fmt.Sprintf("%-13s", col.header), value)
			}
		}
		c.noteStale(l)
		return nil
	}
	var response struct{ Data json.RawMessage }
	var indented bytes.Buffer
	err := json.Unmarshal(l.body, &response)
	if err != nil {
		return err
	}
	err = json.Indent(&indented, response.Data, "", "  ")
	if err != nil {
		return err
	}
	return c.printJSON(append(indented.Bytes(), '\n'))
}

// withQuery appends those of the named flags that are set.
func (c call) withQuery(path string, flags ...string) string {
	query := url.Values{}
	for _, name := range flags {
		if value := c.Value(name); c.IsSet(name) && value != false {
			query.Set(name, fmt.Sprint(value))
		}
	}
	return strings.TrimSuffix(path+"?"+query.Encode(), "?")
}

// send makes a request. It prints nothing, except the response with -format json.
func (c call) send(ctx context.Context, method, path string, body any) error {
	answer, err := c.api.Call(ctx, method, path, body)
	if err != nil {
		return err
	}

	warnings := c.noteWarnings(answer)
	if c.wantsJSON() {
		err = c.printJSON(answer)
	}
	if err != nil {
		return err
	}

	return c.checkConfirmed(warnings)
}

// noteWarnings prints the warnings of a response, and returns them.
func (c call) noteWarnings(answer []byte) []string {
	var response struct{ Warnings []string }
	_ = json.Unmarshal(answer, &response) // the request has succeeded either way
	c.warnOf(response.Warnings)

	return response.Warnings
}

// download writes the response to a file, atomically.
func (c call) download(ctx context.Context, from, path string) error {
	file, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".tmp-*")
	if err != nil {
		return fmt.Errorf("write %s: %w", path, errors.Unwrap(err)) // without the temporary name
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
