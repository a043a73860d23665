package streamkey

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"sync"
	"time"

	"srsx/lb"
)

// MaxKeys bounds the keys that are neither revoked nor removed after their expiry.
const MaxKeys = 1_000_000

// Change names a written item, so that other peers can say whether they have it.
type Change struct {
	Table    string `json:"table"`
	Key      string `json:"key"`
	Revision uint64 `json:"revision"`
}

// Has reports whether this peer has saved a change, or a later one of that item.
func (k Keys) Has(c Change) bool {
	tables, ok := k.tables()
	return ok && tables.LastRevision(c.Table, c.Key) >= c.Revision && k.store.Save() == nil
}

// Issuer creates and revokes keys. It is safe for concurrent use. Its errors wrap those of
// [lb.Store.WriteItems].
type Issuer struct {
	Keys

	// Each creation rewrites its stream's lock, so that it conflicts with a concurrent Open. Turns keep
	// this peer's own writes to a lock from conflicting with each other.
	turns [256]sync.Mutex
	seed  maphash.Seed

	serials serials
}

// NewIssuer returns an issuer that writes to a store.
func NewIssuer(store lb.Store) *Issuer { return &Issuer{Keys: In(store), seed: maphash.MakeSeed()} }

// Create stores a key with the stream, direction, expiry and note of want, and locks that direction of
// the stream. It returns the secret, which is not stored.
func (i *Issuer) Create(ctx context.Context, want Key) (key Key, secret string, change Change, err error) {
	_, total := i.store.Tables().Page(keyTable, "", 0, 0)
	if total >= MaxKeys {
		return key, "", change, fmt.Errorf("%w: there are %d keys; revoke some", lb.ErrLimit, total)
	}

	secret = newSecret()
	key = want
	key.hash = hashOf(secret)
	key.ID = key.hash[:idSize]
	key.Created = time.Now().Truncate(time.Second).UTC()
	if key.Expires.IsZero() {
		key.serial = i.serials.next()
	}

	err = i.withLock(ctx, key.Stream, key.Publish, func(lock lb.Item) ([]lb.ItemWrite, error) {
		if lock.Value != "" && lock.Value != key.Stream.String() {
			owner, _ := lb.ParseStream(lock.Value)
			return nil, fmt.Errorf("%w: some origins take %s for %s, which has keys of its own; choose a name without a dot",
				lb.ErrConflict, key.Stream.Short(), owner.Short())
		}
		return []lb.ItemWrite{
			{Table: lockTable, Key: lock.Key, Value: key.Stream.String(), Revision: lock.Revision},
			{Table: keyTable, Key: key.ID, Value: key.encode()},
			{Table: indexTable, Key: indexOf(key.Stream, key.Publish, key.ID), Value: key.ID},
		}, nil
	})
	if err != nil {
		return Key{}, "", change, i.withLeftover(err, key)
	}

	return key, secret, i.lastChange(keyTable, key.ID), nil
}

// withLeftover adds to an error what a failed creation has put in force all the same, as on a full disk.
func (i *Issuer) withLeftover(err error, key Key) error {
	if _, found := i.store.Tables().Get(keyTable, key.ID); !found {
		return err
	}

	return fmt.Errorf("%w; %s now needs a key to %s, and the secret of key %s is lost: revoke it, and create another or run srsx key open",
		err, key.Stream.Short(), directionOf(key.Publish), key.ID)
}

// Revoke removes a key for ever. Its stream stays locked. It returns [ErrUnknown] for an ID that never
// existed or has no tombstone any more, and nil for a key that is revoked already.
func (i *Issuer) Revoke(ctx context.Context, id string) (Change, error) {
	err := i.write(ctx, keyTable, func() ([]lb.ItemWrite, error) {
		key, err := i.Get(id)
		if errors.Is(err, ErrRevoked) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		entry := indexOf(key.Stream, key.Publish, id)
		indexed, _ := i.store.Tables().Get(indexTable, entry)
		writes := []lb.ItemWrite{
			{Table: keyTable, Key: id, Revision: key.revision},
			{Table: indexTable, Key: entry, Revision: indexed.Revision},
		}

		if !key.Expires.IsZero() || key.serial != "" {
			remains := Key{Stream: key.Stream, Publish: key.Publish, Created: key.Created, Expires: key.Expires, serial: key.serial}
			writes = append(writes, lb.ItemWrite{Table: revokedTable, Key: id, Value: remains.encode()})
		}

		return writes, nil
	})
	if errors.Is(err, lb.ErrUndecided) && !i.IsRevoked(id) {
		err = fmt.Errorf("the key still works here; %w", err)
	}

	return i.lastChange(keyTable, id), err
}

// Open removes the lock of a canonical stream's direction, if it has one. It returns lb.ErrConflict
// while that direction has keys.
func (i *Issuer) Open(ctx context.Context, stream lb.Stream, publish bool) (Change, error) {
	err := i.withLock(ctx, stream, publish, func(lock lb.Item) ([]lb.ItemWrite, error) {
		owner, _ := lb.ParseStream(lock.Value)
		switch {
		case lock.Value == "":
			return nil, nil
		case owner != stream:
			return nil, fmt.Errorf("%w: it needs the key of %s, so open that stream", lb.ErrConflict, owner.Short())
		case len(i.IDsOf(stream, publish, 1)) > 0:
			return nil, fmt.Errorf("%w: %s still has keys to %s; revoke them first", lb.ErrConflict, stream.Short(), directionOf(publish))
		default:
			return i.withOpened(lb.ItemWrite{Table: lockTable, Key: lock.Key, Revision: lock.Revision}, stream, publish), nil
		}
	})

	if _, isInherited := inheritedLock(i.store.Tables(), stream, publish); isInherited && err == nil {
		return i.openInherited(ctx, stream, publish)
	}
	return i.lastChange(lockTable, lockOf(stream, publish)), err
}

func (i *Issuer) lastChange(table, key string) Change {
	return Change{Table: table, Key: key, Revision: i.store.Tables().LastRevision(table, key)}
}

// withLock is write for a change of a lock. The item that plan gets has no value if there is no lock.
func (i *Issuer) withLock(ctx context.Context, stream lb.Stream, publish bool, plan func(lock lb.Item) ([]lb.ItemWrite, error)) error {
	name := lockOf(stream, publish)
	turn := &i.turns[maphash.String(i.seed, name)%uint64(len(i.turns))]
	turn.Lock()
	defer turn.Unlock()
	return i.write(ctx, lockTable, func() ([]lb.ItemWrite, error) {
		lock, _ := i.store.Tables().Get(lockTable, name)
		lock.Key = name
		return plan(lock)
	})
}

// conflictTimeout bounds the retries of a write that other peers' writes have outdated.
const conflictTimeout = 10 * time.Second

// write commits what plan returns. After a conflict it waits for a change of a table, and plans again.
func (i *Issuer) write(ctx context.Context, table string, plan func() ([]lb.ItemWrite, error)) error {
	giveUp := time.After(conflictTimeout)
	for {
		changed := i.store.WatchTable(table)
		writes, err := plan()
		if err != nil {
			return err
		}
		if len(writes) == 0 { // an earlier call may have failed to save them
			return i.store.Commit()
		}

		err = i.store.WriteItems(ctx, writes...)
		if !errors.Is(err, lb.ErrConflict) {
			return err
		}
		select {
		case <-changed:
		case <-giveUp:
			return fmt.Errorf("%w: other peers keep changing this stream's keys; try again", lb.ErrUndecided)
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", lb.ErrUndecided, ctx.Err())
		}
	}
}
