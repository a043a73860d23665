package hls

// State is what a server passes to its successor in a hot restart. Earlier releases know only Playlists.
type State struct {
	Playlists []byte // see [continuity.Tracker.Save]
	Segments  []byte // the newest of those that handoffs have saved
}

// Save returns the state for the process that takes over from this one.
func (s *Server) Save() State {
	playlists := s.playlists.Save() // first, because a segment is saved before it is listed
	return State{Playlists: playlists, Segments: s.handoffs.Save()}
}

// Load restores the result of Save. It ignores invalid data.
func (s *Server) Load(state State) {
	s.playlists.Load(state.Playlists)
	s.handoffs.Load(state.Segments)
}
