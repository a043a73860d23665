package handoff

import (
	"context"

	"srsx/lb"
	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/fingerprint"
)

// Continue takes the playlist that a session has got from an origin, and keeps its segments. It returns the result
// of [continuity.Tracker.Continue].
func (m *Manager) Continue(ctx context.Context, via *session.Session, of session.Source, at lb.Origin, text []byte) []continuity.Section {
	own := continuity.Section{Text: text, Origin: via.FingerprintOf(&at)}
	if !m3u8.IsMaster(text) {
		via.NoteSource(of, at.ID)
		m.followRendition(via, of, own.Origin) //nolint:contextcheck // a handoff outlives the request
	}

	sections := m.Playlists.Continue(ctx, of.Tracked, at.ID, own.Origin, text)
	if len(sections) > 0 {
		last := sections[len(sections)-1]
		if last.Origin != own.Origin { // viewers do not get these segments yet
			return sections
		}

		own.Run = last.Run
	}

	m.Store.Keep(&store.Listing{Source: of, Origin: at, Section: own})

	return sections
}

// followRendition starts the handoff of a stream that origins make themselves. No placement shows its move: it runs
// at both origins while its source moves, and is found at the next one after it has ended at the old one.
func (m *Manager) followRendition(via *session.Session, of session.Source, at fingerprint.Full) {
	last := m.Playlists.OriginOf(of.Tracked)
	if last == at || last == (fingerprint.Full{}) || !m.Streams.IsUp(last) {
		return
	}

	placement, _, _ := m.Streams.Finder.Lookup(of.Tracked.Stream)
	isBetweenOrigins := !placement.Publishing && via.WasPublished()
	if placement.Found() || isBetweenOrigins {
		from, _ := m.Streams.FindOrigin(last)
		m.run(&handoff{Source: of, oldHasEnded: true}, from, 0)
	}
}
