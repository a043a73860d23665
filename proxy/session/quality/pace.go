package quality

import (
	"fmt"
	"time"

	"srsx/proxy/meter"
)

// Pace compares media time with wall time for a flow that is no session, such as a channel's input. It
// uses the rule of a stream's verdict. The zero value is ready, and is not safe for concurrent use.
type Pace struct{ source source }

// Add takes the flow of about a second.
func (p *Pace) Add(flow meter.Flow, elapsed time.Duration) {
	p.source.add(&SourceReading{Flow: flow, Elapsed: elapsed})
}

// Symptom describes media that keeps falling behind, or returns "". A flow that comes in batches may
// lose the time of one batch.
func (p *Pace) Symptom(batch time.Duration) string {
	e := evidence{window: p.source.window(), traits: p.source.traits}
	if len(e.window) == 0 || !e.fallsBehind() {
		return ""
	}

	lost := time.Duration(e.window[len(e.window)-1].lag-e.window[0].lag) * time.Millisecond
	if lost < batch {
		return ""
	}
	return fmt.Sprintf("media arrives at %.2f times real time", p.source.speed())
}
