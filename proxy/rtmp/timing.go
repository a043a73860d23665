package rtmp

import "time"

// The start of a session.
const (
	defaultStepTimeout = 10 * time.Second
	// handshakeTimeout is short for edges and running sessions, so that they fail over before viewers give up.
	handshakeTimeout = 3 * time.Second
	// redirectWait bounds the time in which a proxy follows a redirect after NetStream.Play.Start. SRS
	// asks on_play and its coworkers first. A later redirect reaches the player.
	redirectWait = 2 * time.Second
	// analysisTime is how much media MediaMTX reads to find the tracks, before it serves players.
	// Every origin but SRS gets that time.
	analysisTime = 2 * time.Second
)

// A running session.
const (
	// firstMediaTimeout bounds the wait for the first frame, which then skips the relay's tick.
	firstMediaTimeout = 50 * time.Millisecond
	backlogTime       = 10 * time.Second // lets a new connection on a long line catch up
	probeInterval     = time.Second      // see probe
	// keepAliveInterval is well below the 5 s after which SRS drops a publisher that sends nothing.
	keepAliveInterval = 2 * time.Second
)

// The end of a session.
const (
	lingerTimeout = 2 * time.Second
	// halfCloseTimeout lets an origin read the last messages before its connection closes.
	halfCloseTimeout = 500 * time.Millisecond
)
