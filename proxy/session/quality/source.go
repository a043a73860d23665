package quality

import (
	"math"
	"time"
	"unique"

	"srsx/proxy/meter"
	"srsx/proxy/session/sessions"
)

const (
	// minRate is the least rate, in bytes a second, by which a backlog is turned into time.
	minRate = 4000
	// settleSamples is how many samples a source has to start. Encoders fill their queues meanwhile.
	settleSamples = 2
	// paceFrames is how many frames show the pace of a track.
	paceFrames = 10
)

// SourceReading is one look at a publisher or a pull. Its field names are part of the hot restart protocol.
type SourceReading struct {
	Elapsed, Late   time.Duration // since the last reading; by how much this one is overdue
	Dropped         uint32        // datagrams of all clients, at this peer's own ports
	Flow            meter.Flow
	Encoder, Origin meter.Link
}

// source is the session that brings a stream to this peer, with its last samples.
type source struct {
	entry *sessions.Entry
	traits

	samples [windowSize]sample // oldest first
	size    uint8              // of the window
	age     uint8              // readings, up to settleSamples
	frames  [2]uint8           // by track, up to paceFrames

	rate    float32 // bytes a second, smoothed
	pauses  uint32  // in total
	encoder linkState
	origin  linkState

	cadences [2]cadence // by track

	sinceMove                uint8 // readings, up to windowSize + settleSamples
	originName, formerOrigin internedName
}

// internedName takes half the room of a string. The zero value is no name.
type internedName = unique.Handle[string]

// linkState is what is kept of a [meter.Link] between two readings.
type linkState struct {
	packets, lost, replies uint32
	backlog                int32   // bytes
	roundTrip              float32 // ms
	loss                   float32 // smoothed
}

// update takes the next reading, and returns by how much its counters have grown.
func (l *linkState) update(link meter.Link) (packets, lost, replies uint32) {
	packets = growth(l.packets, link.Packets)
	lost = growth(l.lost, link.Lost)
	replies = growth(l.replies, link.Replies)
	loss := l.loss
	if packets > 0 {
		loss = smooth(loss, min(float32(lost)/float32(packets), 1))
	}
	*l = linkState{
		packets: link.Packets, lost: link.Lost, replies: link.Replies, backlog: int32(min(link.Backlog, math.MaxInt32)),
		roundTrip: float32(link.RoundTrip.Seconds() * 1000), loss: loss,
	}
	return packets, lost, replies
}

// growth returns 0 for a counter that has started again.
func growth(before, now uint32) uint32 { return uint32(max(int32(now-before), 0)) }

func smooth(before, now float32) float32 { return before + 0.25*(now-before) }

// playTime returns how long some bytes play at a rate in bytes a second.
func playTime(bytes int, rate float32) time.Duration {
	return time.Duration(float64(bytes) / float64(max(rate, minRate)) * float64(time.Second))
}

func (s *source) window() window { return s.samples[:s.size] }

// add appends a reading to the window.
func (s *source) add(r *SourceReading) {
	s.learn(r)
	next := s.sampleOf(r)
	if s.age < settleSamples {
		s.age++
		next.gap = 0
		s.size = 0
	}
	if s.size == windowSize {
		copy(s.samples[:], s.samples[1:])
		s.size--
	}
	s.samples[s.size] = next
	s.size++
	e := evidence{window: s.window(), traits: s.traits}
	isPause := e.markPause()
	if isPause {
		s.pauses++
	}

	if e.window.count(sample.endsOutage) > 0 {
		s.samples[s.size-1].signs |= catchingUp
	}
}

// learn updates the traits and the rate.
func (s *source) learn(r *SourceReading) {
	for track, flow := range r.Flow.Tracks {
		if s.frames[track] > 0 { // the first frame advances no time
			s.cadences[track].update(flow, r.Flow.Tracks[1-track])
		}
		s.frames[track] = uint8(min(int(s.frames[track])+flow.Frames, paceFrames))
	}
	s.hasPictures = s.frames[meter.Video] > 0
	s.hasSound = s.frames[meter.Audio] > 0
	s.paceUnknown = s.frames[meter.Video] < paceFrames && (s.hasPictures || s.frames[meter.Audio] < paceFrames)
	s.datagrams = r.Encoder.Datagrams
	s.indirect = r.Encoder.Indirect

	s.unrepaired = (s.unrepaired << 1) % (1 << windowSize)
	if r.Encoder.Unrepaired {
		s.unrepaired |= 1
	}

	if r.Flow.Tracks[meter.Audio].Step < minPause {
		s.longestStill = max(s.longestStill, r.Flow.Tracks[meter.Video].Step)
	}
	rate := float32(ratio(float64(r.Flow.Bytes), r.Elapsed.Seconds()))
	switch {
	case s.age < settleSamples:
		s.rate = max(s.rate, rate)
	case rate > 0 && !r.Encoder.Blocked: // otherwise the origin sets the pace
		s.rate = smooth(s.rate, rate)
	}
}

