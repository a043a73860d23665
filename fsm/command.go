package fsm

import "time"

// Command is one change of the state. Every command is idempotent, because a proposer retries when
// it does not learn the outcome.
type Command interface {
	apply(s *State) Result
	kind() kind
	appendTo(b []byte) []byte // encodes the fields, without the kind
}

// Result is the outcome of a command. Changes are in the order of application.
type Result struct {
	Err       error
	Placement Placement // after Place, Unpublish, Release or Move
	Created   bool      // Place created the placement
	Holder    Holder    // of a Place that succeeded
	Changes   []Change
}

// ChangeKind says what happened.
type ChangeKind uint8

// The changes to a stream, an origin or the cluster.
const (
	Placed ChangeKind = iota
	Replaced
	Moved
	Forgotten
	Released
	Published
	Unpublished
	Held // the holders changed
	OriginChanged
	OriginCameUp
	OriginWentDown
	OriginDrains
	OriginDrained
	OriginRemoved
	Founded  // the cluster has its name and secret
	Promoted // a copy has become the primary
	CopyJoining
	CopyLive
	CopyLeaving
	CopyDropped
	ItemChanged // written or deleted
	ItemRemoved // without a tombstone
)

// Change is one effect of a command.
type Change struct {
	Kind       ChangeKind
	Stream     Stream   // zero for changes of an origin
	Origin     OriginID // where the stream is now, or the origin concerned
	From       OriginID // previous origin, for Replaced, Moved, Promoted and CopyJoining
	Generation uint64   // of the placement; for OriginDrained and OriginRemoved, the upper bound of those dropped
	Reason     string
	Item       *Item // for ItemChanged and ItemRemoved
}

// Apply runs the commands of the log entry at index in order and returns their results. at is the
// proposer's time, truncated to milliseconds. The state machine's time never goes back.
func (s *State) Apply(index uint64, at time.Time, commands ...Command) []Result {
	s.index = index
	s.now = max(s.now, min(at.UnixMilli(), maxMillis))
	results := make([]Result, len(commands))
	s.changes = make([]Change, 0, 2*len(commands)) // one allocation for all results
	for i, c := range commands {
		s.sequence++
		from := len(s.changes)
		results[i] = c.apply(s)
		if to := len(s.changes); to > from {
			results[i].Changes = s.changes[from:to:to]
		}
	}
	return results
}

// emit adds a change to the result of the current command.
func (s *State) emit(c Change) { s.changes = append(s.changes, c) }

func (r *record) change(kind ChangeKind, reason string) Change {
	return Change{Kind: kind, Stream: r.stream, Origin: r.origin.id, Generation: r.generation, Reason: reason}
}
