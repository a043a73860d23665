package show

import (
	"context"
	"errors"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
)

// Encoders of known streams are served without a majority, and their shows need an identity too. So a row that
// the log has not taken yet counts already, at the peers that have heard of it.

// writeTimeout is how long an encoder waits for the log.
const writeTimeout = time.Second

const callKnowsShows = group.Call[row, group.Nothing](group.KnowsShows)

// row is one of the table. Of two values, the greater is the newer.
type row struct {
	Key   string `json:"key,omitempty"`
	Value string `json:"value,omitempty"`
}

// get returns the value of a row, or "".
func (r *Register) get(key string) string {
	heard, _ := r.pending.Load(key) // first, because a row leaves it after the table has it
	pending, isPending := heard.(string)
	stored, _ := r.store.Tables().Get(table, key)

	if isPending && stored.Value >= pending {
		r.pending.CompareAndDelete(key, pending)
	}

	return max(stored.Value, pending)
}

// hear makes a row count at this peer.
func (r *Register) hear(news row) {
	if news.Value > r.get(news.Key) {
		r.hasHeard.Store(true)
		r.pending.Store(news.Key, news.Value)
	}
}

func (r *Register) answerRow(_ context.Context, news row) (group.Nothing, error) {
	r.hear(news)

	return group.Nothing{}, nil
}

// set writes a row. If that fails, it tells the other peers. While the cluster cannot decide, it goes on trying
// until ctx ends.
func (r *Register) set(ctx context.Context, next row) {
	attempt := func() (retry bool, err error) {
		err = r.replace(ctx, next)
		return errors.Is(err, lb.ErrUndecided), err
	}

	retry, err := attempt()
	if err == nil {
		return
	}

	r.hear(next)
	_ = r.saveUnlogged(ctx) // it has logged that
	r.tellOthers(ctx, next)

	if retry {
		go jobs.Retry(ctx, jobs.Backoff{Min: writeTimeout}, attempt) //nolint:errcheck // the row counts without it
	}
}

// setLater makes a row count at this peer at once, and writes it in the background.
func (r *Register) setLater(ctx context.Context, next row) {
	r.hear(next)

	go r.replace(context.WithoutCancel(ctx), next) //nolint:errcheck // without the row, other peers take the safe side
}

// renew writes the rows of a stream again before they expire, because a show may be on air for weeks. It does not block.
func (r *Register) renew(ctx context.Context, key string) {
	for item := range r.store.Tables().Scan(table, key) {
		if time.Since(item.Written()) > memory/2 {
			go r.write(ctx, row{Key: item.Key, Value: item.Value}, item.Revision) //nolint:errcheck // the next call tries again
		}
	}
}

// replace writes a row, unless the table has a newer one.
func (r *Register) replace(ctx context.Context, next row) (err error) {
	const maxTries = 3

	for range maxTries {
		last, _ := r.store.Tables().Get(table, next.Key)
		if last.Value == next.Value || (last.Value > next.Value && next.Value != unnamed) {
			return nil
		}

		err = r.write(ctx, next, last.Revision)
		if !errors.Is(err, lb.ErrConflict) {
			return err
		}
	}

	return lb.ErrUndecided // this peer's tables are behind
}

func (r *Register) write(ctx context.Context, next row, revision uint64) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()

	err := r.store.WriteItems(ctx, lb.ItemWrite{Table: table, Key: next.Key, Value: next.Value, Revision: revision})
	if err == nil {
		r.pending.CompareAndDelete(next.Key, next.Value)
	}

	return err
}

// tellOthers sends a row.
func (r *Register) tellOthers(ctx context.Context, news row) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), askTimeout)
	defer cancel()

	callKnowsShows.Collect(ctx, r.peers.Others(), news)
}
