package webrtc

import "time"

// Host names in candidates.
const (
	resolveTimeout = 2 * time.Second
	resolvedTTL    = 10 * time.Second
)

// Signalling.
const (
	policyTimeout = time.Second        // for an origin's CORS headers
	sessionTTL    = 7 * 24 * time.Hour // lifetime of routes and hints
)

// Pulls of an edge.
const (
	// upstreamTimeout bounds upstream's silence. It allows for one lost keepalive.
	upstreamTimeout   = 3 * keepaliveInterval
	keepaliveInterval = time.Second
	deleteWait        = 500 * time.Millisecond // see endUpstream
	// keyFrameInterval limits key frame requests, which cost the publisher and all viewers
	// bandwidth.
	keyFrameInterval = time.Second
	trackTick        = 500 * time.Millisecond // between two looks for changed tracks
)
