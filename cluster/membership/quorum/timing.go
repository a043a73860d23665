package quorum

import "time"

// The reconciler.
const (
	reconcileInterval = time.Second
	stepTimeout       = 5 * time.Second // for Raft to accept a step
	noteInterval      = time.Hour       // before the log repeats a note
)

// When a server gains or loses its place.
const (
	stabilization = 2 * time.Second  // a replica must be healthy this long before it votes
	replaceAfter  = time.Minute      // an absent voter loses its vote; longer than a restart
	urgentAfter   = 10 * time.Second // the same, if that lets the cluster survive a further failure
	removeAfter   = 72 * time.Hour   // an absent server is removed
	// maxGap caps the absence counted between observations, in case the leader was paused.
	maxGap = 10 * time.Second
)
