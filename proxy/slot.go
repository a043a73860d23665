package proxy

import "sync"

// Slot is one place within the limits on sessions, which several sessions of one address share. A nil
// Slot is shared with none. It is safe for concurrent use.
type Slot struct {
	mu    sync.Mutex
	users int // guarded by mu
}

// Enter adds a session. The first one calls acquire, and is not added if that fails.
func (s *Slot) Enter(acquire func() error) error {
	if s == nil {
		return acquire()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.users == 0 {
		err := acquire()
		if err != nil {
			return err
		}
	}
	s.users++
	return nil
}

// Leave removes a session, and reports whether it was the last, which must release the place.
func (s *Slot) Leave() (wasLast bool) {
	if s == nil {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.users--
	return s.users == 0
}
