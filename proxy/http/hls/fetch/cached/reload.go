package cached

import (
	"time"

	"srsx/proxy/media/m3u8"
)

// These rules say when an edge fetches a playlist again. Sections of "rfc8216bis" refer to
// draft-pantos-hls-rfc8216bis.

// mustWait reports whether a reload has to block for a position. at may be nil.
func mustWait(m m3u8.Summary, at *m3u8.Position) bool {
	return at != nil && m.CanBlock && !m.Ended && !m.Next.After(*at)
}

// isTooFarAhead reports whether to refuse a blocking reload (rfc8216bis section 6.2.5.2).
func isTooFarAhead(m m3u8.Summary, at *m3u8.Position) bool {
	const (
		segments = 1  // after the one in progress
		parts    = 15 // three seconds of the shortest parts
	)
	switch {
	case at.Segment > m.Next.Segment+segments:
		return true
	case at.Part == m3u8.WholeSegment:
		return false
	case at.Segment > m.Next.Segment:
		return at.Part > parts
	default:
		return at.Part > m.Next.Part+parts
	}
}

// playlistTTL is how long to cache a playlist. Players reload at most twice per target duration
// (RFC 8216 section 6.3.4).
func playlistTTL(m m3u8.Summary) time.Duration {
	switch {
	case m.Target == 0:
		return briefTTL
	case m.Ended:
		return endedTTL
	default:
		return m.Target / 2
	}
}

// reloadInterval is how long an edge keeps a playlist itself. With long segments, half a target
// duration would add seconds to the pause at a change of origins.
func reloadInterval(m m3u8.Summary) time.Duration {
	if m.Ended {
		return playlistTTL(m)
	}
	return min(playlistTTL(m), liveTTL)
}
