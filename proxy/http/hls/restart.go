package hls

// State is what a server passes to its successor in a hot restart. Earlier releases know only Playlists.
type State struct {
	Playlists []byte // see [continuity.Tracker.Save]
	Segments  []byte // see [store.Store.Save]
}

// PrepareSave makes Close wait for done. A hot restart stops the requests first, which would free the segments.
func (s *Server) PrepareSave() (done func()) {
	s.saving.Lock()

	return s.saving.Unlock
}

// Save returns the state for the process that takes over from this one.
func (s *Server) Save() State {
	playlists := s.playlists.Save() // first, because a segment is saved before it is listed
	return State{Playlists: playlists, Segments: s.store.Save()}
}

// Load restores the result of Save. It ignores invalid data.
func (s *Server) Load(state State) {
	s.playlists.Load(state.Playlists)
	s.store.Load(state.Segments)
}
