package fetch

import "time"

const (
	// PollInterval is the pause between two looks at a playlist that is about to appear or change.
	PollInterval = 200 * time.Millisecond

	// firstSegmentTimeout bounds the wait for a show's first segment, which lasts 10 s by SRS's default.
	firstSegmentTimeout = 15 * time.Second
	// firstSegmentInterval is the pause between two looks for it. All viewers of a proxy may be waiting.
	firstSegmentInterval = time.Second / 2

	// probeTimeout bounds a request whose answer a viewer can do without.
	probeTimeout = 2 * time.Second
	// FirstPlaylistTimeout bounds the wait for an origin that has not written a playlist yet. MediaMTX holds
	// such a request until its first segment is complete, which may take longer than a player waits.
	FirstPlaylistTimeout = probeTimeout
	// searchTimeout allows for the wait behind another search, and for the search's own probes.
	searchTimeout = probeTimeout * 5 / 2
	// searchAgain is the pause after a search that has found nothing.
	searchAgain = probeTimeout
)
