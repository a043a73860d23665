package splice

import "bytes"

// maxLeadHeaders bounds the bytes of the headers in a [Lead].
const maxLeadHeaders = 256 << 10

// Lead is the start of the next feed in a planned move: its headers, then its media from the first
// frame at which it can take over. The zero value is empty.
type Lead struct {
	messages    []Message
	headerBytes int
	complete    bool
}

// Complete reports whether the lead is long enough. The caller then stops reading the next feed
// until the current one has [Timeline.Reached] it.
func (l *Lead) Complete() bool { return l.complete }

// Take empties the lead and returns its messages. They go through [Timeline.Retime] after the switch.
func (l *Lead) Take() []Message {
	messages := l.messages
	*l = Lead{}
	return messages
}

// Preview shows the timeline the next message of the next feed, and copies it into the lead if the
// player will need it. A complete lead takes every message, so that the caller can finish a read.
func (t *Timeline) Preview(l *Lead, m Message) {
	kind, _ := Classify(m)
	switch {
	case l.complete:
	case t.Expect(m):
		l.complete = true
	case kind == Header && l.headerBytes < maxLeadHeaders:
		l.headerBytes += len(m.Data)
	default:
		return
	}
	m.Data = bytes.Clone(m.Data)
	l.messages = append(l.messages, m)
}
