package streamkey

import "srsx/lb"

// frozenStore answers with the tables of one moment.
type frozenStore struct {
	lb.Store

	tables lb.Tables
}

func (s frozenStore) Tables() lb.Tables { return s.tables }

// Snapshot returns the keys as they are now, in constant time.
func (k Keys) Snapshot() Keys {
	if k.store == nil {
		return k
	}
	return Keys{store: frozenStore{k.store, k.store.Tables()}}
}

// LocksNotIn returns the streams of the locks that other lacks. It reads all locks.
func (k Keys) LocksNotIn(other Keys) (streams []lb.Stream) {
	others := other.store.Tables()
	for lock := range k.store.Tables().Scan(lockTable, "") {
		if _, found := others.Get(lockTable, lock.Key); !found {
			stream, _ := lb.ParseStream(lock.Value) // Create has written it
			streams = append(streams, stream)
		}
	}
	return streams
}
