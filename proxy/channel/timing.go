package channel

import "time"

// Going on air and off.
const (
	// tick is the time between steps. All channels take them at the same moments, so that the process
	// wakes once for all.
	tick = 40 * time.Millisecond
	// InputTick is how long the connections of inputs may collect media between two reads. It adds that
	// much delay, and saves most wake-ups. It is well below batchGap, so an even flow stays one.
	InputTick = tick / 2

	// offAirAfter is how long a channel stays published without any frame.
	offAirAfter = 10 * time.Second
	// startWait is how long a channel that starts waits for a better input to connect.
	startWait = time.Second
	// entrySlack lets a switch use a key frame that was due just before the last frame on air.
	entrySlack = 100 * time.Millisecond

	// markWait is how long a successor waits for the marked frame, which its own connection may bring later.
	markWait = 500 * time.Millisecond
	// markAge is how long before TakeOver the marked frame is expected to have been due.
	markAge = 200 * time.Millisecond
	// maxMarkDistance is how far from that time the frame may be in an even feed.
	maxMarkDistance = 3 * markWait

	// lostAge is the least time from a peer's crash until another one replaces it.
	lostAge = time.Second
	// repeatWait is how long that one waits for a newer key frame. It suffices for one every two seconds.
	repeatWait = lostAge + evenHold
)

// The health of an input.
const (
	// connectWait is how long the health of a new input is unknown while it does not answer.
	connectWait = 3 * time.Second
	// fetchTimeout bounds each step of opening an HTTP-FLV input. SRS answers only when the stream has media.
	fetchTimeout = 10 * time.Second

	// A feed is silent after minSilence without a frame. An uneven one may be silenceMargin later than usual.
	minSilence    = time.Second
	silenceMargin = evenHold
	// recoveryTime is the media that a feed must bring after a silence. SRS sends the last batch of a lost
	// encoder a second or two late.
	recoveryTime = minSilence * 3 / 4
	// A remote input is connected again when it has been silent for reconnectAfter. The router watches the others.
	reconnectAfter = 4 * minSilence
)

// The tracks of a feed, in media time. A track rests while the other one runs.
const (
	// trackWait is how long a feed runs until it has shown all its tracks.
	trackWait = 500 * time.Millisecond
	// trackTimeout is how much longer than usual a track may rest.
	trackTimeout = 2 * time.Second
	// longestRest is allowed until a track has had paceFrames. Slide shows have rare pictures.
	longestRest = 10 * time.Second
	// maxJitter is how far the timestamps of a track may step back.
	maxJitter = 100 * time.Millisecond
)

// The rhythm and the clock of a feed.
const (
	// memory is how long a feed remembers how unevenly its frames have come.
	memory = 2 * time.Minute
	// Longer gaps are outages. A stall interrupts an even flow, and a batch follows the batch before it.
	longestStall = 5 * time.Second
	longestBatch = 12 * time.Second
	sampleTime   = time.Second

	// evenHold bounds the delay that a clock adds to a feed that flows evenly. SRS sends batches of 350 ms.
	evenHold = 500 * time.Millisecond
	// A clock keeps a delay that no frame needs for one window.
	evenWindow   = 2 * time.Second
	unevenWindow = memory / 4
	// cacheTime is how long a server may take to send its cached frames, which are old, but not late.
	cacheTime = 250 * time.Millisecond
	batchGap  = 50 * time.Millisecond // frames that arrive closer together are one batch

	// keepTime is how long a feed that is not on air keeps its frames. A switch may start with a key
	// frame that came while the input on air was failing, or while a mark travelled.
	keepTime = 3 * time.Second
	// readAhead is how much of a file a feed holds.
	readAhead = time.Second
)

// Outputs.
const (
	// refusalTime is how long after its answer to publish a server may still refuse. MediaMTX answers at
	// once, reads 2 s of media, and waits for up to 4 s more if the password is wrong.
	refusalTime = 8 * time.Second
	// originWait is how long outputs wait for the origin before they ask whether they must.
	originWait = 500 * time.Millisecond
	// disposalTime passes between two publications at an output. SRS locks a stream that returns within 100 ms.
	disposalTime = 250 * time.Millisecond

	// closeTimeout bounds the delivery of an output's last frames.
	closeTimeout = 2 * time.Second
	// maxBacklog is how long an output keeps its place in the stream while it connects.
	maxBacklog = 2 * time.Second
)

// The delays between attempts. That of an output starts at disposalTime.
const (
	firstRetry         = 100 * time.Millisecond
	slowestLocalRetry  = time.Second // for a stream of this cluster, as an input or at the origin
	slowestInputRetry  = 5 * slowestLocalRetry
	slowestOutputRetry = 10 * slowestLocalRetry

	// stableTime is how long an attempt must last for the next backoff to be short again.
	stableTime = 3 * slowestOutputRetry
)
