package gossip

import "time"

// Joining.
const (
	joinPause = time.Second // between two attempts of Join, and the first backoff while no peer is reachable
	// While peers are joining, each exchanges state with a random peer. Otherwise a lost packet
	// would go unnoticed for 30 s. The interval grows with the cluster to keep the total rate flat.
	settleWindow = 10 * time.Second
	settlePause  = 500 * time.Millisecond // for up to ten peers
	// Retry recently failed peers quickly. An isolated peer is slow to declare the others failed,
	// so it will not rejoin them by itself.
	recentFailureWindow = 5 * time.Minute
	recentFailurePause  = 2 * time.Second
	movedPause          = 2 * time.Second // while others still list our old address
	movedWindow         = time.Minute     // longer than the old address takes to time out
	lookupTimeout       = 5 * time.Second
)

// Rejoining and the transport.
const (
	defaultRejoin = 30 * time.Second
	// searchPause is half of the time for which a single founder listens.
	searchPause = 500 * time.Millisecond
	// broadcastTimeout bounds the wait for a broadcast to go out; gossip spreads it further.
	broadcastTimeout = 2 * time.Second
	acceptPause      = 50 * time.Millisecond
)

// Refused peers.
const (
	refusalTTL         = time.Minute      // after this time Why no longer reports a refusal
	refusalLogInterval = refusalTTL       // between two lines about one refused peer
	namesakeTTL        = 12 * time.Second // longer than a round of joins with a silent seed
	// Long enough to run srsx status here after a join has failed at another host.
	refusedHostTTL = 5 * time.Minute
	inviteTTL      = refusedHostTTL
	labelTimeout   = 2 * time.Second // for the first bytes from an unknown host
)

// How long absent peers stay listed, and when the list is saved.
const (
	failedTTL = 72 * time.Hour // as long as a stopped peer stays a member
	leftTTL   = time.Hour      // long enough to be read in `srsx members`
	// saveInterval batches changes, so that thirty peers starting cause one write.
	saveInterval = time.Second
)
