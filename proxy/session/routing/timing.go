package routing

import "time"

// Waiting for a publisher or a channel.
const (
	// channelGrace is the least grace of a channel, whose publisher is lost each time that it changes peers.
	channelGrace = 10 * time.Second
)

// borrowTime is how long a publisher has a seat, until the leader counts its placement instead.
const borrowTime = time.Second

// The end of a session.
const (
	// refusalTime bounds the session of a publisher that the origin refuses.
	refusalTime = 15 * time.Second
	// revokeInterval is the least time between two looks at all sessions, while keys are created in bulk.
	revokeInterval = 100 * time.Millisecond
	// keylessInterval is the most time for which a viewer without a key outlasts its show, if no other begins.
	keylessInterval = 2 * time.Second
	maxSweepTime    = time.Second
	sweepPause      = 2 * maxSweepTime // after the end of a sweep
)

// subscribeInterval limits how often the router subscribes to events, while the balancer is closing.
const subscribeInterval = 100 * time.Millisecond

// Probes of an origin that this peer has ejected.
const (
	probeTick    = 500 * time.Millisecond
	probeTimeout = time.Second
	minBackoff   = probeTick       // before the first probe, then doubling
	maxBackoff   = 3 * time.Second // a client that waits for the last origin sees it return
)

// Origins that accept connections, but do not serve.
const (
	outlierTime = 30 * time.Second
	// startAllowance is how long a session of a published stream may wait before its port is checked.
	startAllowance = 2 * time.Second
	// hlsAllowance is the same between two responses to an HLS viewer, each of which may need a connection.
	hlsAllowance     = 15 * time.Second
	portCheckTimeout = 2 * time.Second
	portCheckPause   = 5 * time.Second
)
