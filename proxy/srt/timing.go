package srt

import "time"

// Handshakes.
const (
	// resendInterval is libsrt's handshake retransmission interval.
	resendInterval = 250 * time.Millisecond
	// firstReplyTimeout is the wait for a silent origin. It leaves a caller the time for another one.
	firstReplyTimeout = time.Second
	// A cookie is valid for one to two periods. A caller needs it for only one round trip.
	cookiePeriod = 30 * time.Second
	// keyInterval is the least time between two announcements of the same keys.
	keyInterval = 50 * time.Millisecond
)

// Pulls.
const (
	// maxRepairTime is the latency that a pull announces, so the sender keeps a lost packet for that long. It
	// is shorter than the silence after which an edge replaces its pull.
	maxRepairTime = 3 * time.Second

	// libsrt's defaults.
	ackInterval     = 10 * time.Millisecond
	minNakInterval  = 20 * time.Millisecond
	connectTimeout  = 3 * time.Second
	peerIdleTimeout = 5 * time.Second
)

// Silence. Each side sends a keepalive after a second without other packets.
const (
	keepaliveInterval = time.Second
	maxOriginSilence  = peerIdleTimeout - keepaliveInterval // then a flow that can move looks for another origin
	// viewerIdleTimeout ends a viewer that sends nothing. It is the default of SRS's peer_idle_timeout.
	viewerIdleTimeout = 10 * time.Second
)

// Pacing and moves.
const (
	sendTick = 10 * time.Millisecond // see burst
	// maxBatchTime bounds the time that one batch takes, so that the edge does not take the viewer for slow.
	// A GOP of 12 s still leaves at catchUpSpeed.
	maxBatchTime = 10 * time.Second
	// maxCredit is the most idle time that a later batch may use. An edge's usual batch then leaves at once.
	maxCredit = 100 * time.Millisecond
	// maxLatency caps what a caller's latency adds to a move, so that the move ends within its time limits.
	maxLatency = 8 * time.Second
)

// A clean start.
const (
	keyFrameWait = 10 * time.Second // the longest GOP of the promises
	// urgentKeyFrameWait holds while viewers have no other origin. It covers the usual GOP.
	urgentKeyFrameWait = 2500 * time.Millisecond
	// soundWait is how long after the key frame its sound may come.
	soundWait = time.Second
)
