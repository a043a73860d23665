// Package doctor checks a peer's host, its ports and the other peers, and suggests fixes.
package doctor

// Level is the severity of a [Finding].
type Level string

// The levels.
const (
	OK      Level = "ok"
	Warn    Level = "warn"    // will cause trouble soon or under load
	Bad     Level = "bad"     // does not work
	Unknown Level = "unknown" // could not be checked
)

// Finding is the result of one check.
type Finding struct {
	Check string `json:"check"`        // what was checked
	Level Level  `json:"level"`        // ok, warn, bad, or unknown if it could not be checked
	What  string `json:"what"`         // the result, for people
	Do    string `json:"do,omitempty"` // the suggested fix

	Code Code   `json:"code,omitempty"` // the subject, for programs, such as no_quorum; not all findings have one
	Peer string `json:"peer,omitempty"` // with the code port_closed, the peer that has the port

	// Past marks an event that has not recurred for a minute. For srsx status, it is no problem any more.
	Past bool `json:"past,omitempty"`
}

// Warning returns a finding of the level [Warn].
func Warning(check, what, do string) Finding {
	return Finding{Check: check, Level: Warn, What: what, Do: do}
}

// Needs are the host resources that a peer requires.
type Needs struct {
	Files  uint64 // file descriptors at the connection limit
	Buffer int    // bytes per UDP socket; 0 if there is none
}
