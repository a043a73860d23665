package failover

import (
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// ID names one attempt to connect to an origin. A [Machine] never uses one twice.
type ID uint32

// First is the upstream with which a session starts.
const First ID = 1

// Event is something that has happened. An event for an upstream that is closed has no effect.
type Event interface{ event() }

type (
	// Review brings the session's current targets, and makes the machine look at the clock. It is
	// due after every other event, after a Review that returned actions, and at [Machine.Deadline].
	Review struct{ Targets proxy.Targets }

	// Opened answers [Open]: the origin has accepted the client's request.
	Opened struct{ ID ID }

	// Ready answers [Prepare]: the upstream may take over After a time. The earliest time counts.
	Ready struct {
		ID    ID
		After time.Duration
	}

	// Flowing says that a frame has passed an upstream. It matters only while [Machine.WatchesMedia].
	Flowing struct{ ID ID }

	// KeyFrame says that a publisher has sent a key frame to an upstream, which shortens an overlap.
	// It matters only while [Machine.WatchesMedia].
	KeyFrame struct{ ID ID }

	// Ended says that an upstream has closed, or has failed to open. io.EOF and [lb.ErrNotFound] mean
	// that the origin works and does not have the stream now.
	Ended struct {
		ID  ID
		Err error
	}

	// Stalled says that no media passes an upstream that is still connected. Err is a timeout.
	Stalled struct {
		ID  ID
		Err error
	}

	// Unpublished says that an origin has announced the end of the stream, and keeps the player.
	Unpublished struct {
		ID  ID
		Err error // ends the session if the publisher does not return
	}

	// Recovered answers [Recover]. Without an error, the session goes on at Origin.
	Recovered struct {
		ID        ID
		Origin    lb.Origin
		Err       error
		Dismissed bool // the origin is healthy, and has closed the connection on purpose
	}

	// Expired answers [Await]: the publisher has not come back.
	Expired struct{ Wait int }
)

func (Review) event()      {}
func (Opened) event()      {}
func (Ready) event()       {}
func (Flowing) event()     {}
func (KeyFrame) event()    {}
func (Ended) event()       {}
func (Stalled) event()     {}
func (Unpublished) event() {}
func (Recovered) event()   {}
func (Expired) event()     {}

// Action is something that the caller must do, in the order given.
type Action interface{ action() }

// Actions for the protocol.
type (
	// Open repeats the client's request at an origin. [Opened] or [Ended] must follow.
	Open struct {
		ID       ID
		Origin   lb.Origin
		IsSecond bool // the session has another upstream at that origin
	}

	// Prepare asks for [Ready], while another upstream carries the stream. A player's upstream reads
	// ahead to a frame where it can take over. A publisher's is fed from the next key frame.
	Prepare struct{ ID ID }

	// Switch makes an upstream carry the stream now, whether it was prepared or not.
	Switch struct{ ID ID }

	// Close closes an upstream, or stops opening it.
	Close struct{ ID ID }

	// Idle says that the publisher has not come back, while the player's upstream is still open.
	// The protocol ends the session with Err, or lets the player wait as the origin would.
	Idle struct{ Err error }

	// End ends the session. It is the last action, and no upstream is open after it.
	End struct{ Err error }
)

// Actions for the router; see [proxy.Follower].
type (
	// Recover asks where the session goes on without an origin. [Recovered] must follow.
	Recover struct {
		ID    ID // the upstream that failed
		From  lb.Origin
		Cause error
	}

	// Joined reports that an origin has the session now, or why a publisher cannot feed it.
	Joined struct {
		Origin lb.Origin
		Err    error
	}

	// Left reports that a publisher no longer feeds an origin.
	Left struct{ Origin lb.Origin }

	// Await starts to wait for the publisher. [Expired] with the same number may follow.
	Await struct{ Wait int }

	// StopAwait ends that wait.
	StopAwait struct{}
)

func (Open) action()      {}
func (Prepare) action()   {}
func (Switch) action()    {}
func (Close) action()     {}
func (Idle) action()      {}
func (End) action()       {}
func (Recover) action()   {}
func (Joined) action()    {}
func (Left) action()      {}
func (Await) action()     {}
func (StopAwait) action() {}
