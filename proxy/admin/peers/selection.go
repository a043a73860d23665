package peers

import (
	"slices"

	"srsx/lb"
	"srsx/proxy/session/sessions"
)

// selection is a question about the sessions of some streams.
type selection struct {
	Stream  string   `json:"stream,omitempty"`
	Streams []string `json:"streams,omitempty"`
	Prefix  string   `json:"prefix,omitempty"` // see lb.Stream.HasPrefix; without Stream and Streams
}

// streamNames returns selection.Streams. It is nil for a list that is too long, so that peers scan
// all their sessions.
func streamNames(streams []lb.Stream) (names []string) {
	const maxNamed = 700 << 10 // bytes: keeps a question below 1 MB

	size := 0
	for _, s := range streams {
		name := s.String()
		size += len(name)
		if size > maxNamed {
			return nil
		}
		names = append(names, name)
	}

	return names
}

// sessionsIn returns the sessions of the named streams, or else of those with the prefix.
func (q selection) sessionsIn(table Table) (entries []*sessions.Entry) {
	if q.Stream == "" && len(q.Streams) == 0 {
		return slices.DeleteFunc(table.All(), func(e *sessions.Entry) bool { return !e.Request.Stream.HasPrefix(q.Prefix) })
	}

	for _, name := range append([]string{q.Stream}, q.Streams...) {
		if stream, err := lb.ParseStream(name); err == nil {
			entries = append(entries, table.OfStream(stream)...)
		}
	}

	return entries
}
