package edge

import "srsx/proxy/media/tag"

// A pull asks upstream for all tracks, and each viewer gets those that it takes.

// selection is a [Format] with only the tracks that a receiver takes.
type selection struct {
	format   Format
	receiver tag.Receiver
	stream   *stream
}

// Append implements [Format].
func (s selection) Append(b []byte, m Message) []byte {
	body, ok := s.stream.lineup.Load().Select(s.receiver, m.Type, m.Data)
	if !ok {
		return b
	}

	m.Data = body
	return s.format.Append(b, m)
}

// withTrack returns a lineup that has the track of a message.
func withTrack(lineup *tag.Lineup, m Message) *tag.Lineup {
	part := tag.First(m.Type, m.Data)
	if next, isNew := lineup.With(&part); isNew {
		return new(next)
	}
	return lineup
}

// resetLineup forgets the tracks that have no header in force.
func (s *stream) resetLineup() {
	lineup := new(tag.Lineup)
	for _, h := range s.headers {
		lineup = withTrack(lineup, h.message)
	}
	s.lineup.Store(lineup)
}
