package recovery

import "time"

// Sessions whose origin fails.
const (
	// firstLook and pollInterval are the times between snapshots, which read only local state.
	firstLook    = 10 * time.Millisecond
	pollInterval = 25 * time.Millisecond
	// recheckInterval is the time between checks of a failed origin that the balancer considers up.
	recheckInterval = 200 * time.Millisecond
	// redialInterval is the time between a new client's dials of such an origin.
	redialInterval = 500 * time.Millisecond
	// verdictTime is how long a running publisher waits for the balancer's probes, which take two seconds.
	verdictTime = 2500 * time.Millisecond
	// stallTime is how long a player may get nothing from a port that is declared silent.
	stallTime = 2 * time.Second
	// reclaimTime is how long a stranded publisher keeps its working origin.
	reclaimTime = 2 * time.Second
	// failureMemory is how long an outage or a restart explains the end of a connection.
	failureMemory = 10 * time.Second
)

// Waiting for a publisher.
const (
	publisherPoll = 50 * time.Millisecond
	channelWait   = 500 * time.Millisecond
	keyFrameWait  = 10 * time.Second       // x264's default interval at 25 frames a second
	evictionPoll  = 200 * time.Millisecond // asks other peers; also lets the origin free the name
	// encoderPause is how long an encoder's media stays away after an outage of 15 s, the longest of the promises.
	// TCP doubles its timeout meanwhile (RFC 6298 section 5.5).
	encoderPause = 30 * time.Second
	// takeoverTime is how old a publisher's session may be when the origin closes the players of the one before.
	// WebRTC needs handshakes first, and MediaMTX then waits up to 2 s for the tracks.
	takeoverTime = 3 * time.Second
	// republishTime is how long a peer may need to correct an unpublish by another peer.
	republishTime = 300 * time.Millisecond
	// unpublishDelay is the most time between a clean unpublish in the shared state and the last media.
	// It includes one second for the sampling of media.
	unpublishDelay = 1500 * time.Millisecond
)

// The pulls of an edge.
const (
	pullTimeout    = 10 * time.Second // viewers wait this long for a lost stream
	minPullBackoff = 50 * time.Millisecond
	maxPullBackoff = time.Second
	hookTime       = 5 * time.Second // bounds the time that an origin's hook usually takes to refuse
)

// DialTimeout leaves a client the time for a sweep and another origin, or for the balancer's verdict.
// By default it is 1.5 s, which includes one retransmission of the SYN (RFC 6298 section 2.1).
func DialTimeout(placeTimeout time.Duration) time.Duration {
	return min(max(placeTimeout*3/10, 500*time.Millisecond), 3*time.Second)
}
