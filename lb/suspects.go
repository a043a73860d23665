package lb

import (
	"strings"
	"time"
)

// SuspectStream is a stream under which several origins have failed in a row. During a pause it may use only
// origins that have started since. [Balancer.Forget] ends the pause.
type SuspectStream struct {
	Stream     Stream
	Crashed    []string      // the names of those origins
	ReleasedIn time.Duration // 0: the pause is over
}

// Reason says why the stream is a suspect, and what follows from that.
func (s SuspectStream) Reason() string {
	reason := strings.Join(s.Crashed, ", ") + " failed in turn while they had it"
	if s.ReleasedIn == 0 {
		return reason
	}

	return reason + ", so for " + s.ReleasedIn.Round(time.Second).String() + " it gets only an origin that has just started"
}
