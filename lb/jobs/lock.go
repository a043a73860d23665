package jobs

import "sync/atomic"

// LongLock is a mutex that may be held during a request to the leader. A wait for a sync.Mutex would stop the
// fake clock of the simulation. It has a channel only while it is held, which keeps sessions small.
type LongLock struct {
	released atomic.Pointer[chan struct{}]
}

// Lock waits until the lock is free, and takes it.
func (l *LongLock) Lock() {
	own := make(chan struct{})

	for {
		isTaken := l.released.CompareAndSwap(nil, &own)
		if isTaken {
			return
		}

		if other := l.released.Load(); other != nil {
			<-*other
		}
	}
}

// Unlock frees the lock, which must be held.
func (l *LongLock) Unlock() { close(*l.released.Swap(nil)) }
