package streamkey

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"
	"time"

	"srsx/lb"
)

// Any old backup may bring back a key without an expiry, so its revocation must last for ever. Such keys
// therefore have serial numbers, and ranges of those replace their tombstones. The ranges
// take space only where a valid key parts them.

// rangeTable has the revoked numbers of each series. A row's key is the series and a hash of the value, so
// that two logs never overwrite each other's rows. Its name and format are stored.
const rangeTable = "key-revoked-ranges"

// A serial is a random series and a number, both in hexadecimal digits.
const (
	seriesSize = 16
	numberSize = 4 // keeps a row below fsm.MaxItemValue
	rangeSize  = 2 * numberSize
)

// serials numbers the keys of one process. The zero value is ready.
type serials struct {
	mu     sync.Mutex // guards the rest
	series [seriesSize / 2]byte
	number uint16
}

func (s *serials) next() string {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.number == 0 {
		_, _ = rand.Read(s.series[:]) // never fails
	}

	serial := fmt.Sprintf("%x%04x", s.series, s.number)
	s.number++

	return serial
}

// serialOf reads the serial of a stored record, if it has one. That is much faster than decoding.
func serialOf(row lb.Item) (series, number string, found bool) {
	_, rest, _ := strings.Cut(row.Value, `"serial":"`)
	if len(rest) < seriesSize+numberSize {
		return "", "", false
	}

	return rest[:seriesSize], rest[seriesSize:][:numberSize], true
}

// ranges holds the first and the last number of each range, in ascending order.
type ranges string

func (r ranges) count() int         { return len(r) / rangeSize }
func (r ranges) first(i int) string { return string(r[i*rangeSize:][:numberSize]) }
func (r ranges) last(i int) string  { return string(r[i*rangeSize+numberSize:][:numberSize]) }

func (r ranges) contains(number string) bool {
	i := sort.Search(r.count(), func(i int) bool { return r.last(i) >= number })
	return i < r.count() && r.first(i) <= number
}

// union joins the ranges that overlap or touch.
func union(parts []ranges) ranges {
	type span struct{ first, last uint64 }

	var spans []span
	for _, r := range parts {
		for i := range r.count() {
			first, _ := strconv.ParseUint(r.first(i), 16, 16) // this file has written them
			last, _ := strconv.ParseUint(r.last(i), 16, 16)
			spans = append(spans, span{first, last})
		}
	}
	slices.SortFunc(spans, func(a, b span) int { return cmp.Compare(a.first, b.first) })

	var text []byte
	for len(spans) > 0 {
		joined := spans[0]
		spans = spans[1:]
		for len(spans) > 0 && spans[0].first <= joined.last+1 {
			joined.last = max(joined.last, spans[0].last)
			spans = spans[1:]
		}

		text = fmt.Appendf(text, "%04x%04x", joined.first, joined.last)
	}

	return ranges(text)
}

// isInRanges reports whether a stored record is that of a key whose tombstone a range has replaced.
func isInRanges(tables lb.Tables, row lb.Item) bool {
	series, number, found := serialOf(row)
	if !found {
		return false
	}

	for revoked := range tables.Scan(rangeTable, series) {
		if ranges(revoked.Value).contains(number) {
			return true
		}
	}

	return false
}

// compactRevoked implements [lb.Table.Compact]. It also removes the keys that an old copy has brought back.
func compactRevoked(tables lb.Tables, now time.Time) (summaries []lb.Item, needless [][]lb.Item) {
	due := make(map[string][]lb.Item) // by series, with ranges as values
	for row := range tables.Scan(revokedTable, "") {
		series, number, found := serialOf(row)
		if found && now.Sub(row.Written()) > keepEnded {
			due[series] = append(due[series], lb.Item{Value: number + number, Revision: row.Revision})
			needless = append(needless, rowsOf(row))
		}
	}

	for series, added := range due {
		earlier := slices.Collect(tables.Scan(rangeTable, series))
		summary := summarize(series, append(added, earlier...))
		summaries = append(summaries, summary)

		for _, row := range earlier {
			if row.Key != summary.Key {
				needless = append(needless, []lb.Item{row})
			}
		}
	}

	for row := range tables.Scan(keyTable, "") {
		if isInRanges(tables, row) {
			needless = append(needless, rowsOf(row))
		}
	}

	return summaries, needless
}

// summarize returns one row with the ranges of several. It has their latest revision, because it changes no access.
func summarize(series string, rows []lb.Item) lb.Item {
	summary := lb.Item{Table: rangeTable}

	parts := make([]ranges, len(rows))
	for i, row := range rows {
		parts[i] = ranges(row.Value)
		summary.Revision = max(summary.Revision, row.Revision)
	}

	summary.Value = string(union(parts))
	summary.Key = series + hashOf(summary.Value)[:idSize]

	return summary
}

// WithoutRevoked returns a backup without the keys that the ranges of current have.
func WithoutRevoked(current, backup lb.Tables) lb.Tables {
	rest := backup.Copy()
	for key := range backup.Scan(keyTable, "") {
		if !isInRanges(current, key) {
			continue
		}

		for _, row := range rowsOf(key) {
			row.Revision = backup.LastRevision(row.Table, row.Key)
			rest.Remove(row)
		}
	}

	return rest
}
