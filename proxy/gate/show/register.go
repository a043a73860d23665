package show

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/lb/group"
)

const (
	// table has a row for each stream, with the start of its latest show in Unix milliseconds. Further rows have the
	// ends of playlists (origins.go), the state of the show (breaks.go), its login (owner.go) and its feed (feed.go).
	table = "shows"
	// unnamed is the value for a show without an identity: one that began unguarded. Stored rows have it for other shows too.
	unnamed = "0"

	// width is added to the time in an ID, and keeps the number of its digits the same.
	width = 1 << 48

	// memory is how long a row is kept. The links of earlier shows have expired by then.
	memory = 24 * time.Hour
	// maxRows bounds the shared tables, beyond which the shows of further streams get no identity.
	maxRows = 500_000

	askTimeout = 300 * time.Millisecond // for the other peers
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

// Register knows the latest show of each guarded stream. A nil Register knows none. It is safe for concurrent use.
type Register struct {
	store        lb.Store
	peers        *group.Group
	guard        Guard
	log          *slog.Logger
	started      time.Time
	origins      atomic.Pointer[Origins]
	pending      sync.Map     // values by key; see rows.go
	longestBreak atomic.Int64 // a time.Duration
	hasHeard     atomic.Bool  // pending has been used

	save   func(text string) error // see unlogged.go; may be nil
	saving sync.Mutex
}

// NewRegister returns a register, and lets it hear rows from the other peers.
func NewRegister(store lb.Store, peers *group.Group, guard Guard, log *slog.Logger) *Register {
	r := &Register{store: store, peers: peers, guard: guard, log: log, started: time.Now()}
	callKnowsShows.Handle(peers, r.answerRow)

	return r
}

// Latest returns the latest show of a stream. IsOver is set for each show that is known, because only the caller has
// the placement. It must clear that for a published stream, unless [Register.IsClosed].
func (r *Register) Latest(stream lb.Stream) Show {
	if !r.HasShows() {
		return Show{}
	}

	key := keyOf(stream)
	value := r.get(key)

	latest := showOf(key, value)
	latest.IsOver = value != ""

	return latest
}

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
		r.hear(id.row())
	}
}

// Find returns the latest show of the stream that had the show with an ID, which may be empty.
func (r *Register) Find(id ID) Show {
	if r == nil || id == "" {
		return Show{}
	}

	return showOf(id.key(), r.get(id.key()))
}

// Changed returns a channel that is closed when the next show of any stream begins.
func (r *Register) Changed() <-chan struct{} {
	if r == nil {
		return nil
	}

	return r.store.WatchTable(table)
}

// HasSuccessor reports whether a later show of the same stream has begun.
func (r *Register) HasSuccessor(id ID) bool { return id.Precedes(r.Find(id).ID) }

func showOf(key, value string) Show {
	if value == "" || value == unnamed {
		return Show{}
	}

	began, _ := strconv.ParseInt(value, 10, 64)

	return Show{ID: ID(key + "." + strconv.FormatInt(width+began, 16)), Began: time.UnixMilli(began)}
}

func keyOf(stream lb.Stream) string { return digest(stream.String()) }

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))

	return hex.EncodeToString(sum[:10])
}

// Begin starts a new show, unless the encoder returns from a break. encoder is a digest of its credentials. Call it
// before the origin gets any media. If the log does not take it within a second, Begin tells the peers that it reaches.
// It returns the ID of the new show, if there is one.
//
// The first free show after a private one gets an identity too, so that its playlists leave out the private end.
func (r *Register) Begin(ctx context.Context, stream lb.Stream, encoder string) ID {
	if r == nil {
		return ""
	}

	next := row{Key: keyOf(stream)}
	last := r.get(next.Key)
	was := r.stateOf(next.Key)
	isGuarded := r.guard.IsGuarded(stream)
	if !isGuarded && (last == "" || was.phase == free) {
		return ""
	}

	if isGuarded && was.awaits(encoder, time.Duration(r.longestBreak.Load())) {
		r.set(ctx, was.next(onAir, encoder, time.Now()))
		return ""
	}

	if last == "" && r.store.Tables().Len() >= maxRows {
		r.log.WarnContext(ctx, "too many guarded streams: HLS cannot tell the shows of this one apart", "stream", stream)
		return ""
	}

	lastBegan, _ := strconv.ParseInt(last, 10, 64) // another peer's clock may be ahead
	next.Value = strconv.FormatInt(max(time.Now().UnixMilli(), lastBegan+1), 10)

	r.set(ctx, next)

	begun := r.stateOf(next.Key)
	begun.isOwned = false // shows without an identity share their state
	if isGuarded {
		r.setLater(ctx, begun.next(onAir, encoder, time.Now()))
	} else {
		r.setLater(ctx, begun.next(free, encoder, time.Now()))
	}

	if stored, _ := r.store.Tables().Get(table, next.Key); stored.Value < next.Value {
		_ = r.saveUnlogged(ctx) // now with its encoder; an error is logged
	}

	return showOf(next.Key, next.Value).ID
}

// End notes that a stream has lost its publisher at some time. So a show without an identity is over too, and a long one is
// remembered for as long as a short one. Each peer calls it. It does not block.
func (r *Register) End(ctx context.Context, stream lb.Stream, at time.Time) {
	if !r.IsGuarded(stream) {
		return
	}

	key := keyOf(stream)
	r.noteBreak(ctx, key, at)

	tables := r.store.Tables()
	last, isKnown := tables.Get(table, key)
	if (isKnown && time.Since(last.Written()) < time.Hour) || tables.Len() >= maxRows {
		return
	}

	ended := row{Key: key, Value: cmp.Or(r.get(key), unnamed)}
	r.hear(ended)

	go r.write(ctx, ended, last.Revision) //nolint:errcheck // another peer has written it, or the next show has begun
}
