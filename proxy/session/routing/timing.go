package routing

import "time"

// Waiting for a publisher or a channel.
const (
	// channelGrace is the least grace of a channel, whose publisher is lost each time that it changes peers.
	channelGrace = 10 * time.Second
)

// peerAnswerTime is how long a returning encoder waits for its former peer, before it doubts the origin too.
const peerAnswerTime = 500 * time.Millisecond

// verdictPoll is how often a repeated dial looks whether its origin was declared down. That reads only local state.
const verdictPoll = 25 * time.Millisecond

// borrowTime is how long a publisher has a seat, until the leader counts its placement instead.
const borrowTime = time.Second

// The end of a session.
const (
	// refusalTime bounds the session of a publisher that the origin refuses.
	refusalTime = 15 * time.Second
	// revokeInterval is the least time between two looks at all sessions, while keys are created in bulk.
	revokeInterval = 100 * time.Millisecond
	// reviewInterval is the most time between two looks at the shows of all sessions.
	reviewInterval = 2 * time.Second
)

// subscribeInterval limits how often the router subscribes to events, while the balancer is closing.
const subscribeInterval = 100 * time.Millisecond

// What sessions show of an origin's health.
const (
	maxSweepTime = time.Second
	// startAllowance is how long a session of a published stream may wait before its port is probed.
	startAllowance = 2 * time.Second
	// acceptTime is how long an origin may take media before it refuses the encoder. MediaMTX needs about 4 s.
	acceptTime = 8 * time.Second
)

// The start of a guarded show.
const (
	// renewalTime is how long its encoder waits while connected viewers are checked again.
	renewalTime = 3 * time.Second
	// placementLag is how long a stream may count as published after its encoder has stopped.
	placementLag = time.Second
	// turnPoll is how often the encoder looks whether the one before has left. That may ask other peers.
	turnPoll = 100 * time.Millisecond
	// remotePatience is the most time for which a new viewer at an edge without a token waits for upstream to name the show.
	remotePatience = 10 * time.Second
	// renewalMargin is the time for an answer to come back, and for a connection to close.
	renewalMargin = 300 * time.Millisecond
)

// longStandstill is about the time after which the leader misses a peer, and after which a silent encoder is lost.
const longStandstill = 10 * time.Second

// The fence of a peer that is out of contact.
const (
	fenceInterval = 300 * time.Millisecond
	fenceTimeout  = 700 * time.Millisecond // for the other peers and the origins
	// fenceDelay is how long a peer or an origin may be silent. The encoder of the next show waits for longer.
	fenceDelay = 2 * time.Second
	// staleLogTime is how long the log may still name a dead publisher after an outage. One leader needs 9 s.
	staleLogTime = 30 * time.Second
)
