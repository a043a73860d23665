package show

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"log/slog"
	"strconv"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
)

const (
	table = "shows" // a row has the start of a stream's latest show, in Unix milliseconds

	// memory is how long a show is known after its start. The links of earlier shows have expired by then.
	memory = 24 * time.Hour
	// maxRows bounds the shared tables, beyond which the shows of further streams get no identity.
	maxRows = 500_000

	writeTimeout    = time.Second // for which an encoder waits
	releaseTimeout  = 300 * time.Millisecond
	releaseInterval = 2 * time.Second
)

const callKnowsShows = group.Call[group.Nothing, group.Nothing](group.KnowsShows)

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
	store lb.Store
	peers *group.Group
	guard Guard
	log   *slog.Logger

	mu            sync.Mutex // guards the rest
	asked         time.Time
	hasOlderPeers bool
}

// NewRegister returns a register, and tells the other peers that this one checks shows.
func NewRegister(store lb.Store, peers *group.Group, guard Guard, log *slog.Logger) *Register {
	callKnowsShows.Serve(peers, func(group.Nothing) group.Nothing { return group.Nothing{} })

	return &Register{store: store, peers: peers, guard: guard, log: log}
}

// Latest returns the latest show of a stream. It leaves IsOver to the caller, which has the placement.
func (r *Register) Latest(stream lb.Stream) Show {
	if r == nil {
		return Show{}
	}

	return r.read(keyOf(stream))
}

// Find returns the latest show of the stream that had the show with an ID, which may be empty.
func (r *Register) Find(id ID) Show {
	if r == nil || id == "" {
		return Show{}
	}

	return r.read(id.key())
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

func (r *Register) read(key string) Show {
	row, found := r.store.Tables().Get(table, key)
	if !found {
		return Show{}
	}

	const width = 1 << 48 // keeps the number of digits the same
	began, _ := strconv.ParseInt(row.Value, 10, 64)

	return Show{ID: ID(key + "." + strconv.FormatUint(width+row.Revision, 16)), Began: time.UnixMilli(began)}
}

func keyOf(stream lb.Stream) string {
	sum := sha256.Sum256([]byte(stream.String()))

	return hex.EncodeToString(sum[:10])
}

// Begin starts a new show. Call it before the origin gets any media. If the cluster cannot decide within a second,
// Begin returns, and repeats the write until ctx ends.
func (r *Register) Begin(ctx context.Context, stream lb.Stream) {
	if r == nil {
		return
	}

	tables := r.store.Tables()
	write := lb.ItemWrite{Table: table, Key: keyOf(stream)}
	last, isKnown := tables.Get(table, write.Key)
	write.Revision = last.Revision

	if !isKnown && !r.guard.IsGuarded(stream) {
		return
	}

	if !isKnown && tables.Len() >= maxRows {
		r.log.WarnContext(ctx, "too many guarded streams: HLS cannot tell the shows of this one apart", "stream", stream)
		return
	}

	// The links of an older release name no show, and must work at all peers. An empty value removes the row.
	if !r.seesOlderPeers(ctx) {
		write.Value = strconv.FormatInt(time.Now().UnixMilli(), 10)
	} else if !isKnown {
		return
	}

	attempt := func() (retry bool, err error) { return r.write(ctx, write) }

	retry, _ := attempt()
	if retry {
		go jobs.Retry(ctx, jobs.Backoff{Min: writeTimeout}, attempt) //nolint:errcheck // it fails only when the encoder leaves
	}
}

// write needs no retry after a conflict: another encoder has begun the show, or an earlier attempt.
func (r *Register) write(ctx context.Context, write lb.ItemWrite) (retry bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()

	err = r.store.WriteItems(ctx, write)

	return errors.Is(err, lb.ErrUndecided), err
}

func (r *Register) seesOlderPeers(ctx context.Context) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	if time.Since(r.asked) > releaseInterval {
		asking, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
		defer cancel()

		_, gaps := callKnowsShows.Collect(asking, r.peers.Others(), group.Nothing{})
		r.hasOlderPeers = len(gaps.TooOld) > 0
		r.asked = time.Now()
	}

	return r.hasOlderPeers
}
