package health

import "srsx/lb"

// Event is something that this peer has seen at a port.
type Event struct {
	Kind Kind

	// Only for the kinds that name them.
	Err     error
	Traffic Traffic
	Encoder Encoder
}

// Kind says what an [Event] is, or what an [Action] does.
type Kind uint8

// Events from the clock and the balancer.
const (
	Review    Kind = iota // brings the Traffic of the last second
	StillDown             // replaces Review while the origin is declared down, since the balancer then probes it
	Returned              // the origin is up again, or its record has lost its meaning
	Doubted               // another host has vanished, so this one may have too

	// Events from probes.
	Dialed    // answers [Dial] with Err; also follows a session's successful dial
	Asked     // answers [Ask] with Err
	PingSent  // only at the [MainPort], as are the next two
	Pinged    // with Err
	Restarted // the connection for pings has broken

	// Events from sessions.
	Unreached         // a dial or a handshake has failed with Err
	Served            // a session has got its first media
	Failed            // a session that was owed an answer has got none, but Err
	Refused           // the origin has turned Encoder away
	Accepted          // it has kept Encoder for longer than a refusal takes
	AcceptedElsewhere // another origin has done so, at Encoder's first attempt there

	// Actions.
	Dial    // connect to the port
	Ask     // connect, and wait for an answer
	Report  // pass Err to the balancer
	Eject   // log that new streams avoid the origin, because of Err
	Readmit // log that they no longer do
)

// Action is something that the caller must do.
type Action struct {
	Kind Kind
	Err  error
}

// Traffic sums up the players of published streams at a port.
type Traffic struct {
	Flows  bool // one has got media
	Stalls bool // one that had media gets none
	Waits  bool // one has had no answer at all
}

// Encoder is what stays the same when an encoder calls again.
type Encoder struct {
	Stream      lb.Stream
	Credentials string // a digest; empty: they prove nothing
}
