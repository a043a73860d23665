package failover

import "time"

// The time before an origin is asked again doubles from minBackoff to maxBackoff.
const (
	minBackoff = 100 * time.Millisecond
	maxBackoff = 500 * time.Millisecond
)

// Moves.
const (
	// MeetingWait bounds the wait for a player's current upstream to reach the frame at which the next
	// one starts. Protocols pass it to [Ready].
	MeetingWait = 3 * time.Second
	// KeyFrameWait bounds the wait for a publisher's key frame: some encoders mark only their first.
	KeyFrameWait = 11 * time.Second
	// overlapMargin is the time that players get to connect to the next origin before a key frame,
	// and again to receive that frame from both origins.
	overlapMargin = time.Second
	// maxOverlap ends the overlap of a stream without key frames.
	maxOverlap = KeyFrameWait + overlapMargin
	// maxRampUp caps the estimate for an origin that is slow to answer, and not far away.
	maxRampUp = 4 * time.Second
	// refusalWait is how long an origin may take to refuse a publisher that it has accepted. Older
	// versions of SRS accept before they ask their hook.
	refusalWait = 3 * time.Second
	// rejoinDelay gives the placement time to drop an origin that a publisher could not feed.
	rejoinDelay = time.Second
)

// Stalls.
const (
	// stallRetry is the time between two searches for an origin, while there is a fallback.
	stallRetry = time.Second
	// probationTime is how long a fallback has to pass media once its origin is healthy again.
	probationTime = time.Second
	// noticeTime is how long an outage has lasted when silence or the health checks show it.
	noticeTime = 4 * time.Second
	// retransmitWait is the longest probation of a player. TCP doubles its timeout
	// during an outage (RFC 6298 section 5.5), so media can stay away for as long again as the line did.
	retransmitWait = 15 * time.Second
	// stallMemory is how soon a second stall at a healthy origin must come to end a publisher.
	stallMemory = time.Minute
)
