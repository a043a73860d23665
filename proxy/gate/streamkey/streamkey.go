// Package streamkey keeps the stream keys that operators and applications create, in the tables that
// all peers share. Package access decides what a key allows. See ADR 0055.
package streamkey

import (
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"srsx/lb"
)

// The tables. Their names, keys and values are stored in logs and snapshots: do not change them.
const (
	keyTable   = "key"           // ID -> record
	indexTable = "key-by-stream" // see indexOf -> ID
	lockTable  = "key-lock"      // see lockOf -> the stream that the keys are for
)

// Why there is no key for an ID or a secret.
var (
	ErrUnknown = errors.New("the stream key is unknown")
	ErrRevoked = errors.New("the stream key was revoked")
)

// Key lets the holder of its secret publish or play one stream.
type Key struct {
	ID      string
	Stream  lb.Stream // canonical; see identify.Canonical
	Publish bool      // else play
	Created time.Time
	Expires time.Time // zero: never
	Note    string

	hash     string
	serial   string // only without an expiry; see serial.go
	revision uint64
}

// record is a key as it is stored. Times are Unix seconds.
type record struct {
	Stream  string `json:"stream"`
	Publish bool   `json:"publish,omitempty"`
	Hash    string `json:"sha256"`
	Created int64  `json:"created"`
	Expires int64  `json:"expires,omitempty"`
	Serial  string `json:"serial,omitempty"`
	Note    string `json:"note,omitempty"`
}

func (k Key) encode() string {
	r := record{Stream: k.Stream.String(), Publish: k.Publish, Hash: k.hash, Created: k.Created.Unix(), Serial: k.serial, Note: k.Note}
	if !k.Expires.IsZero() {
		r.Expires = k.Expires.Unix()
	}
	text, _ := json.Marshal(r) // cannot fail
	return string(text)
}

func decode(item lb.Item) (Key, error) {
	var r record
	err := json.Unmarshal([]byte(item.Value), &r)
	if err != nil {
		return Key{}, fmt.Errorf("read key %s: %w", item.Key, err)
	}
	stream, err := lb.ParseStream(r.Stream)
	if err != nil {
		return Key{}, fmt.Errorf("read key %s: %w", item.Key, err)
	}
	k := Key{
		ID: item.Key, Stream: stream, Publish: r.Publish, Created: time.Unix(r.Created, 0).UTC(), Note: r.Note,
		hash: r.Hash, serial: r.Serial, revision: item.Revision,
	}
	if r.Expires != 0 {
		k.Expires = time.Unix(r.Expires, 0).UTC()
	}
	return k, nil
}

// IsExpired reports whether the key admits no more clients.
func (k Key) IsExpired() bool { return !k.Expires.IsZero() && time.Now().After(k.Expires) }

func directionOf(publish bool) string { //nolint:revive // the flag is the value to name
	if publish {
		return "publish"
	}
	return "play"
}

// indexOf orders keys by stream and direction. With an empty ID it is the prefix of their keys. A short
// name has no spaces.
func indexOf(stream lb.Stream, publish bool, id string) string {
	return stream.Short() + " " + directionOf(publish) + " " + id
}

// lockOf names the lock of a stream's direction. A lock makes clients need a key, and outlives the
// keys. To SRS before 7.0.109, cam, cam.1 and cam.2 are one stream, so they share a lock.
func lockOf(stream lb.Stream, publish bool) string {
	path := stream.App + "/" + stream.Name
	start := strings.LastIndexByte(path, '/') + 1
	stem, _, _ := strings.Cut(path[start:], ".")
	return directionOf(publish) + " " + stream.VHost + "/" + path[:start] + stem
}

// Keys reads this peer's copy of the keys. It takes no lock, and is safe for concurrent use. The zero
// value has no keys.
type Keys struct {
	store    lb.Store
	upstream Finder // may be nil
}

// In returns the keys of a store.
func In(store lb.Store) Keys { return Keys{store: store} }

func (k Keys) tables() (lb.Tables, bool) {
	if k.store == nil {
		return lb.Tables{}, false
	}
	tables := k.store.Tables()
	return tables, tables.Len() > 0
}

// Get returns the key with an ID, or [ErrRevoked] or [ErrUnknown]. The key may have expired.
func (k Keys) Get(id string) (Key, error) {
	tables, ok := k.tables()
	if !ok {
		return Key{}, ErrUnknown
	}
	item, found := tables.Get(keyTable, id)
	switch {
	case found && !isInRanges(tables, item):
		return decode(item)
	case tables.LastRevision(keyTable, id) > 0:
		return Key{}, ErrRevoked
	default:
		return Key{}, ErrUnknown
	}
}