func (s *source) sampleOf(r *SourceReading) sample {
	video := r.Flow.Tracks[meter.Video]
	audio := r.Flow.Tracks[meter.Audio]
	encoder := r.Encoder
	if isBusy := r.Flow.Partial > r.Elapsed*2/3; isBusy {
		encoder.RoundTrip = max(encoder.RoundTrip, encoder.BusyRoundTrip)
	}
	packets, lost, replies := s.encoder.update(encoder)
	s.origin.update(r.Origin)
	next := sample{
		bytes: uint32(min(r.Flow.Bytes, math.MaxUint32)), elapsed: toMillis(r.Elapsed),
		gap: toMillis(r.Flow.Gap), silence: toMillis(r.Flow.Silence), partial: toMillis(r.Flow.Partial),
		videoStep: toMillis(video.Step), pictures: saturate(video.Frames),
		packets: saturate(packets), lost: saturate(lost),
		late: toMillis(r.Late), unread: toMillis(playTime(r.Encoder.Backlog, s.rate)),
		originQueue: toMillis(playTime(r.Origin.Backlog, s.rate)), originWait: toMillis(r.Origin.Unanswered),
	}
	// Sound is the better clock, because it never rests.
	clock := audio
	if audio.Frames == 0 && (!s.hasSound || r.Flow.Gap >= minPause || video.Frames >= paceFrames) {
		clock = video
	}
	next.advance = toMillis(clock.Advance)
	switch {
	case clock.Frames > 0:
		next.lag = int32(min(clock.LeastLag.Milliseconds(), math.MaxInt32))
	case s.size > 0:
		next.lag = s.samples[s.size-1].lag
	}
	next.signs = signsOf(r, replies, lost)
	return next
}

func signsOf(r *SourceReading, replies, lost uint32) (found signs) {
	const grace = 200 * time.Millisecond // for the kernel's coarse timers
	for _, fact := range [...]struct {
		sign  signs
		holds bool
	}{
		{replied, replies > 0},
		{unanswered, r.Encoder.Unanswered > grace+r.Encoder.RoundTrip},
		{pushedBack, r.Encoder.Blocked},
		{originFull, r.Origin.Blocked},
		{originAbsent, r.Origin.Absent},
		{droppedHere, r.Encoder.Datagrams && lost > 0 && r.Dropped >= (lost+1)/2},
		{soundSkipped, r.Flow.Tracks[meter.Audio].Step >= minPause},
	} {
		if fact.holds {
			found |= fact.sign
		}
	}
	return found
}

// record adds the newest sample to a step of the history.
func (s *source) record(to *step) {
	w := s.window()
	newest := w[len(w)-1]
	to.seconds += uint8((newest.elapsed.duration() + time.Second/2) / time.Second)
	to.kilobytes += (newest.bytes + 500) / 1000
	to.pictures = saturate(int(to.pictures) + int(newest.pictures))
	to.lag = max(to.lag, toMillis(s.lag()))
	to.originDelay = max(to.originDelay, newest.originDelay())
	if !s.indirect {
		to.roundTrip = max(to.roundTrip, millis(saturate(int(math.Ceil(float64(s.encoder.roundTrip))))))
		if s.encoder.packets > 0 {
			to.loss = max(to.loss, uint8(1.5+200*s.evidence().linkLoss()))
		}
	}
	e := evidence{window: w, traits: s.traits}
	if silence := newest.silence; silence.duration() >= e.patience() {
		to.pause = max(to.pause, silence)
	}
	if len(w) < 2 {
		return
	}
	previous := w[len(w)-2]
	if previous.pauseCause > 0 {
		to.pauses++
		to.pause = max(to.pause, previous.gap)
	}
	if newest.originDelay().duration() >= minPause && previous.originDelay().duration() < minPause {
		to.originPauses++
	}
}

// originDelay is how far the origin is behind this peer.
func (s sample) originDelay() millis { return max(s.originQueue, s.originWait) }

