package health

import (
	"errors"
	"fmt"
	"maps"
	"time"

	"srsx/lb"
)

// Trouble is why a port should get no new stream. A later one outweighs the earlier ones.
type Trouble uint8

// The troubles. Each ends by itself unless it is seen again.
const (
	None          Trouble = iota
	RefusedStream         // it has refused the encoder of this one stream, perhaps rightly
	Refusing              // it refuses encoders that other origins accept
	Failing               // sessions get no usable answer
	Silent                // a probe gets no answer, while the origin's pings do
	Unreachable           // dials fail
)

// Describe returns the trouble of a port in words.
func (t Trouble) Describe(port lb.Protocol) string {
	return [...]string{
		RefusedStream: "it has just refused this stream's encoder",
		Refusing:      "it refuses encoders that other origins accept",
		Failing:       fmt.Sprintf("%d sessions in a row have failed at its %s port", maxFailures, port),
		Silent:        lb.SilentPortError{Port: port}.Error(),
		Unreachable:   "not reached from this peer",
	}[t]
}

const (
	maxFailures  = 3    // of sessions in a row
	maxOverruled = 2    // refusals in a row; a single key may have become valid between two attempts
	maxRefused   = 1000 // streams that a record remembers
)

// Record is all that this peer knows about the health of one port of one origin. It takes events and returns
// actions. It does no I/O and reads no clock; a [Monitor] runs it. The zero value is a port without trouble.
type Record struct {
	until         [Unreachable + 1]time.Time // when each trouble ends
	dialAt, askAt time.Time                  // the earliest times of the next probes

	failures    int // of sessions in a row
	refused     map[lb.Stream]refusal
	overruled   int  // refused encoders that another origin has accepted, since this one last accepted any
	hasAccepted bool // any client, ever

	isFailing bool      // the last ping has failed
	failedAt  time.Time // the last sign of a failure or a restart
	waitFrom  time.Time // start of the pings that have had no answer; zero: none
}

type refusal struct {
	credentials string
	until       time.Time
}

// Trouble says why the port should not get a stream now. The stream may be zero.
func (r *Record) Trouble(now time.Time, stream lb.Stream) Trouble {
	for t := Unreachable; t > RefusedStream; t-- {
		if now.Before(r.until[t]) {
			return t
		}
	}

	if now.Before(r.refused[stream].until) {
		return RefusedStream
	}

	return None
}

// Handle takes an event and returns what to do. now must not go back.
func (r *Record) Handle(now time.Time, e Event) (actions []Action) {
	before := r.Trouble(now, lb.Stream{})

	switch {
	case e.Kind < Dialed:
		actions = r.planProbes(now, e)
	case e.Kind < Unreached:
		r.noteProbe(now, e)
	default:
		r.noteSession(now, e)
	}

	after := r.Trouble(now, lb.Stream{})
	if after > before {
		actions = append(actions, Action{Eject, e.Err})
	}
	if after == None && before != None && e.Kind != Returned {
		actions = append(actions, Action{Kind: Readmit})
	}
	if e.Kind == Unreached || (e.Kind == Asked && e.Err != nil) {
		actions = append(actions, Action{Report, e.Err})
	}

	return actions
}

// planProbes probes only a port in doubt: at a full SRS, a probe would silence the port that it asks.
func (r *Record) planProbes(now time.Time, e Event) (actions []Action) {
	maps.DeleteFunc(r.refused, func(_ lb.Stream, past refusal) bool { return now.After(past.until) })
	if r.isFailing && now.Sub(r.failedAt) >= FailureMemory { // the pings have stopped
		r.isFailing = false
		r.waitFrom = time.Time{}
	}

	switch e.Kind {
	case Returned:
		*r = Record{hasAccepted: r.hasAccepted, isFailing: r.isFailing, failedAt: r.failedAt, waitFrom: r.waitFrom}
		return nil
	case StillDown:
		r.renewUnreachable(now)
		return nil
	default:
	}

	if (e.Kind == Doubted || now.Before(r.until[Unreachable])) && !now.Before(r.dialAt) {
		r.dialAt = now.Add(dialPause)
		actions = append(actions, Action{Kind: Dial})
	}

	maybeSilent := e.Traffic.Waits || (e.Traffic.Stalls && !e.Traffic.Flows) || now.Before(r.until[Silent])
	if maybeSilent && !now.Before(r.askAt) {
		r.askAt = now.Add(askPause)
		actions = append(actions, Action{Kind: Ask})
	}

	return actions
}

func (r *Record) renewUnreachable(now time.Time) {
	if now.Before(r.until[Unreachable]) {
		r.until[Unreachable] = now.Add(probeMemory)
	}
}

func (r *Record) noteProbe(now time.Time, e Event) {
	switch {
	case e.Kind == Dialed && e.Err == nil:
		r.until[Unreachable] = time.Time{}
	case e.Kind == Dialed:
		r.renewUnreachable(now)
	case e.Kind == Asked && e.Err == nil:
		r.until[Silent] = time.Time{}
	case e.Kind == Asked:
		r.until[Silent] = now.Add(probeMemory)
	case e.Kind == PingSent && r.waitFrom.IsZero():
		r.waitFrom = now
	case e.Kind == Pinged:
		r.isFailing = e.Err != nil
		if !errors.Is(e.Err, errSilentOrigin) { // a refusal is an answer
			r.waitFrom = time.Time{}
		}
	}

	if e.Kind == Restarted || (e.Kind == Pinged && e.Err != nil) {
		r.failedAt = now
	}
}

// noteSession counts nothing that a client can cause by itself. A wrong key is refused by every origin, so a refusal
// counts only when another origin has accepted the same credentials.
func (r *Record) noteSession(now time.Time, e Event) {
	stream := e.Encoder.Stream

	switch e.Kind {
	case Unreached:
		r.until[Unreachable] = now.Add(probeMemory)
	case Served:
		r.failures = 0
		r.until[Failing] = time.Time{}
	case Failed:
		r.failures++
		if r.failures >= maxFailures && !now.Before(r.until[Failing]) {
			r.failures = 0
			r.until[Failing] = now.Add(failingTime)
		}
	case Refused:
		if r.refused == nil {
			r.refused = make(map[lb.Stream]refusal)
		}
		if _, isKnown := r.refused[stream]; isKnown || len(r.refused) < maxRefused {
			r.refused[stream] = refusal{e.Encoder.Credentials, now.Add(refusalMemory)}
		}
	case Accepted:
		r.hasAccepted = true
		r.overruled = 0
		r.until[Refusing] = time.Time{}
		delete(r.refused, stream)
		for other, past := range r.refused { // a hook that all origins share may have failed for a moment
			r.refused[other] = refusal{until: past.until}
		}
	default:
		r.overrule(now, e.Encoder)
	}
}

func (r *Record) overrule(now time.Time, accepted Encoder) {
	past, wasRefused := r.refused[accepted.Stream]
	if !wasRefused || past.credentials != accepted.Credentials {
		return
	}

	r.overruled++
	if r.overruled >= maxOverruled {
		r.until[Refusing] = now.Add(refusalMemory)
	}
}