// ByPrefix returns a key of a direction whose ID starts with some digits. Of a revoked key it has only the ID.
func (k Keys) ByPrefix(digits string, publish bool) (key Key, found bool) { //nolint:revive // publish is the direction
	tables, ok := k.tables()
	if !ok {
		return Key{}, false
	}

	for item := range tables.Scan(keyTable, digits) {
		live, err := decode(item)
		if err == nil && live.Publish == publish {
			return live, true
		}
	}

	for tombstone := range tables.ScanDeleted(keyTable, digits) {
		return Key{ID: tombstone.Key}, true
	}

	return Key{}, false
}

// Verify is [Keys.Get] for a secret.
func (k Keys) Verify(secret string) (Key, error) {
	if secret == "" {
		return Key{}, ErrUnknown
	}
	hash := hashOf(secret)
	key, err := k.Get(hash[:idSize])
	if err == nil && subtle.ConstantTimeCompare([]byte(hash), []byte(key.hash)) != 1 {
		return Key{}, ErrUnknown
	}
	return key, err
}

// IsRevoked reports whether a key has been revoked. A key that this peer has not heard of yet is not.
func (k Keys) IsRevoked(id string) bool {
	tables, ok := k.tables()
	if !ok {
		return false
	}

	if item, found := tables.Get(keyTable, id); found {
		return isInRanges(tables, item)
	}

	return tables.LastRevision(keyTable, id) > 0
}

// Changed returns a channel that is closed when the next key is created or revoked.
func (k Keys) Changed() <-chan struct{} {
	if k.store == nil {
		return nil
	}
	return k.store.WatchTable(keyTable)
}

// HasLocks reports whether any stream needs a key from publishers, or else from players.
func (k Keys) HasLocks(publish bool) bool {
	tables, ok := k.tables()
	if !ok {
		return false
	}
	for range tables.Scan(lockTable, directionOf(publish)) {
		return true
	}
	return false
}

// Lock returns the stream whose key a client of a canonical stream needs, if it needs one. That is the
// stream itself, one that differs only after a dot, or one of the default vhost; see vhosts.go.
func (k Keys) Lock(stream lb.Stream, publish bool) (owner lb.Stream, locked bool) {
	tables, ok := k.tables()
	if !ok {
		return owner, false
	}
	item, locked := tables.Get(lockTable, lockOf(stream, publish))
	if !locked {
		item, locked = inheritedLock(tables, stream, publish)
	}
	if locked {
		owner, _ = lb.ParseStream(item.Value) // no key fits the zero stream
	}
	return owner, locked
}

// IDsOf returns the IDs of up to limit keys of a canonical stream's direction.
func (k Keys) IDsOf(stream lb.Stream, publish bool, limit int) (ids []string) {
	tables, ok := k.tables()
	if !ok {
		return nil
	}
	for item := range tables.Scan(indexTable, indexOf(stream, publish, "")) {
		if len(ids) == limit {
			break
		}
		if !k.IsRevoked(item.Value) {
			ids = append(ids, item.Value)
		}
	}
	return ids
}

// Query selects a page of keys.
type Query struct {
	Stream       lb.Stream // canonical; zero: all streams with the prefix
	Prefix       string    // of a stream's short name; see lb.Stream.Short
	Start, Count int
}

// List returns a page of keys, ordered by stream, and the number on all pages. Its cost is
// proportional to the page.
func (k Keys) List(q Query) (page []Key, total int, err error) {
	tables, ok := k.tables()
	if !ok {
		return nil, 0, nil
	}
	prefix := strings.TrimPrefix(q.Prefix, lb.DefaultVHost+"/")
	if !q.Stream.IsZero() {
		prefix = q.Stream.Short() + " "
	}
	entries, total := tables.Page(indexTable, prefix, q.Start, q.Count)
	for _, entry := range entries {
		item, found := tables.Get(keyTable, entry.Value)
		if !found {
			continue // an import that is under way has brought only the index
		}
		if isInRanges(tables, item) {
			continue
		}

		key, err := decode(item)
		if err != nil {
			return nil, 0, err
		}
		page = append(page, key)
	}
	return page, total, nil
}
