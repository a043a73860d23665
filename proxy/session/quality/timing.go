package quality

import "time"

// Questions to other peers.
const (
	// askAgain is the time between two questions about a stream whose trouble does not grow.
	askAgain = 5 * time.Second
	// othersLast is how long the answers of the other peers count.
	othersLast = askAgain + 3*time.Second
)

// Pauses of a stream.
const (
	minPause = 1200 * time.Millisecond
	// longPause is trouble by itself. Shorter pauses must repeat.
	longPause = 2 * time.Second
	// A silence that lasts has no timestamps yet that could explain it. Sound never rests, but a picture may.
	soundPatience   = 3 * time.Second
	picturePatience = 6 * time.Second
	// startPatience is added until a stream has shown how often its pictures come.
	startPatience = 10 * time.Second
)

// The lag of viewers.
const (
	// A viewer is behind if its lag has grown by slipped since its best moment, or is farBehind. A player
	// that keeps the media of its start in our queue only has a constant lag.
	slipped   = time.Second
	farBehind = 10 * time.Second
	// startBurst is the time in which a new viewer gets the media since the last key frame.
	startBurst = 300 * time.Millisecond
)

// The past of a stream.
const (
	historyStep = 15 * time.Second // see historyLength
	// reconnectGap is the longest time between the ends of two connections of one series.
	reconnectGap = time.Minute
)
