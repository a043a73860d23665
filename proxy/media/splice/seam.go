package splice

// seam is the state of the change to the current feed.
type seam struct {
	joining     bool // its shift is not known yet
	seeking     bool // its pictures are dropped until a key frame
	overlapping bool // its frames are checked for repeats, until overlapEnd
	matched     bool // it started at a frame that the player has
	hasFrames   bool

	since      uint32     // its own timestamp of its first frame
	position   uint32     // its own highest timestamp
	oldShown   uint32     // highest presentation time of the feeds before it
	overlapEnd uint32     // on the player's clock
	repeats    frameCount // frames that it has yet to repeat
	guess      mark       // its start, while the next sound has to confirm that
}

// Switch starts another feed.
func (t *Timeline) Switch() {
	t.seam = seam{joining: t.started, seeking: t.hasKeys, oldShown: t.shown}
	t.cues.expectRepeats()
}

// Forget declares that the current feed repeats no message, however alike they look.
func (t *Timeline) Forget() {
	t.history = history{}
	t.cues = cues{}
	t.meeting = meeting{}
	t.isUnmarked = false
}

// Settled reports whether the switch is over. A caller may then add [Timeline.Shift] to the
// timestamps by itself and return to Note.
func (t *Timeline) Settled() bool { return !t.joining && !t.seeking && !t.overlapping }

// join takes a frame while the switch is not over, and reports whether the player needs it. The
// first sound or key frame sets the shift. Sound does not wait for a key frame, but pictures do.
func (t *Timeline) join(m Message, role Kind, tr Track) bool {
	if !t.hasFrames {
		t.hasFrames = true
		t.since = m.Timestamp
		t.position = m.Timestamp
	}
	if int32(m.Timestamp-t.position) > 0 {
		t.position = m.Timestamp
	}
	if t.guess.sound != 0 && !tr.IsVideo() {
		t.checkGuess(m)
	}
	if t.seeking && tr.IsVideo() {
		if role != KeyFrame && t.awaitsKeyFrame() {
			return false
		}
		t.seeking = false
		if !t.joining {
			t.alignPicture(m, role)
		}
	}
	if t.joining {
		t.align(m, role)
	}
	if !t.overlapping {
		return true
	}
	isRepeat := t.takeRepeat(m, tr)
	if isRepeat {
		return false
	}
	t.overlapping = int32(m.Timestamp+t.shift-t.overlapEnd) <= 0
	return true
}

// awaitsKeyFrame reports whether the feed's first key frame may still come. Some encoders send only
// one, and the picture may have stopped.
func (t *Timeline) awaitsKeyFrame() bool { return t.seeking && int32(t.position-t.since) < maxGap }

// align sets the shift at the first frame of a feed that the player can use.
func (t *Timeline) align(m Message, role Kind) {
	first := signatureOf(m, role)
	var known mark
	var found bool
	switch {
	case t.isLead(m, first):
		known, found = t.startOfLead()
	case role != KeyFrame:
		known, found = t.history.nearest(first, t.latest, maxFeedLag)
	default:
		known, found = t.history.find(first, t.latest)
		if found && !t.history.isCertain(first) {
			t.guess = known
		}
	}
	t.meeting = meeting{}
	t.joining = false
	t.startOverlap()
	if found {
		t.match(m, first, known)
	} else if !t.keepsGap(m) {
		t.resume(m)
	}
}

func (t *Timeline) startOverlap() {
	t.overlapping = true
	t.overlapEnd = t.latest + maxSkew
}

// match shifts the feed so that m is shown when its twin was, which the player has. Their decode times may differ,
// because MediaMTX works those out for each player.
func (t *Timeline) match(m Message, own signature, known mark) {
	t.matched = true
	t.shift = known.shownAt() - m.Timestamp - uint32(own.delay)
	t.repeats.others = t.frames.others - known.before.others
	if !t.seeking {
		t.repeats.pictures = t.frames.pictures - known.before.pictures
	}
}

// checkGuess takes the first sound after a key frame that looks like several others. If the sound
// shows that the GOP is new, its key frame is gone already, and the picture waits for the next one.
func (t *Timeline) checkGuess(m Message) {
	guess := t.guess
	t.guess = mark{}
	first := guess.signature
	first.sound = signatureOf(m, Frame).asSound()
	known, found := t.history.find(first, t.latest)
	if !found {
		t.joining = true
		t.seeking = true
		t.matched = false
		t.repeats = frameCount{}
		return
	}
	t.shift += known.shownAt() - guess.shownAt()
	t.repeats.pictures += guess.before.pictures - known.before.pictures
	t.repeats.others += guess.before.others - known.before.others
}

// alignPicture takes the first picture of a feed whose sound has set the shift. Both tracks keep
// one shift, so they stay in sync.
func (t *Timeline) alignPicture(m Message, role Kind) {
	first := signatureOf(m, role)
	at := m.Timestamp + t.shift
	tolerance := int32(maxJitter)
	if t.history.count(first) == 1 {
		tolerance = maxFeedLag // silence matches anywhere, so the shift may be wrong
	}
	known, found := t.history.around(first, at, tolerance)
	if found && t.matched {
		t.startOverlap()
		t.match(m, first, known)
		return
	}
	// Sound may run ahead of its pictures, which would put this one before the last of the old feed.
	decodedEarly := int32(t.track(Track{Type: Video}).last - at)
	shownEarly := int32(t.oldShown - at - compositionTime(m))
	early := max(decodedEarly, shownEarly)
	if early >= 0 {
		t.shift += uint32(early) + frameTime
	}
}

// takeRepeat reports whether the player has a frame already, and counts it. The clocks of two feeds
// may differ a little, so close to the seam the count decides. Sound must also look familiar, because
// two origins may put different amounts of it before a key frame.
func (t *Timeline) takeRepeat(m Message, tr Track) bool {
	at := m.Timestamp + t.shift
	expectsNone := !t.dropped && t.repeats == (frameCount{})
	if expectsNone && int32(at-t.latest) < -maxSkew {
		return false // the clock has jumped
	}
	left := t.repeats.of(tr)
	isCounted := *left > 0
	if isCounted {
		*left--
	}
	state := t.track(tr)
	ahead := int32(at - state.last)
	switch {
	case !state.hasFrames:
		return false
	case ahead <= 0:
		return true
	case !isCounted || ahead > maxJitter:
		return false
	default:
		return tr.IsVideo() || t.history.count(signatureOf(m, Frame)) > 0
	}
}
