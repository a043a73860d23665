package fanout

import "time"

// The choice of a simulcast layer.
const (
	layerTimeout = 2 * time.Second // without packets
	// The backoff is the loss-free time before stepping up. It doubles after each failed attempt.
	minBackoff = 10 * time.Second
	maxBackoff = 2 * time.Minute
)

// Tracks.
const (
	repairTime = 3 * time.Second // that a ring holds; see minRing
	// batchDelay is how long packets wait for the rest of their frame, so that they leave in one
	// send. This adds no latency: a player needs the whole frame.
	batchDelay = 5 * time.Millisecond
	// keyFrameTimeout is how long viewers wait for a key frame before they start without one.
	keyFrameTimeout = 3 * time.Second
	// maxLag bounds the age of a new viewer's first key frame, and a timestamp jump within a
	// source.
	maxLag = 10 * time.Second
)
