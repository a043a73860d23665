package splice

import "srsx/proxy/media/ts"

// cues remembers the last data messages that the player got, such as cue points and captions. They
// are not counted like frames, because a GOP cache may leave them out.
type cues struct {
	ring [maxCues]cue
	next uint8  // index in ring
	old  uint16 // bit i: ring[i] came from an earlier feed, and the current one has not repeated it
}

const maxCues = 16 // twice maxJitter, with a caption in each picture

type cue struct {
	sum uint32
	at  uint32 // of the latest frame before it; its own timestamp is often zero
}

func (c *cues) add(sum, at uint32) {
	c.ring[c.next] = cue{sum, at}
	c.old &^= 1 << c.next
	c.next = (c.next + 1) % maxCues
}

func (c *cues) expectRepeats() { c.old = 1<<maxCues - 1 }

// take reports whether an earlier feed brought this message within tolerance ms of a time. Each
// message matches once, since a caption may come again.
func (c *cues) take(sum, at uint32, tolerance int32) bool {
	for age := range uint8(maxCues) {
		i := (c.next + age) % maxCues // oldest first
		isOld := c.old&(1<<i) != 0
		if isOld && c.ring[i].sum == sum && distance(c.ring[i].at, at) <= tolerance {
			c.old &^= 1 << i
			return true
		}
	}
	return false
}

// hasForgotten reports whether a message of that time would have left the ring.
func (c *cues) hasForgotten(at uint32) bool {
	oldest := c.ring[c.next]
	return oldest != cue{} && int32(at-oldest.at) <= 0
}

// retimeData passes each data message once. Many encoders and SRS stamp them zero, so they never
// move the clock.
func (t *Timeline) retimeData(m Message) (Message, bool) {
	sum := sumData(m)
	isRepeat := t.takeRepeatedCue(sum)
	if isRepeat {
		return m, false
	}
	t.cues.add(sum, t.latest)
	at := m.Timestamp + t.shift
	hasNoTime := t.joining || m.Timestamp == 0 || distance(at, t.latest) > maxSkew
	if t.started && hasNoTime {
		at = t.latest
	}
	m.Timestamp = at
	return m, true
}

// retimePassenger passes data of MPEG-TS once, with the shift of picture and sound. Until that is known, the data has
// no place. It may stand within a picture, so it does not decide about the loose packets after it.
func (t *Timeline) retimePassenger(m Message) (Message, bool) {
	if t.joining {
		return m, false
	}

	m, ok := t.retimeData(m)
	if ok {
		t.hasPassengers = true
		m.Timestamp = t.latest
		t.counters.rewrite(m.Data, t.shift)
	}

	return m, ok
}

// keepsGap reports whether a new feed goes on by the old clock, and the gap before its first frame must stay.
// The player may have cues and subtitles for times after that gap.
func (t *Timeline) keepsGap(m Message) bool {
	_, tr := Classify(m)
	at := m.Timestamp + t.shift

	return t.hasPassengers && int32(at-t.track(tr).last) > 0 && !t.isDiscontinuity(tr, at)
}

// sumData recognizes a data message in another feed.
func sumData(m Message) uint32 {
	switch {
	case !IsTS(m):
		return checksum(m.Data)
	case ts.CueSize(m.Data) > 0:
		return checksum(ts.CueCommand(m.Data))
	default:
		return sumTS(m.Data)
	}
}

// takeRepeatedCue reports whether the player has a data message already.
func (t *Timeline) takeRepeatedCue(sum uint32) bool {
	if t.joining {
		return t.cues.take(sum, t.latest, maxFeedLag)
	}
	if !t.overlapping || !t.matched {
		return false
	}
	at := t.position + t.shift
	tolerance := int32(maxJitter)
	if t.seeking {
		tolerance = maxFeedLag // only sound has set the shift, and it may be silence
	}
	isRemembered := t.cues.take(sum, at, tolerance)
	isInOldPart := t.repeats != (frameCount{})
	return isRemembered || (isInOldPart && t.cues.hasForgotten(at))
}
