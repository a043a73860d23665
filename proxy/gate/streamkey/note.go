package streamkey

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// ListByNote is [Keys.List] for the keys with exactly this note. Its cost is proportional to the number of all keys.
func (k Keys) ListByNote(q Query, note string) (page []Key, total int, err error) {
	tables, ok := k.tables()
	if !ok {
		return nil, 0, nil
	}

	encoded, _ := json.Marshal(note) // cannot fail
	field := `"note":` + string(encoded)

	found := make(map[string]Key) // by their entries in the index
	for item := range tables.Scan(keyTable, "") {
		if !strings.Contains(item.Value, field) { // much faster than decoding
			continue
		}

		key, err := decode(item)
		if err != nil {
			return nil, 0, err
		}
		if key.Note == note && q.selects(key) && !isInRanges(tables, item) {
			found[indexOf(key.Stream, key.Publish, key.ID)] = key
		}
	}

	for i, entry := range slices.Sorted(maps.Keys(found)) {
		if i >= q.Start && len(page) < q.Count {
			page = append(page, found[entry])
		}
	}

	return page, len(found), nil
}

func (q Query) selects(key Key) bool {
	if !q.Stream.IsZero() {
		return key.Stream == q.Stream
	}

	return strings.HasPrefix(key.Stream.Short(), q.Prefix)
}
