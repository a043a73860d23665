package show

import (
	"context"
	"errors"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
)

// Encoders are served without the log, and their shows need an identity too. So a row that the log has not taken yet
// counts already, at the peers that have heard of it. Such a row is pending.

// writeTimeout is how long an encoder waits for the log.
const writeTimeout = time.Second

// row is one of the table. Of two values, the greater is the newer.
type row struct{ key, value string }

// get returns the value of a row, or "".
func (r *Register) get(key string) string {
	heard, _ := r.pending.Load(key) // first, because a row leaves it after the table has it
	pending, _ := heard.(string)

	return max(r.stored(key).Value, pending)
}

func (r *Register) stored(key string) lb.Item {
	item, _ := r.store.Tables().Get(table, key)

	return item
}

// hear makes a row count at this peer.
func (r *Register) hear(news row) {
	if news.value > r.get(news.key) {
		r.hasHeard.Store(true)
		r.pending.Store(news.key, news.value)
	}
}

// set makes a row count at this peer, and tries to write it.
func (r *Register) set(ctx context.Context, next row) {
	r.hear(next)

	_ = r.replace(ctx, next) // LogJob tries again
}

// setLater is set without a wait.
func (r *Register) setLater(ctx context.Context, next row) {
	r.hear(next)

	go r.set(context.WithoutCancel(ctx), next)
}

// offerBreak is setLater for a break, which each peer notes at about the same time. The first one counts.
func (r *Register) offerBreak(ctx context.Context, of Record) {
	next := of.enter(InBreak, time.Now())
	revision := r.stored(next.key).Revision
	r.hear(next)

	go func() {
		_ = r.write(context.WithoutCancel(ctx), next, revision) // LogJob tries again

		if r.logged(of.key).Phase == InBreak {
			r.pending.CompareAndDelete(next.key, next.value)
		}
	}()
}

// replace writes a row, unless the table has a newer one. The row is then no longer pending.
func (r *Register) replace(ctx context.Context, next row) error {
	const maxTries = 3

	for range maxTries {
		last := r.stored(next.key)
		if last.Value >= next.value {
			r.pending.CompareAndDelete(next.key, next.value)
			return nil
		}

		err := r.write(ctx, next, last.Revision)
		if !errors.Is(err, lb.ErrConflict) {
			return err
		}
	}

	return lb.ErrUndecided // this peer's tables are behind
}

func (r *Register) write(ctx context.Context, next row, revision uint64) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()

	err := r.store.WriteItems(ctx, lb.ItemWrite{Table: table, Key: next.key, Value: next.value, Revision: revision})
	if err == nil {
		r.pending.CompareAndDelete(next.key, next.value)
	}

	return err
}

// LogJob brings the pending rows into the log, also after their encoders have left.
func (r *Register) LogJob() jobs.Job {
	write := func(ctx context.Context) {
		for key, value := range r.pending.Range {
			var next row
			next.key, _ = key.(string)
			next.value, _ = value.(string)

			err := r.replace(ctx, next)
			if err != nil { // the next run tries again
				return
			}
		}
	}

	return jobs.Job{Name: "shows.log", Every: writeTimeout, Do: jobs.Func(write)}
}
