package replicated

import (
	"time"

	"srsx/lb/liveness"
)

// The durations from which most others follow. Peers of different releases rely on each other's.
const (
	// reportInterval is how often a peer reports to the leader. A report also renews the peer's lease.
	reportInterval = time.Second
	// requestTimeout bounds one request to the leader, or one proposal.
	requestTimeout = 2 * time.Second
	// moveInterval is the time between the mover's passes while a stream needs something.
	moveInterval = 250 * time.Millisecond
)

// Requests to the leader and the voters.
const (
	// electionWait is how long a request waits for a new leader to start.
	electionWait = requestTimeout / 2
	// The backoff while there is no leader starts short, because an election often takes less than 20 ms.
	minBackoff = 4 * time.Millisecond
	maxBackoff = 16 * minBackoff
	// reconcileBackoff follows a failed proposal in the background.
	reconcileBackoff = requestTimeout / 10
	// endingsTimeout is how long a reachable leader may fail to send its endings before this peer reclaims
	// its streams without them.
	endingsTimeout = 5 * requestTimeout
	// pollTimeout leaves a voter time for a whole probe.
	pollTimeout = liveness.ProbeTimeout + requestTimeout/2
	// syncTimeout is the part of a probe's time that it may wait for the leader's heartbeats.
	syncTimeout = liveness.ProbeTimeout / 4
)

// Reports, and what the leader does without them.
const (
	// expiryInterval is how often the leader looks for what has expired.
	expiryInterval = reportInterval / 2
	// doubtAfter is the silence after which a peer's publishers are in doubt. It is far shorter than its
	// lease, because a mistake is harmless: the peer marks its streams as published again.
	doubtAfter = 5 * reportInterval
	// claimWindow covers one report that learns of an audit, and one that answers it.
	claimWindow = 3 * reportInterval
	// defaultLeaseTTL also extends the first lease of a term, since peers must find the new leader first.
	defaultLeaseTTL = 30 * reportInterval
	// forgetEvery is how often the leader looks for origins that are gone.
	forgetEvery = 4 * expiryInterval
)

// Loads.
const (
	// usageInterval is the time between a peer's reports of its usage. A peer with many streams reports
	// less often, so that the leader reads at most one of its streams per timePerStream.
	usageInterval = 2 * reportInterval
	timePerStream = reportInterval / 1000
	// timePerIdlePeer stretches the interval of peers that have nothing new to say, so that all of them together
	// send at most 20 reports in a reportInterval. They still need the replies for their metrics.
	timePerIdlePeer = reportInterval / 20
	// urgentPause is the shortest time between two messages about new round trips or fixed sessions.
	urgentPause = reportInterval / 20
	// loadInterval is the time between two questions to an origin that sends no load.
	loadInterval = 3 * usageInterval
	// noLoadInterval applies to an origin that cannot tell its load.
	noLoadInterval = 10 * loadInterval
	// lookInterval is the time between two looks of an automatic rebalance. Each sees new reports.
	lookInterval = 2*usageInterval + reportInterval
)

// Seats.
const (
	// roomWait is how long a stream waits for room. It covers one claim of each peer.
	roomWait = reportInterval
	// claimPause lets a crowd of players share a claim.
	claimPause = reportInterval / 100
	// claimTimeout is how long players wait for a leader that does not answer.
	claimTimeout = reportInterval
	// claimTTL is how long the leader keeps the seats of a silent peer.
	claimTTL = 4 * reportInterval
	// returnTime is how long the streams of a restarted origin keep their room there.
	returnTime = 2 * time.Second
	// fleetReturnTime is how long the first origin that is back keeps a seat free for each stream: one heartbeat of SRS.
	fleetReturnTime = 10 * time.Second
	// claimTime is how long a new leader waits for the claims of all peers.
	claimTime = reportInterval * 5 / 4
)

// Working alone.
const (
	// aloneAfter is how long a peer must know of no leader. Most elections are over by then.
	aloneAfter    = reportInterval / 2
	aloneInterval = aloneAfter / 5
	// silentAfter is the time since a member's last report after which the leader keeps its share free.
	silentAfter = reportInterval + aloneAfter
)

// Copies and moves.
const (
	// reportTime is how long the peers get to report sessions that cannot move, after a drain or a term has started.
	reportTime = 4 * moveInterval
	// fixedTTL is how long such a report is valid. It outlasts one request that fails.
	fixedTTL = requestTimeout + reportTime
	// contestTime is how long a publisher may be a second one that the origin is about to refuse.
	contestTime = 2 * time.Second
	// Backoff of a stream's next copy or move. The first failure has none, unless it is a refusal.
	minFeedBackoff = time.Second
	refusalBackoff = 10 * minFeedBackoff
	maxFeedBackoff = 60 * minFeedBackoff
	// restTime is how long an automatic rebalance leaves a stream alone after it was moved by choice.
	restTime = 30 * time.Minute
)

// Memory of the past.
const (
	// originLogDelay lets a peer that catches up skip the states that origins had before.
	originLogDelay = 100 * time.Millisecond
	// formerTTL is how long a peer remembers the former holders of a stream.
	formerTTL = time.Hour
	// planTTL is how long the leader remembers the plan of a drain after its last use.
	planTTL = time.Hour
	// keptFor is how long a forgotten origin gets its settings back.
	keptFor = 30 * 24 * time.Hour
)
