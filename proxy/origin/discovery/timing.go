package discovery

import "time"

// Polls.
const (
	tick     = interval / 4
	interval = 2 * time.Second // between two polls of an origin
	// settleTime lets the state catch up with a publisher that has just come or gone through a peer.
	settleTime = 200 * time.Millisecond
	// noListInterval applies to an origin that answers without a list of streams.
	noListInterval = 10 * interval
	writeTimeout   = 5 * time.Second
	// listTimeout outlasts the 2 s for which MediaMTX delays its answer to a wrong password.
	listTimeout = 3 * time.Second
)

// viewTime is how long an origin's list, or the error instead of it, serves all who ask.
const viewTime = time.Second

// Hooks.
const (
	// hookDelay batches hooks, and lets SRS start the stream: it calls on_publish before that.
	hookDelay = 20 * time.Millisecond
)
