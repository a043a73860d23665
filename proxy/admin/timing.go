package admin

import (
	"time"

	"srsx/proxy/admin/client"
	"srsx/proxy/session/failover"
)

// Requests that the client waits for.
const (
	// planTimeout lets the leader wait for the peers' next reports, and plan for a large fleet.
	planTimeout = client.CallTimeout * 2 / 3
	// moveTimeout is how long a request waits for the next key frame. It is below the client's timeout.
	moveTimeout = failover.KeyFrameWait + time.Second
)

// Steps of a request that ask the leader or an origin.
const (
	// leaderTimeout is how long a dry run waits for the leader before it uses the local state.
	leaderTimeout = 2 * time.Second
	// syncTimeout allows for a leader on another continent.
	syncTimeout = 500 * time.Millisecond
	// checkTimeout bounds the calls to an origin.
	checkTimeout = 2 * time.Second
	// identifyTimeout is short, because the publisher waits for the hook's answer.
	identifyTimeout = 300 * time.Millisecond
)

// Long transfers: the CPU profile and backups.
const (
	maxProfile      = time.Minute
	snapshotTimeout = client.SnapshotTimeout
)

// Local state.
const (
	// pollInterval is the time between two looks at local state that sends no events.
	pollInterval = 500 * time.Millisecond
	previewTTL   = time.Hour // of a preview's address
)