// followOrigin must come before each reading. It reports whether the source has changed origins.
func (s *source) followOrigin() (moved bool) {
	name := unique.Make(s.entry.Origin().Name())
	if name == s.originName {
		s.sinceMove = min(s.sinceMove+1, windowSize+settleSamples)
		return false
	}

	s.formerOrigin = s.originName
	s.originName = name
	s.sinceMove = 0

	return s.formerOrigin != internedName{}
}

// originAtFault names the former origin while the window has samples of it, unless the new one's samples
// show trouble by themselves. The old connection may outlast the move by some readings.
func (s *source) originAtFault() string {
	own := s.window().last(max(int(s.sinceMove)-settleSamples, 0))
	if s.formerOrigin == (internedName{}) || len(own) == int(s.size) || judgeOrigin(&evidence{window: own}).Verdict.IsTrouble() {
		return s.entry.Origin().Name()
	}

	return s.formerOrigin.Value()
}

// judge needs a window that is not empty.
func (s *source) judge(peer string, recent minute) Finding {
	e := s.evidence()
	e.peer = peer
	e.origin = s.originAtFault()
	e.recentPauses = recent.pauses
	e.longestPause = recent.longestPause

	return judge(e)
}

// evidence leaves out the names and the last minute.
func (s *source) evidence() *evidence {
	return &evidence{window: s.window(), traits: s.traits, cadences: s.cadences, roundTrip: time.Duration(s.encoder.roundTrip * float32(time.Millisecond))}
}

// isSteady reports whether media has come without any silence that could reach the viewers as a pause. A
// picture at rest counts as one, since segments and new viewers wait for a key frame.
func (s *source) isSteady() bool {
	w := s.window()
	t := w.totals()
	isMoving := !s.hasPictures || s.cadences[meter.Video].keepsItsRate()

	return len(w) == windowSize && isMoving && t.gap < minPause/2 && t.speed() > 0.95
}

// lag leaves out what a still picture explains, since an encoder may send the next one early or late.
func (s *source) lag() time.Duration {
	lag := time.Duration(s.samples[s.size-1].lag) * time.Millisecond
	if s.longestStill < minPause {
		return lag
	}
	return max(lag-s.longestStill, 0)
}

// bitRate is in bits a second.
func (s *source) bitRate() int64 {
	t := s.window().totals()
	return int64(t.perSecond(8 * t.bytes))
}

// legs describes the connections on both sides of the peer. A pull has only the first.
func (s *source) legs(recent minute) (encoder, origin *Leg) {
	w := s.window()
	t := w.totals()
	newest := w[len(w)-1]
	encoder = &Leg{Name: s.entry.Request.Client.String(), Pauses: new(recent.pauses), LongestPauseMS: new(recent.longestPause.Milliseconds())}
	if s.hasTimestamps() {
		encoder.Speed = rounded(s.speed(), 2)
		encoder.LagMS = new(s.lag().Milliseconds())
	}
	if !s.indirect {
		s.encoder.describe(encoder)
		if t.packets > 0 {
			encoder.Loss = rounded(s.evidence().linkLoss(), 4)
		}
	}
	encoder.BacklogBytes = new(int64(s.encoder.backlog))
	if s.isPull {
		encoder.Name = s.entry.Origin().Name()
		return encoder, nil
	}
	origin = &Leg{
		Name: s.entry.Origin().Name(), Pauses: new(recent.originPauses), LongestPauseMS: new(int64(0)),
		LagMS: new(int64(newest.originDelay())), BacklogBytes: new(int64(s.origin.backlog)),
	}
	if recent.originPauses > 0 {
		origin.LongestPauseMS = new(recent.originDelay.Milliseconds())
	}
	held := newest.originDelay().duration() - w[0].originDelay().duration()
	origin.Speed = rounded(max(1-ratio(held, t.elapsed), 0), 2)
	s.origin.describe(origin)
	return encoder, origin
}

// speed is media time by wall time. Rare pictures advance in large steps, so for them it follows the lag.
func (s *source) speed() float64 {
	w := s.window()
	t := w.totals()
	if s.longestStill < minPause && s.age >= settleSamples {
		return t.speed()
	}
	lost := time.Duration(w[len(w)-1].lag-w[0].lag)*time.Millisecond - s.longestStill
	return max(1-ratio(max(lost, 0), t.elapsed), 0)
}

func (l *linkState) describe(leg *Leg) {
	if l.roundTrip > 0 {
		leg.RoundTripMS = rounded(float64(l.roundTrip), 2)
	}
	if l.packets > 0 {
		leg.Loss = rounded(float64(l.loss), 4)
	}
}
