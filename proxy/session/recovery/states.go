package recovery

// State is what a [Machine] is finding out.
type State string

// A session that has lost a connection starts in Lost (lost.go, search.go and publisher.go). From CutOff to Holding,
// its memory has an outage, and no action outlasts the deadline of that. No state leads back to Lost or CutOff.
const (
	Lost      State = "Lost"      // Has the origin failed, or has it closed the connection on purpose?
	CutOff    State = "CutOff"    // Is it only the line of this edge that is down?
	Searching State = "Searching" // Which origin has the stream now?
	Holding   State = "Holding"   // The placement still names the lost origin. Does it return, or is it declared down?
	Closed    State = "Closed"    // The origin works. Has it closed a player only because the publisher was lost?
)

// Each of these states is a whole recovery.
const (
	Unreached State = "Unreached" // A new client's dial has failed (unreached.go).
	Awaiting  State = "Awaiting"  // A player has an origin, and waits for the publisher (publisher.go).
	Stranded  State = "Stranded"  // Players have left an origin that the publisher still feeds (rivals.go).
	Returning State = "Returning" // An encoder is back, while its old connection may still be open (rivals.go).
)

// Step is where a [Machine] is within its [State]. The next result is that of the action in brackets.
type Step string

// The steps, each with what holds during it. TestStepsKeepTheirInvariants checks that.
const (
	entering Step = "" // any state, before its first action; a result is left over from the state before

	checkingOrigin Step = "checking the origin" // Lost [Check]: once, and only for an origin that is still a target

	checkingLine     Step = "checking the line"     // CutOff [CheckLine]: the session is a pull that had media
	checkingUpstream Step = "checking the upstream" // CutOff [Check]: a host has answered, so the line is up

	gettingOrigin Step = "getting an origin" // Searching [UseCopy, Acquire]: there was time left

	checkingReturn      Step = "checking for a return"   // Holding [Check]: no check has passed in this state
	pausingBeforeSearch Step = "pausing before a search" // Holding [Wait]: a check has failed, so the search is due

	pausingBeforeQuestion Step = "pausing before a question" // Closed, Awaiting [Wait]: no answer is outstanding
	askingForPublisher    Step = "asking for the publisher"  // Closed, Awaiting [FindPublisher]: only after that pause
	awaitingChannel       Step = "awaiting the channel"      // Closed [FindPublisher]: the player goes on in any case

	awaitingVerdict Step = "awaiting a verdict" // Unreached [Eject, Wait]: as in the next four, the origin is reported
	takingCopy      Step = "taking a copy"      // Unreached [UseCopy]: a player that may use any copy
	abandoning      Step = "abandoning"         // Unreached [Abandon]: the session made the placement, and has no media
	displacing      Step = "displacing"         // Unreached [Displace]: a publisher, and only once
	reacquiring     Step = "reacquiring"        // Unreached [Acquire]: the last step

	askingLeader       Step = "asking the leader"      // Stranded [AskLeader]: a publisher that holds its lease
	reclaiming         Step = "reclaiming"             // Stranded [Reclaim]: the leader has just seen no other publisher
	evicting           Step = "evicting"               // Returning [Evict]: the next snapshot has the rival's silence
	pausingBeforeRetry Step = "pausing before a retry" // Stranded, Returning [Wait]: the state then starts again
)
