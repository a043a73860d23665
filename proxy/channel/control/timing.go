package control

import "time"

// How long a peer may be silent is [assign.Timing]. The other times follow from these three.
const (
	reportInterval = 250 * time.Millisecond
	// watchedInterval is how often a peer says which channels on demand have viewers.
	watchedInterval = time.Second
	// askTimeout bounds a question that needs no waiting.
	askTimeout = 2 * time.Second
)

// Reports and plans.
const (
	planInterval = reportInterval / 3
	// spareInterval is multiplied by the number of peers, so that those without a channel to run send
	// 100 reports a second together.
	spareInterval = time.Second / 100
)

// Demand.
const (
	// linger is how long a channel on demand runs after the last word of a viewer.
	linger = 5 * watchedInterval
	// trustTime is how long a peer admits viewers without asking whether the channel runs.
	trustTime = 2 * watchedInterval
	// startWait is how long a viewer waits for a channel, whose inputs may be far away. For a camera that is only
	// slow, slowStartWait leaves time for its answer, a key frame and the origin.
	startWait     = 10 * time.Second
	slowStartWait = 45 * time.Second
	// tryTimeout outlasts the wait for a host that does not answer. slowTryTimeout is for a camera that is only
	// slow, and ends before a client of the API gives up.
	tryTimeout     = 12 * time.Second
	slowTryTimeout = 25 * time.Second
	// warmUp is the most time that an origin needs for its first HLS playlist.
	warmUp = 30 * time.Second
)

// A change of peers, or a hot restart.
const (
	readyTimeout = 3 * time.Second
	// releaseTimeout is the most that a call through Redis may take.
	releaseTimeout  = 5 * time.Second
	keyFrameTimeout = releaseTimeout - time.Second
	// handOverTimeout is how long a peer goes on with a channel whose new peer does not ask for it, and how long
	// the leader waits for the successor of a hot restart.
	handOverTimeout = readyTimeout + releaseTimeout + askTimeout
)
