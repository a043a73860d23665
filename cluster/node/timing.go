package node

import "time"

// Raft and requests.
const (
	// requestTimeout bounds a proposal, a question or a read, in addition to its context.
	requestTimeout   = 10 * time.Second
	heartbeatTimeout = 500 * time.Millisecond
	leaseTimeout     = heartbeatTimeout / 2
	// falseAlarmTime is how soon a leader must be back for its loss to count as a mistake: the longest timeout,
	// and an election. Config.Multiplier scales it.
	falseAlarmTime = 10 * heartbeatTimeout
	// defaultCommitTimeout is how often an idle leader repeats its commit index. It can be long,
	// because sendOnCommit sends each new one at once.
	defaultCommitTimeout = heartbeatTimeout
	// snapshotInterval is how often to check whether a snapshot is due.
	snapshotInterval = time.Second
	// retryPause is the wait before a retry when raft offers no event to wait for.
	retryPause = 10 * time.Millisecond
	// maxRetryPause bounds the backoff of withLeader. All peers retry a dead leader at the same time, and
	// then its successor. A change of leader ends the pause.
	maxRetryPause = heartbeatTimeout / 2
	// positionTimeout bounds a Position call, before Config.Multiplier applies.
	positionTimeout = 250 * time.Millisecond
)

// The fast election after the leader's process has died.
const (
	// failoverCooldown is the minimum time between two fast elections of one peer.
	failoverCooldown = 10 * time.Second
	failoverRetry    = 5 * time.Millisecond

	// Config.Multiplier scales the next two.

	// failoverTimeout bounds the attempt. After it, raft's ordinary election takes over.
	failoverTimeout = 2 * heartbeatTimeout
	// endorsementTTL allows an election one round trip and one disk write.
	endorsementTTL = 250 * time.Millisecond
)

// The tree of replicas.
const (
	// renewInterval is how often a replica renews its suspension. Config.Multiplier scales it.
	renewInterval = time.Second
	// suspensionTTL ends the suspension of a silent replica. Config.Multiplier scales it.
	suspensionTTL = 3 * renewInterval
	// fetchWait is how long a parent waits for an entry before it replies with none. The caller
	// allows twice as long. Config.Multiplier scales it.
	fetchWait = time.Second
)

// A leader's fitness.
const (
	fitnessInterval = time.Second
	slowCommit      = 250 * time.Millisecond // starts a trial, as does maxLag
	maxLag          = 20 * time.Second       // of a voter that runs; the log names it after half of that
	trialRounds     = 5                      // that a faster voter must win
	lagWarningPause = 30 * time.Second       // status shows a warning for a minute
	maxTrialWrite   = 2 * time.Second
	maxTrialPause   = 8 * time.Second
)

// The disk.
const (
	saveCommitInterval = 250 * time.Millisecond
	diskRetryPause     = 100 * time.Millisecond
	// closeTimeout bounds the wait for raft, which cannot stop while its disk hangs. Pending futures
	// get a tenth of it before the shutdown.
	closeTimeout = 5 * time.Second
)
