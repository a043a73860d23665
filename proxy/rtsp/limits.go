package rtsp

import "time"

// The dialogue before PLAY or RECORD.
const (
	setupTimeout   = 30 * time.Second
	standbyTimeout = 90 * time.Second // since a player's last request; it is promised 60 s, and may use them up
	freshFor       = 10 * time.Second // how long after DESCRIBE an origin's answer still serves for PLAY
	maxSetupSize   = 256 << 10        // bytes from the client
	maxRequests    = 64
	maxRefusals    = 4 // of DESCRIBE or ANNOUNCE, so one connection cannot try many passwords
	maxTracks      = 16

	greetingTimeout = 3 * time.Second   // for an origin's first answer, so that the session fails over in time
	answerTimeout   = 15 * time.Second  // for the others; MediaMTX waits 10 s for a source on demand
	sourceTimeout   = 5 * time.Second   // for the tracks of a pulled stream
	relayAfter      = sourceTimeout / 2 // the same if a relay can follow; go2rtc gives up after 5 s
)

// A running session.
const (
	keepAliveInterval  = 10 * time.Second // of a player at its origin
	idleTimeout        = time.Minute      // for an encoder without media
	originWriteTimeout = 10 * time.Second // shorter than a client's, because another origin may take over
	lingerTimeout      = time.Second      // for the last bytes of a connection

	congestion = 256 << 10 // unwritten bytes at which their source pauses
	maxBacklog = 32 << 20  // unwritten bytes at which an origin is dropped
)
