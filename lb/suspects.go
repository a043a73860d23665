package lb

import (
	"strings"
	"time"
)

// SuspectStream is a stream under which several origins have failed in a row. It may use no other
// origin until its time is up, or until [Balancer.Forget].
type SuspectStream struct {
	Stream     Stream
	Crashed    []string // the names of those origins
	ReleasedIn time.Duration
}

// Reason says why the stream is a suspect, and what follows from that.
func (s SuspectStream) Reason() string {
	return strings.Join(s.Crashed, ", ") + " failed in turn while they had it, so it gets no other origin"
}
