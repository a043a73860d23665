package rtmpwire

import (
	"bytes"
	"errors"
)

// ErrDisguised means that a client hides the start of a stream from a relay.
var ErrDisguised = errors.New("publish or play in disguise")

// Types of shared object messages (RTMP 1.0 section 7.1.3).
const (
	typeSharedAMF3 = 16
	typeShared     = 19
)

// mayDisguise reports whether nginx-rtmp looks for commands in messages of a type.
func mayDisguise(kind uint8) bool {
	return (kind >= TypeDataAMF3 && kind <= TypeCommand) || kind == TypeAggregate
}

// IsDisguised reports whether nginx-rtmp would start a stream for a message that is no plain
// publish, play or play2. It ignores the case of a name and what follows a zero byte, and it
// finds commands in data messages, shared objects and aggregates.
func IsDisguised(m *Message) bool {
	if m.Type == TypeAggregate {
		return isDisguisedInAggregate(m)
	}
	if !mayDisguise(m.Type) {
		return false
	}
	name, _, _ := bytes.Cut(leadingName(m), []byte{0})
	for _, start := range []string{"publish", "play", "play2"} {
		if bytes.EqualFold(name, []byte(start)) {
			return CommandName(m) != start
		}
	}
	return false
}

// leadingName returns the string that a message begins with.
func leadingName(m *Message) []byte {
	skip := 0
	if m.Type <= TypeCommandAMF3 {
		skip++ // the zero byte of AMF3
	}
	if m.Type != typeShared && m.Type != typeSharedAMF3 {
		skip++ // the marker
	}
	r := amfReader{b: m.Body[min(skip, len(m.Body)):]}
	return r.take(r.uint(2))
}

// isDisguisedInAggregate reports whether an aggregate (RTMP 1.0 section 7.1.6) has more in it
// than media and plain data.
func isDisguisedInAggregate(m *Message) bool {
	for part := range m.Parts {
		switch part.Type {
		case TypeSetChunkSize, TypeAbort, TypeCommand, TypeCommandAMF3, TypeAggregate:
			return true
		default:
			if IsDisguised(&part) {
				return true
			}
		}
	}
	return false
}
