package reconfig

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/proxy/admin/client"
)

// The table has the current version under one key, and earlier ones in a ring of keys. Each value is a
// line of JSON and then the YAML text. This format is stored, so it may only gain keys.
const (
	table         = "config"
	currentKey    = "current"
	earlierPrefix = "earlier/"
	earlierKept   = 20
)

// Tables describes the table of the shared configuration.
func Tables() []lb.Table {
	return []lb.Table{{
		Name: table, RestrictsAccess: true, Describe: describeCurrent, Content: currentText,
		Fingerprint: func(row lb.Item) string { return row.Value }, // it has a time, and stays the same in the ring
	}, addedChannels()}
}

func currentText(row lb.Item) string {
	if row.Key != currentKey {
		return ""
	}

	v, _ := decodeVersion(row) // the text is there even after an error

	return v.text
}

func describeCurrent(row lb.Item) string {
	v, _ := decodeVersion(row) // the text is there even after an error
	if row.Key != currentKey || v.text == "" {
		return ""
	}

	return fmt.Sprintf("%s of its shared configuration (%s)", v.label(), strings.Join(v.Sections, ", "))
}

// version is one version of the shared configuration. The zero value stands for none.
type version struct {
	Number   int       `json:"version"`
	Applied  time.Time `json:"applied"`
	By       string    `json:"by"`
	Note     string    `json:"note,omitempty"`
	Sections []string  `json:"sections"`

	text     string // has secrets
	revision uint64 // of its item
}

func (v version) encode() string {
	head, _ := json.Marshal(v) // cannot fail
	return string(head) + "\n" + v.text
}

func decodeVersion(item lb.Item) (version, error) {
	head, text, _ := strings.Cut(item.Value, "\n")
	v := version{text: text, revision: item.Revision}
	if err := json.Unmarshal([]byte(head), &v); err != nil {
		return v, fmt.Errorf("read the stored configuration: %w", err)
	}
	return v, nil
}

func currentVersion(tables lb.Tables) (version, error) {
	item, ok := tables.Get(table, currentKey)
	if !ok {
		return version{}, nil
	}
	return decodeVersion(item)
}

// keptVersions returns the current version and the earlier ones, the newest first.
func keptVersions(tables lb.Tables) []version {
	current, err := currentVersion(tables)
	if err != nil || current.Number == 0 {
		return nil
	}
	versions := []version{current}
	for item := range tables.Scan(table, earlierPrefix) {
		// After the backup of another cluster was restored, the ring may have that one's later versions.
		if v, err := decodeVersion(item); err == nil && v.Number < current.Number {
			versions = append(versions, v)
		}
	}
	slices.SortFunc(versions, func(a, b version) int { return b.Number - a.Number })
	return versions
}

func findVersion(tables lb.Tables, number int) (version, error) {
	if number == 0 {
		return version{}, nil
	}
	for _, v := range keptVersions(tables) {
		if v.Number == number {
			return v, nil
		}
	}
	return version{}, fmt.Errorf("version %d: %w; srsx config history lists those that are kept", number, lb.ErrNotFound)
}

// writesOf returns the writes that make next follow current.
func writesOf(tables lb.Tables, current, next version) []lb.ItemWrite {
	writes := []lb.ItemWrite{{Table: table, Key: currentKey, Value: next.encode(), Revision: current.revision}}
	if current.Number == 0 {
		return writes
	}
	key := earlierPrefix + strconv.Itoa(current.Number%earlierKept)
	oldest, _ := tables.Get(table, key)
	return append(writes, lb.ItemWrite{Table: table, Key: key, Value: current.encode(), Revision: oldest.Revision})
}

func (v version) label() string { return "version " + strconv.Itoa(v.Number) }

func (v version) parse() (*config.Shared, error) { return config.ParseShared(v.label(), v.text) }

func noShared() *config.Shared {
	none, _ := version{}.parse() // an empty text is valid
	return none
}

// view returns v as the API shows it, with the text if content is not nil.
func (v version) view(content *config.Shared) client.ConfigVersion {
	view := client.ConfigVersion{Version: v.Number, Applied: v.Applied, By: v.By, Note: v.Note, Sections: append([]string{}, v.Sections...)}
	if content != nil {
		view.Text = content.Redacted()
	}
	return view
}

// History returns the versions that are kept, the newest first.
func (m *Manager) History() []client.ConfigVersion {
	views := []client.ConfigVersion{}
	for _, v := range keptVersions(m.config.Store.Tables()) {
		views = append(views, v.view(nil))
	}
	return views
}

// Version returns one version with its text. It returns lb.ErrNotFound if that is not kept.
func (m *Manager) Version(number int) (client.ConfigVersion, error) {
	v, err := findVersion(m.config.Store.Tables(), number)
	if err != nil {
		return client.ConfigVersion{}, err
	}
	content, err := v.parse()
	return v.view(content), err
}

// VersionIn returns the number of the shared configuration's version in a backup, or 0.
func VersionIn(backup lb.Tables) int {
	v, _ := currentVersion(backup)
	return v.Number
}
