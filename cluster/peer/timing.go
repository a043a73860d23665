package peer

import "time"

// Founding and joining.
const (
	// callerWait is how long a single peer listens before it founds a cluster. If it replaces a member,
	// a leader or candidate dials its address within that time.
	callerWait      = time.Second
	joinedInterval  = 100 * time.Millisecond // between polls of awaitJoined
	waitingDelay    = time.Second            // most peers have joined by then
	waitingInterval = 10 * time.Second
)

// Leaving and removal.
const (
	commandTimeout = 10 * time.Second       // for an operator's command
	declareTimeout = 2 * time.Second        // for broadcasting a forced leave
	removePause    = 100 * time.Millisecond // between retries
	gossipPause    = 10 * time.Millisecond  // between polls of awaitLeaving and followClusterID
	// leaveTimeout allows a restarting voter to return, or a replica to be promoted.
	leaveTimeout    = commandTimeout
	announceTimeout = 5 * time.Second // for broadcasting a leave
	// replaceSilentAfter applies to a failed member whose address gives no answer at all.
	replaceSilentAfter = 10 * time.Second
)

// Raft, and questions to other members.
const (
	// raftTimeout is the I/O timeout of Raft's transport, except for snapshots.
	raftTimeout    = 10 * time.Second
	initPause      = 200 * time.Millisecond // between attempts of initCluster
	contactTimeout = time.Second            // for a poll of another member's progress
	vitalsTimeout  = 500 * time.Millisecond
)

// Events in the log.
const (
	pollInterval = 500 * time.Millisecond
	// electionAllowance is how long the cluster may lack a leader before that is an outage.
	// Config.Multiplier scales it.
	electionAllowance = 3 * time.Second
	// meetAllowance is the time that gossip gets to find a member, which it lists as failed until then.
	meetAllowance = 10 * time.Second
	// formingAllowance is how long a cluster may have too few voters while its peers start.
	formingAllowance = 5 * time.Second
	// diskSettling is how long writes must succeed again. A full disk still accepts some.
	diskSettling = 3 * time.Second
)
