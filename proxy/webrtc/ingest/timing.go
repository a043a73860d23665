package ingest

import "time"

// The encoder's line.
const (
	// repairTime is how long the packets after a lost one wait for it. That allows for four requests at a round
	// trip of 300 ms.
	repairTime = time.Second
	// reorderTime is the same for an encoder that repeats no packets, as browsers do for sound.
	reorderTime = 40 * time.Millisecond
	// requestStep is the time before a lost packet is requested again. It grows by as much with each request.
	requestStep = 40 * time.Millisecond
	// maxSkew is how far one track may go on while the other waits for a packet. At 250 ms, SRS takes the step
	// between their timestamps for an error, and they lose their sync.
	maxSkew = 150 * time.Millisecond

	feedbackInterval = 100 * time.Millisecond // on congestion; that of SRS and MediaMTX
	reportInterval   = time.Second

	// keyFrameInterval is the least time between two requests for a key frame. This peer's own are repeated after
	// keyFrameRetry.
	keyFrameInterval = 250 * time.Millisecond
	keyFrameRetry    = time.Second

	// deleteWait is how long DELETE may follow close_notify. Without it, the encoder counts as lost.
	deleteWait = 2 * time.Second
)

// The link to an origin.
const (
	connectTimeout = 5 * time.Second // for ICE and DTLS
	firstChecks    = 100 * time.Millisecond
	// checkInterval is short enough for an answer within the probation of a stalled link.
	checkInterval = 500 * time.Millisecond

	// Media waits in the store after pauseChecks without an answer. After lastChecks, the origin has ended the
	// session, unless the health checks have found it failing, which takes them up to 4 s. SRS has no other way to say so.
	pauseChecks = 3
	lastChecks  = 12

	// exitTime lets an origin that stops close its ports after its close_notify. It would else look like a kick.
	exitTime = 500 * time.Millisecond

	// keepTime is how long the store has a packet after every link has sent it.
	keepTime = 2 * time.Second
	// catchUpSpeed is how much faster than real time a link sends what has waited.
	catchUpSpeed = 4

	// pictureWait is how long the sound waits for a picture, so that both start together.
	pictureWait = time.Second
	// warmUp is the time that an origin gets from its first packet, and from its first key frame, before players come.
	warmUp = 450 * time.Millisecond
	// arrivalTime is how long players may take to come to a further origin. It keeps no key frame for them.
	arrivalTime = 3 * time.Second
)
