package splice

import "bytes"

// Limits of a [Lead], in bytes.
const (
	maxLeadHeaders  = 256 << 10
	maxLeadMedia    = 2 << 20
	messageOverhead = 64 // counted for each message, so that empty ones have a limit too
)

// soundWait is how many ms after its key frame a lead waits for sound.
const soundWait = 250

// Lead is the start of the next feed in a planned move: its headers, then its media from the first
// frame at which it can take over. The zero value is empty.
//
// One key frame is enough as a rule. If the player has got several like it, as from a slide or a loop,
// the sound after the key frame says which one it is. Silence and loops repeat that too. So the lead
// then grows until its end is close to the end of the old feed, and its length tells where it began.
type Lead struct {
	messages    []Message
	headerBytes int
	mediaBytes  int

	begun    bool // it has its first frame
	signed   bool // the signature of that frame needs no more sound
	hasGOP   bool // it has reached the next frame at which a feed can take over
	complete bool

	length int32 // ms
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
	m.Type = t.typeOf(m)
	role, tr := Classify(m)
	isFrame := role != Header && !isData(m) && m.Type != tsLoose
	switch {
	case l.complete:
	case l.begun:
		l.mediaBytes += messageOverhead + len(m.Data)
		if isFrame {
			t.extendLead(l, m, role, tr)
		}
		t.judgeLead(l)
	case isFrame && t.isEntry(role):
		t.beginLead(l, m, role)
	case role == Header && l.headerBytes < maxLeadHeaders:
		l.headerBytes += messageOverhead + len(m.Data)
	default:
		return
	}
	m.Data = bytes.Clone(m.Data)
	l.messages = append(l.messages, m)
}

func (t *Timeline) beginLead(l *Lead, m Message, role Kind) {
	first := signatureOf(m, role)
	l.begun = true
	l.signed = role != KeyFrame
	t.meeting = meeting{state: meetingOpen, first: first, stamp: m.Timestamp, since: t.latest, inBand: hasParameterSets(m)}
	t.estimateLead(l)

	known, isKnown := t.history.newest(first)
	switch {
	case !isKnown:
		t.completeLead(l)
	case t.history.isCertain(first):
		t.meeting.at = known.at
		t.completeLead(l)
	default:
		t.judgeLead(l)
	}
}

func (t *Timeline) extendLead(l *Lead, m Message, role Kind, tr Track) {
	l.length = max(l.length, int32(m.Timestamp-t.meeting.stamp))
	t.estimateLead(l)
	l.hasGOP = l.hasGOP || t.isEntry(role)
	if l.signed {
		return
	}
	isSound := !tr.IsVideo()
	if isSound {
		t.meeting.first.sound = signatureOf(m, role).asSound()
	}
	l.signed = isSound || role == KeyFrame || l.length > soundWait
}

// estimateLead assumes that the ends of both feeds show the same moment.
func (t *Timeline) estimateLead(l *Lead) {
	t.meeting.at = t.latest - uint32(l.length)
	t.meeting.expires = t.latest + maxGap
}

// judgeLead completes a lead if more of it would not help to find its start in the old feed.
func (t *Timeline) judgeLead(l *Lead) {
	if l.mediaBytes > maxLeadMedia {
		t.cutLead(l)
		return
	}
	if !l.signed {
		return
	}
	known, isKnown := t.history.newest(t.meeting.first)
	hasCaughtUp := int32(t.meeting.at-known.at) <= maxPause
	if !isKnown || hasCaughtUp || t.hasWaitedForLead() || l.hasGOP {
		t.completeLead(l)
	}
}

// cutLead completes a lead whose length says nothing. So much media at once comes from a GOP cache,
// which starts at the last key frame.
func (t *Timeline) cutLead(l *Lead) {
	known, isKnown := t.history.newest(t.meeting.first)
	if isKnown {
		t.meeting.at = known.at
	}
	t.completeLead(l)
}

func (t *Timeline) completeLead(l *Lead) {
	l.complete = true
	t.meeting.state = meetingAwaited
	t.meet()
}
