package show

import (
	"crypto/sha256"
	"encoding/hex"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"srsx/lb"
)

const (
	// table has the [Record] of each stream's latest show. Further rows have the ends of playlists (origins.go), and
	// the encoder's login (login.go).
	table = "shows"

	// memory is how long a row is kept. The links of earlier shows have expired by then.
	memory = 24 * time.Hour
	// maxRows bounds the shared tables, beyond which the shows of further streams get no identity.
	maxRows = 500_000
)

// Tables returns the table of shows.
func Tables() []lb.Table {
	expiry := func(row lb.Item) (time.Time, []lb.Item) { return row.Written().Add(memory), nil }

	return []lb.Table{{Name: table, Expiry: expiry}}
}

// Guard tells the streams whose viewers need permission.
type Guard interface {
	IsGuarded(stream lb.Stream) bool
}

// Register knows the latest show of each guarded stream. A nil Register knows none. It is safe for concurrent use,
// and needs [Register.LogJob].
type Register struct {
	store        lb.Store
	guard        Guard
	log          *slog.Logger
	origins      atomic.Pointer[Origins]
	pending      sync.Map     // values by key; see rows.go
	longestBreak atomic.Int64 // a time.Duration
	hasHeard     atomic.Bool  // pending has been used
}

// NewRegister returns a register.
func NewRegister(store lb.Store, guard Guard, log *slog.Logger) *Register {
	return &Register{store: store, guard: guard, log: log}
}

// RecordOf returns the record of a stream. IsOver is set for each show that is known, because only the caller has
// the placement. It must clear that for a published stream, unless the show is [Closed].
func (r *Register) RecordOf(stream lb.Stream) Record {
	if !r.HasShows() {
		return Record{}
	}

	return r.read(keyOf(stream))
}

func (r *Register) read(key string) Record {
	return parseRecord(key, r.get(key), r.get(key+stateSuffix))
}

// logged is read without the rows that the log has not taken.
func (r *Register) logged(key string) Record {
	return parseRecord(key, r.stored(key).Value, r.stored(key+stateSuffix).Value)
}

// Latest returns the show in the record of a stream.
func (r *Register) Latest(stream lb.Stream) Show {
	if !r.HasShows() {
		return Show{}
	}

	return r.showAt(keyOf(stream))
}

func (r *Register) showAt(key string) Show { return parseRecord(key, r.get(key), "").Show }

// HasShows reports whether any show is known. It is cheap.
func (r *Register) HasShows() bool {
	if r == nil {
		return false
	}

	tables := r.store.Tables()
	if tables.Len() == 0 {
		return r.hasHeard.Load()
	}

	_, found := tables.Seek(table, "")

	return found || r.hasHeard.Load()
}

// IsGuarded reports whether the viewers of a stream need permission.
func (r *Register) IsGuarded(stream lb.Stream) bool { return r != nil && r.guard.IsGuarded(stream) }

// Hear makes a show count at this peer before the log brings it.
func (r *Register) Hear(id ID) {
	if r != nil && !id.Began().IsZero() {
		r.hear(startRow(id.key(), id.Began().UnixMilli()))
	}
}

// Find returns the latest show of the stream that had the show with an ID, which may be empty.
func (r *Register) Find(id ID) Show {
	if r == nil || id == "" {
		return Show{}
	}

	found := r.showAt(id.key())
	found.IsOver = false

	return found
}

// HasSuccessor reports whether a later show of the same stream has begun.
func (r *Register) HasSuccessor(id ID) bool { return id.Precedes(r.Find(id).ID) }

// HasUnloggedEncoder reports whether this peer knows of a show by another encoder than the last one in the log.
func (r *Register) HasUnloggedEncoder(stream lb.Stream) bool {
	known := r.RecordOf(stream)
	if known.ID == "" {
		return false
	}

	logged := r.logged(known.key)

	return known.ID != logged.ID && (known.Encoder == "" || known.Encoder != logged.Encoder)
}

func (r *Register) isFull() bool { return r.store.Tables().Len() >= maxRows }

func keyOf(stream lb.Stream) string { return digest(stream.String()) }

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))

	return hex.EncodeToString(sum[:10])
}
