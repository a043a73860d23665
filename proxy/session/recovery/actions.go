package recovery

import (
	"errors"
	"time"

	"srsx/lb"
)

// Action is something that the driver must do. Its result is an error, or nil.
type Action struct {
	Kind  Kind
	Until time.Time // the driver cancels the action then; zero: never

	// Only for the kinds that name them.
	Origin lb.Origin
	Time   time.Time
	Err    error
}

// Kind says what an [Action] does. "The origin" is [Snapshot.From].
type Kind string

// Actions of the driver itself.
const (
	Wait   Kind = "wait"
	Finish Kind = "finish" // the recovery ends with Err; nil means that the session goes on
)

// Questions.
const (
	// Check waits for a health check of the origin that starts now. After [ErrPending], it waits for the same check.
	Check Kind = "check"
	// CheckLine probes the origin and some others at once; it fails with [srsx/proxy.ErrLineDown] if none answers.
	CheckLine Kind = "check the line"
	// FindPublisher asks all peers for a publisher that started before Time; see [ErrNoPublisher] and [ErrPending].
	FindPublisher Kind = "find the publisher"
	// AskLeader succeeds if the stream is placed and unpublished. This peer's copy of the state may lag.
	AskLeader Kind = "ask the leader"
	// AwaitSweep waits for the dials of all origins that an [Eject] may have started.
	AwaitSweep Kind = "await the sweep"
)

// Changes of the lease.
const (
	UseCopy  Kind = "use a copy" // go to Origin, which has the stream already
	Acquire  Kind = "acquire"    // get the current placement; the leader makes a new one if its origin is down
	Abandon  Kind = "abandon"    // drop the placement that this session has made, unless others use it, and acquire
	Displace Kind = "displace"   // move the stream off the origin, unless it may have another publisher
	Reclaim  Kind = "reclaim"    // move the placement to the session's own origin, and acquire it
)

// Reports, which cannot fail.
const (
	Suspect       Kind = "suspect"          // ask the balancer to probe the origin
	Eject         Kind = "eject"            // the same, and place no new stream there from this peer
	CountFailure  Kind = "count a failure"  // in the record of the origin's health
	EndFeed       Kind = "end the feed"     // the publisher no longer feeds the origin
	CountFailover Kind = "count a failover" // for the log and the metrics
	CountMove     Kind = "count a move"
)

// Actions on whole sessions.
const (
	EndSession Kind = "end the session" // with Err
	Evict      Kind = "evict"           // end an earlier publisher that has been silent for long enough
	Fetch      Kind = "fetch"           // run one session of a [Pull]; unless Time is zero, it must bring media by then
)

// Results of questions.
var (
	ErrPending     = errors.New("no answer yet")
	ErrFailing     = errors.New("the origin has failed its check")
	ErrNoPublisher = errors.New("no peer has a publisher")
)
