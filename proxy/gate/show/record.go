package show

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Record is all that the peers store about the latest show of a stream. The zero value means that none is known.
type Record struct {
	Show

	// Phase is empty if only the start is known: the log may lack the rest, and the rows of release 0.6.0 do.
	Phase   Phase
	Since   time.Time // of that phase
	Encoder string    // see [Register.Begin]
	IsOwned bool      // by that encoder; see [Register.Claim]

	key   string
	start string // the value of the first row
}

// Phase is what has last happened to a show. An encoder that stops may have a hiccup, or its show may be over. Only the
// operator can tell: by [Register.SetBreak], and by [Register.Close].
type Phase string

// The phases of a show.
const (
	OnAir   Phase = "on"
	InBreak Phase = "break"  // its encoder has left
	Closed  Phase = "closed" // by the operator
	Free    Phase = "free"   // it began while its stream was open to all
)

// A record is stored as two rows. Of two values of a row, the greater is the newer. Times are Unix milliseconds.
//
//	KEY        START
//	KEY/state  SINCE START PHASE ENCODER OWNED
const (
	stateSuffix = "/state"
	// unnamed is the start of a show without an identity: one that began unguarded.
	unnamed = "0"
	// noStart is the start in the second row if there is no first: the stream was locked on air.
	noStart = "-"
)

// parseRecord reads the values of the two rows, which may be empty. A state of another show gives only its time.
func parseRecord(key, start, state string) Record {
	r := Record{key: key, start: start}
	if began, _ := strconv.ParseInt(start, 10, 64); began > 0 {
		r.Show = Show{ID: idOf(key, began), Began: time.UnixMilli(began)}
	}
	r.IsOver = start != ""

	if state == "" {
		return r
	}

	var fields [5]string
	for i := range fields {
		fields[i], state, _ = strings.Cut(state, " ")
	}

	since, _ := strconv.ParseInt(fields[0], 10, 64)
	r.Since = time.UnixMilli(since)

	if fields[1] == cmp.Or(start, noStart) {
		r.Phase = Phase(fields[2])
		r.Encoder = fields[3]
		r.IsOwned = fields[4] == "true"
	}

	return r
}

// enter returns the second row for a phase that begins at some time.
func (r Record) enter(phase Phase, at time.Time) row {
	since := max(at.UnixMilli(), r.Since.UnixMilli()+1) // another peer's clock may be ahead

	value := fmt.Sprintf("%d %s %s %s", since, cmp.Or(r.start, noStart), phase, r.Encoder)
	if r.IsOwned && r.Encoder != "" {
		value += " true"
	}

	return row{key: r.key + stateSuffix, value: value}
}

// HasOtherEncoder reports whether the show is known not to be that of an encoder, or may be anyone's.
func (r Record) HasOtherEncoder(encoder string) bool {
	if r.Phase == "" {
		return r.ID != ""
	}

	return r.Encoder != "" && r.Encoder != encoder
}
