package splice

import (
	"bytes"
	"time"
)

const (
	// replayTime is how long after a switch an origin may take to send its cache.
	replayTime = 2 * time.Second

	// On a slow line that takes longer. While a feed gains cacheGain on the clock in each cacheWait, it is still a cache.
	cacheGain     = 500 * time.Millisecond // more than a batch of SRS
	cacheWait     = time.Second
	maxReplayTime = 10 * time.Second // an encoder may send faster than real time for good
)

// Replay skips the start of a feed that may reach back further than a [Timeline] remembers.
//
// An origin's cache starts at the last frame that the origin takes for a key frame. When SRS converts SRT, it takes no
// recovery point for one. With intra refresh or an open GOP, its cache then holds up to 2,500 frames instead of one GOP.
//
// A replay drops frames up to the player's last key frame. If that does not come in time, the feed is a new one, and
// the player gets its newest GOP. Of that, the replay holds as much as a [Lead]. The zero value is over.
type Replay struct {
	timeline *Timeline // nil once it is over
	began    time.Time
	ends     time.Time

	// Of the last frame at which the feed has gained on the clock.
	gainedAt time.Time // zero before the first frame
	stamp    uint32

	held      []Message // since the last key frame
	heldBytes int
}

// ExpectReplay returns the replay of the feed that takes over now. It is over at once if the origins see all key
// frames, or if the lead has shown where the feed starts.
func (t *Timeline) ExpectReplay(lead *Lead, now time.Time) Replay {
	if !t.isUnmarked || lead.Complete() {
		return Replay{}
	}

	return Replay{timeline: t, began: now, ends: now.Add(replayTime)}
}

// IsOver reports whether the feed's messages go straight to [Timeline.Retime]. Until then, they go to [Replay.Add].
func (r *Replay) IsOver() bool { return r.timeline == nil }

// Add takes the next message of the feed, and returns those that now go to [Timeline.Retime].
func (r *Replay) Add(m Message, now time.Time) []Message {
	m.Type = r.timeline.typeOf(m)

	role, _ := Classify(m)
	if role == Header {
		return []Message{m}
	}

	if role == KeyFrame || r.heldBytes > maxLeadMedia {
		r.held = nil
		r.heldBytes = 0
	}

	m.Data = bytes.Clone(m.Data)
	r.held = append(r.held, m)
	r.heldBytes += messageOverhead + len(m.Data)

	if !isData(m) {
		r.notePace(m.Timestamp, now)
	}

	isReached := role == KeyFrame && r.timeline.canStartAt(m)
	if !isReached && now.Before(r.ends) {
		return nil
	}

	due := r.held
	*r = Replay{}

	return due
}

// notePace puts off the end while frames come faster than real time.
func (r *Replay) notePace(stamp uint32, now time.Time) {
	if !r.gainedAt.IsZero() {
		gain := time.Duration(int32(stamp-r.stamp))*time.Millisecond - now.Sub(r.gainedAt)
		if gain < cacheGain {
			return
		}

		length := max(now.Sub(r.began)+cacheWait, replayTime)
		r.ends = r.began.Add(min(length, maxReplayTime))
	}

	r.gainedAt = now
	r.stamp = stamp
}

// canStartAt reports whether a feed that starts at a key frame would be matched with the frames so far.
func (t *Timeline) canStartAt(key Message) bool {
	_, found := t.history.find(signatureOf(key, KeyFrame), t.latest)

	return found
}
