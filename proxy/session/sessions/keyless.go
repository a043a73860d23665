package sessions

import (
	"maps"
	"slices"

	"srsx/lb"
)

// IsKeyless reports whether a session is a viewer that has proved nothing which could pass a lock on its stream.
func (e *Entry) IsKeyless() bool {
	return e.Grant().IsKeyless() && !e.Request.Publish && !e.IsPull()
}

// Readings returns the streams that an origin may serve to a session, perhaps with repeats.
func (e *Entry) Readings() []lb.Stream {
	return slices.Concat([]lb.Stream{e.Request.Stream}, e.Request.Aliases, e.Request.Forms)
}

// KeylessStreams returns the streams that viewers without a key or signature may get, in no order.
func (t *Table) KeylessStreams() []lb.Stream {
	streams := make(map[lb.Stream]bool)
	for _, e := range t.All() {
		if !e.IsKeyless() {
			continue
		}

		for _, stream := range e.Readings() {
			streams[stream] = true
		}
	}

	return slices.Collect(maps.Keys(streams))
}
