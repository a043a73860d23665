package streamkey

import (
	"context"
	"slices"
	"strings"

	"srsx/lb"
)

// SurplusLocks returns how many more locks than keys there are. At least that many locks have no key.
func (k Keys) SurplusLocks() int {
	_, locks := k.store.Tables().Page(lockTable, "", 0, 0)
	_, keys := k.store.Tables().Page(keyTable, "", 0, 0)

	return max(locks-keys, 0)
}

// UnusedLocks returns the streams with a prefix of their short names that have a lock but no key in a
// direction. It reads all locks of that direction.
func (k Keys) UnusedLocks(prefix string, publish bool) (streams []lb.Stream) { //nolint:revive // publish is the direction
	for lock := range k.store.Tables().Scan(lockTable, directionOf(publish)) {
		stream, _ := lb.ParseStream(lock.Value) // Create has written it
		if strings.HasPrefix(stream.Short(), prefix) && len(k.IDsOf(stream, publish, 1)) == 0 {
			streams = append(streams, stream)
		}
	}

	return streams
}

// OpenUnused is [Issuer.Open] for streams of [Keys.UnusedLocks]. It skips those that have got a key since.
// After an error, some of the locks may be gone.
func (i *Issuer) OpenUnused(ctx context.Context, streams []lb.Stream, publish bool) (opened int, last Change, err error) {
	const batchSize = 500

	for batch := range slices.Chunk(streams, batchSize) {
		var writes []lb.ItemWrite
		err = i.write(ctx, lockTable, func() ([]lb.ItemWrite, error) {
			writes = i.Snapshot().planOpen(batch, publish)
			return writes, nil
		})
		if err != nil {
			return opened, last, err
		}

		if len(writes) > 0 {
			opened += len(writes)
			last = i.lastChange(lockTable, writes[0].Key)
		}
	}

	return opened, last, i.store.Commit() // an earlier call may have failed to save them
}

func (k Keys) planOpen(streams []lb.Stream, publish bool) (writes []lb.ItemWrite) { //nolint:revive // publish is the direction
	for _, stream := range streams {
		lock, _ := k.store.Tables().Get(lockTable, lockOf(stream, publish))
		if lock.Value == stream.String() && len(k.IDsOf(stream, publish, 1)) == 0 {
			writes = append(writes, lb.ItemWrite{Table: lockTable, Key: lock.Key, Revision: lock.Revision})
		}
	}

	return writes
}
