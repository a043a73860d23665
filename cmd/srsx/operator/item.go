package operator

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"srsx/proxy/admin/client"
)

// listItem is a kind of object that the API only has a list of.
type listItem struct {
	noun   string
	path   string
	key    string   // of the list in the response
	names  []string // the fields that identify an item
	fields []column
}

// inspect prints the item that the first argument names.
func (item listItem) inspect(ctx context.Context, c call) error {
	return item.print(ctx, c, c.Args().First())
}

// print prints one item in the formats of [call.printObject].
func (item listItem) print(ctx context.Context, c call, name string) error {
	all, err := c.fetch(ctx, item.path, item.key)
	if err != nil {
		return err
	}

	i := slices.IndexFunc(all.rows, func(r row) bool {
		return slices.ContainsFunc(item.names, func(key string) bool { return r[key] == name })
	})
	if i < 0 {
		c.noteMissing(all, item.key)
		return &client.CallError{Status: http.StatusNotFound, Text: fmt.Sprintf("%s %q: not found", item.noun, name)}
	}

	body, err := json.Marshal(row{"code": 0, "data": all.rows[i]})
	if err != nil {
		return err
	}

	defer c.noteStale(all)

	return c.printFields(listing{body: append(body, '\n'), data: all.rows[i]}, item.fields)
}
