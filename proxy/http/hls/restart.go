package hls

import (
	"encoding/json"

	"srsx/proxy/origin/fingerprint"
)

// maxHandedOver bounds the saved segments that a hot restart passes on, in bytes. Viewers wait meanwhile.
const maxHandedOver = 32 << 20

// State is what a server passes to its successor in a hot restart. Earlier releases know only Playlists.
type State struct {
	Playlists []byte // see [continuity.Tracker.Save]
	Segments  []byte // the newest of those that handoffs have saved
}

type handedSegment struct {
	Origin      fingerprint.Full `json:"origin"`
	VHost       string           `json:"vhost"`
	Path        string           `json:"path"`
	Query       string           `json:"query"`
	ContentType string           `json:"content_type"`
	Body        []byte           `json:"body"`
}

// Save returns the state for the process that takes over from this one.
func (s *Server) Save() State {
	state := State{Playlists: s.playlists.Save()} // a segment is saved before it is listed
	var handed []handedSegment
	size := 0
	for _, f := range s.saved.newestFirst() {
		size += len(f.body)
		if size > maxHandedOver {
			break
		}
		handed = append(handed, handedSegment{f.key.origin, f.key.vhost, f.key.path, f.key.query, f.contentType, f.body})
	}
	state.Segments, _ = json.Marshal(handed) // cannot fail
	return state
}

// Load restores the result of Save. It ignores invalid data.
func (s *Server) Load(state State) {
	s.playlists.Load(state.Playlists)
	var handed []handedSegment
	err := json.Unmarshal(state.Segments, &handed)
	if err != nil {
		return
	}
	for _, f := range handed {
		size := int64(len(f.Body))
		key := savedKey{f.Origin, f.VHost, f.Path, f.Query}
		fits := s.saved.reserve(size, maxSaved)
		if fits {
			s.saved.put(savedSegment{key: key, body: f.Body, size: size, contentType: f.ContentType})
		}
	}
}
