package redislog

import "time"

// Calls to Redis, and through it.
const (
	dialTimeout = 2 * time.Second
	// callTimeout allows for a large base: a million placements take 45 MB.
	callTimeout = 5 * time.Second
	// slotsMaxAge is how long a peer may keep calling a master of a Redis Cluster that hangs, and so sends no redirect.
	slotsMaxAge = 10 * time.Second

	// Bounds of the retry backoff.
	minPause = 50 * time.Millisecond
	maxPause = 2 * time.Second
	// defaultRecoveryWait lets every peer that has the state reconnect.
	defaultRecoveryWait = maxPause + 500*time.Millisecond

	// proposeTimeout bounds every Propose.
	proposeTimeout = callTimeout
	// answerTimeout bounds both waiting for a reply and computing one.
	answerTimeout = proposeTimeout
	// denialMemory is how long [Log.Denial] reports a command after its last attempt.
	denialMemory = time.Minute
)

// Presence.
const (
	heartbeatInterval = time.Second
	// lease is how long presence and leadership last without a heartbeat. An exited process is
	// detected sooner, because its channel has no subscriber.
	lease = 3 * heartbeatInterval
	// oldPeerLogInterval is the time between two log lines about a peer of an old release.
	oldPeerLogInterval = time.Minute
	// keyTTL expires the keys of a fleet that no longer runs.
	keyTTL = 24 * time.Hour
)

// The roster.
const (
	// RosterTTL is how long an absent peer stays, as in a Raft cluster.
	RosterTTL = 72 * time.Hour
	// rosterRenewal is the age at which the entry of a live peer is written again.
	rosterRenewal = time.Hour
	// rosterInterval is the time between two merges while all peers are present.
	rosterInterval = 10 * heartbeatInterval
)
