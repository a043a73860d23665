package port

import "time"

// Accepted connections.
const (
	// callerTTL is longer than the pause between a leader's or candidate's calls to a missing member.
	callerTTL = 10 * time.Second
	// maxAcceptPause caps the backoff after a temporary error such as EMFILE.
	maxAcceptPause = time.Second
)

// Watching a peer's process.
const (
	// confirmTimeout allows for a dying process, whose listener may be closed last.
	confirmTimeout  = time.Second
	minRewatchPause = 50 * time.Millisecond
	maxRewatchPause = 5 * time.Second
)

// Certificates.
const (
	// certificateCheckInterval gives an operator prompt feedback on replaced files.
	certificateCheckInterval = 10 * time.Second
	// Warn daily in a certificate's last month, or the last third of a shorter lifetime. Open
	// connections outlive it, so expiry would otherwise show only at the next reconnect.
	renewalNotice = 30 * 24 * time.Hour
	renewalRepeat = 24 * time.Hour
)
