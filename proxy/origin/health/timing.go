package health

import "time"

// Probes and pings.
const (
	// DefaultTimeout bounds a ping, and a probe that waits for an answer.
	DefaultTimeout = 2 * time.Second
	// CheckDelay batches the sessions of a dying origin, and lets it close its last socket.
	CheckDelay = 10 * time.Millisecond
	// maxSetupTime bounds the time that servers give a client from the handshake to connect.
	maxSetupTime = 65 * time.Second
	// The least times between two probes of a port. Reviews round them up to whole seconds.
	dialPause = 1500 * time.Millisecond
	askPause  = 2500 * time.Millisecond
)

// How long a [Record] remembers.
const (
	probeMemory = 5 * time.Second // a failed probe; the next one ends within that time
	failingTime = 30 * time.Second
	// refusalMemory covers the pause between an encoder's attempts, and stays below the minute of law 4.
	refusalMemory = 45 * time.Second
	// FailureMemory is how long a failure explains the end of a connection that is older than it.
	FailureMemory = 10 * time.Second
)
