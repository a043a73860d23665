package streamkey

import (
	"strings"
	"time"

	"srsx/lb"
)

// revokedTable has the record of each revoked key that has an expiry or a serial, by ID. A tombstone has no
// value, so this row tells when it may go. Its name and format are stored.
const revokedTable = "key-revoked"

const (
	// keepEnded is how long an expired key can still be listed, and revoked to end its sessions, and how long a
	// revoked one has its tombstone. It also covers clocks that differ.
	keepEnded = 7 * 24 * time.Hour
	// keepOpened is how long the tombstone of a lock stays. An older copy then locks the stream again.
	keepOpened = 30 * 24 * time.Hour
)

// Tables describes the tables of the keys.
func Tables() []lb.Table {
	id := func(row lb.Item) string { return row.Key }

	return []lb.Table{
		{Name: keyTable, RestrictsAccess: true, Fingerprint: id, Expiry: keyExpiry},
		{Name: indexTable, RestrictsAccess: true, Fingerprint: id},
		{Name: edgeTable, RestrictsAccess: true, Fingerprint: id},
		{Name: revokedTable, RestrictsAccess: true, Expiry: keyExpiry},
		{Name: rangeTable, RestrictsAccess: true, Compact: compactRevoked},
		{Name: vhostTable, RestrictsAccess: true, Exempts: true},
		{Name: openedTable},
		{Name: lockTable, RestrictsAccess: true, Expiry: lockExpiry, Describe: describeLock},
	}
}

// keyExpiry removes all rows of a key together.
func keyExpiry(row lb.Item) (at time.Time, dependents []lb.Item) {
	if !strings.Contains(row.Value, `"expires":`) { // much faster than decoding
		return at, nil
	}

	key, err := decode(row)
	if err != nil || key.Expires.IsZero() {
		return at, nil
	}

	return key.Expires.Add(keepEnded), key.rows()
}

// rows returns the table and key of each row that a key may have.
func (k Key) rows() []lb.Item {
	return []lb.Item{
		{Table: keyTable, Key: k.ID},
		{Table: indexTable, Key: indexOf(k.Stream, k.Publish, k.ID)},
		{Table: revokedTable, Key: k.ID},
	}
}

// rowsOf is [Key.rows] for a stored record.
func rowsOf(row lb.Item) []lb.Item {
	key, err := decode(row)
	if err != nil {
		return []lb.Item{row}
	}

	return key.rows()
}

func lockExpiry(row lb.Item) (at time.Time, dependents []lb.Item) {
	if row.Value != "" {
		return at, nil
	}

	return row.Written().Add(keepOpened), nil
}

func describeLock(row lb.Item) string {
	direction, _, _ := strings.Cut(row.Key, " ")
	stream, _ := lb.ParseStream(row.Value) // Create has written it

	return "the lock to " + direction + " " + stream.Short()
}

// CountAdded returns how many valid keys a backup has of which current knows nothing, not even a revocation.
func CountAdded(current, backup lb.Tables) (count int) {
	for row := range backup.Scan(keyTable, "") {
		if current.LastRevision(keyTable, row.Key) > 0 {
			continue
		}

		if key, err := decode(row); err == nil && !key.IsExpired() {
			count++
		}
	}

	return count
}
