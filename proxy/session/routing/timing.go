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
