package edgelink

import "time"

// The link.
const (
	syncInterval   = 500 * time.Millisecond
	syncTimeout    = 3 * time.Second // then the edge tries another upstream
	connectTimeout = 4 * time.Second // for each request: four round trips and a lost packet
	maxSilence     = 5 * time.Second
	// failoverWait is how long after the loss of the link a new client waits for the next one.
	failoverWait = 3 * time.Second
	// askTimeout bounds a question whose caller has no deadline.
	askTimeout = 5 * time.Second
	// verifyInterval is the time between two checks of the token at the other upstreams.
	verifyInterval = 3 * time.Second
	// lagsInterval is the time between two reports of viewers that are behind.
	lagsInterval = 3 * time.Second
	// listedAsFailed is how long a peer lists an edge whose link has ended.
	listedAsFailed = time.Minute
)

// How long answers count.
const (
	sharedFor       = time.Second      // a verdict for all viewers of a stream
	playlistFor     = 10 * time.Second // a verdict on a viewer's playlist, unless its key is revoked
	recheckInterval = 30 * time.Second // a grant, while no key changes
	// maxUnchecked is how long sessions that could be revoked outlive the link.
	maxUnchecked = time.Minute
)

// Amounts.
const (
	maxAsking        = 1024    // open questions of an edge about clients
	maxLinksPerToken = 256     // at one peer
	maxRemembered    = 1 << 16 // entries of each table and list
	maxDepartures    = 500     // in one message
	maxPreviews      = 16      // tokens in one message; each may cost a question to all peers
	maxReadings      = 256     // of one request
	maxClientText    = 8 << 10 // bytes in all texts of one visitor
	maxName          = 64      // bytes
	maxText          = 1024    // bytes of any text in an edge's answer
)
