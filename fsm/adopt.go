package fsm

import (
	"errors"
	"slices"
)

// ErrFound is the reason why a found stream stays on its origin.
var ErrFound = errors.New("the stream reached its origin without srsx, so it cannot move")

// FoundHolder holds the placements of streams that reached their origin without srsx. It has no
// lease.
var FoundHolder = Holder{Peer: "(origin)"} //nolint:gochecknoglobals // a constant

// Found reports whether the stream reached its origin without srsx. Such a stream cannot move.
func (p Placement) Found() bool { return slices.Contains(p.Holders, FoundHolder) }

// ReasonFound is the reason of the changes that place and publish a found stream.
const ReasonFound = "found at the origin"

func (c Place) reason() string {
	if c.Holder == FoundHolder {
		return ReasonFound
	}
	return ""
}

// Adopt places a found stream, unless it is published on a running origin. Unlike [Place], it also
// accepts an origin that is draining or full, because the stream is there already.
type Adopt struct {
	Stream      Stream
	Origin      OriginID
	Incarnation Incarnation
}

func (c Adopt) apply(s *State) Result {
	o, err := s.running(c.Origin, c.Incarnation)
	if err != nil {
		return Result{Err: err}
	}
	old := s.find(c.Stream)
	switch {
	case c.Stream.tooLong():
		return Result{Err: ErrTooLong}
	case old == nil:
		r := s.newRecord(c.Stream, o)
		s.insert(r)
		s.emit(r.change(Placed, ReasonFound))
	case old.publishing && s.findOrigin(old.origin.id).State != Down:
		return Result{Placement: s.placement(old)}
	case old.origin.id != o.ID:
		s.move(old, o, ReasonFound)
	}
	return s.hold(s.find(c.Stream), Place{Holder: FoundHolder, Publish: true})
}

// AdoptCommands returns the commands that place a found stream, if it needs any.
func (s *State) AdoptCommands(stream Stream, o Origin) []Command {
	r := s.find(stream)
	accepts := s.Accepts(o.ID, o.Incarnation)
	placed := r != nil && s.findOrigin(r.origin.id).State != Down
	published := placed && r.publishing
	copied := placed && len(r.origin.copies) > 0
	switch {
	case o.State == Down, stream.tooLong(), published, copied:
		return nil
	case placed && r.origin.id == o.ID, !placed && accepts:
		return []Command{Place{Stream: stream, Origin: o.ID, Incarnation: o.Incarnation, Holder: FoundHolder, Publish: true}}
	default:
		return []Command{Adopt{Stream: stream, Origin: o.ID, Incarnation: o.Incarnation}}
	}
}
