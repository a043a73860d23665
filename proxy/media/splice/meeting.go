package splice

// maxPause is how many ms a lead may end before the old feed and still count as level with it. The
// player gets nothing for that long after the switch. SRS sends its frames in batches of 350 ms.
const maxPause = 500

// meeting is the search for the first frame of a [Lead] in the old feed.
type meeting struct {
	state   meetingState
	first   signature // of that frame
	stamp   uint32    // its timestamp in its own feed
	at      uint32    // its estimated timestamp on the player's clock
	since   uint32    // on the player's clock: when that frame arrived
	expires uint32    // on the player's clock, since a caller may give up the move
	known   mark      // once it is reached
	inBand  bool      // that frame has the parameter sets
}

type meetingState uint8

const (
	noMeeting      meetingState = iota
	meetingOpen                 // the lead still grows
	meetingAwaited              // the lead is complete
	meetingReached
)

// Reached reports whether the player has got the first frame of the complete lead, or no frame at all.
func (t *Timeline) Reached() bool { return t.meeting.state == meetingReached || !t.started }

// meet looks for the first frame of the lead among those that the player has got. Of several that
// are alike, it prefers one that causes no pause.
//
// The key frames of a slide are alike, and only the sound after them tells them apart. If that repeats too, the
// player may miss or repeat one of the identical groups of pictures. Its timestamps stay continuous.
func (t *Timeline) meet() {
	if t.hasMeetingExpired() {
		t.meeting = meeting{}
		return
	}
	known, found := t.history.nearest(t.meeting.first, t.meeting.at, maxPause)
	if !found {
		known, found = t.history.nearest(t.meeting.first, t.meeting.at, maxFeedLag)
	}
	if !found {
		known, found = t.passedLongAgo()
	}
	if found {
		t.meeting.state = meetingReached
		t.meeting.known = known
	}
}

// passedLongAgo finds the start of a lead that is far behind, as on a long line. In a loop, a lead that is
// ahead looks the same. So the old feed first gets time to bring that frame again.
func (t *Timeline) passedLongAgo() (mark, bool) {
	if !t.hasWaitedForLead() || t.history.count(t.meeting.first) != 1 {
		return mark{}, false
	}
	return t.history.nearest(t.meeting.first, t.meeting.since, maxGap)
}

func (t *Timeline) hasWaitedForLead() bool { return int32(t.latest-t.meeting.since) > maxFeedLag }

// needsNoVideoHeader reports whether the player has the lead's key frame, with parameter sets in it.
// A header after that frame would only reset the decoder, which then loses the rest of the GOP.
// MediaMTX sends a new header to a new player, but not to an old one.
func (t *Timeline) needsNoVideoHeader() bool {
	return t.joining && t.meeting.state == meetingReached && t.meeting.inBand
}

func (t *Timeline) hasMeetingExpired() bool { return int32(t.latest-t.meeting.expires) > 0 }

// isLead reports whether a new feed starts with the frame that Preview has seen.
func (t *Timeline) isLead(m Message, first signature) bool {
	if t.meeting.state == noMeeting || t.hasMeetingExpired() {
		return false
	}
	return first.sum == t.meeting.first.sum && m.Timestamp == t.meeting.stamp
}

// startOfLead returns the mark at which the lead starts, if the old feed got that far.
func (t *Timeline) startOfLead() (mark, bool) {
	if t.meeting.state == meetingOpen {
		t.meet()
	}
	if t.meeting.state == meetingReached {
		return t.meeting.known, true
	}
	// Two kinds of origins may put different sound after the same key frame.
	picture := t.meeting.first
	picture.sound = 0
	return t.history.around(picture, t.meeting.at, maxPause)
}
