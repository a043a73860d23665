package handoff

import "time"

const (
	// originDelay is how long an origin may take to show a segment that it has.
	originDelay = time.Second
	// startup is how long an origin may probe a new stream before it cuts segments.
	startup = 5 * time.Second
	// minHandoff is the least wait for the next origin's first segment; see patience.
	minHandoff = 4 * startup
)
