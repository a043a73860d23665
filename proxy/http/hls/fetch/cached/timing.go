package cached

import "time"

const (
	// briefTTL is for what may change at any time: an error, a redirect, a master playlist, a map or a key.
	briefTTL = time.Second
	// liveTTL bounds how long a live playlist is kept; see reloadInterval.
	liveTTL = 2 * briefTTL

	// newViewerTTL is how old a playlist may be for a new viewer of a show. It bounds the fetches that a crowd causes.
	newViewerTTL = briefTTL / 10

	// recheckTTL is for what changes rarely and unannounced: whether upstream accepts a login, and which media
	// the name of a segment without a run means.
	recheckTTL = 10 * time.Second
	// entryTTL is for a playlist that opens a session at MediaMTX. Each counts as a reader for 30 s.
	entryTTL = recheckTTL / 2
	// loginGrace is how long a login stays valid while upstream cannot tell, as during a failover.
	loginGrace = 12 * recheckTTL

	endedTTL   = time.Minute    // for a playlist to which nothing will be added
	segmentTTL = time.Hour      // space runs out sooner
	oldestAge  = 24 * time.Hour // bounds the Age that upstream reports
)
