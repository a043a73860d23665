package quality

import "time"

// pause is a time without media that the timestamps do not explain.
type pause struct {
	length time.Duration
	cause  Verdict
	lasts  bool
}

// markPause notes the cause of a pause that has ended in the last sample but one, and reports whether there is
// one. A second earlier, the timestamp that explains the silence may not have come. Later, the samples that
// show the cause leave the window.
func (e *evidence) markPause() bool {
	i := len(e.window) - 2
	if i < 0 || !e.endsPause(i) {
		return false
	}
	length := e.window[i].gap.duration()
	e.window[i].pauseCause = rank(e.causeOf(pause{length: length}, e.window[:i+1].covering(length)))
	return true
}

// endsOutage reports whether a long pause that came from the encoder's side has ended in a sample.
func (s sample) endsOutage() bool {
	cause := verdicts[s.pauseCause]

	return s.gap.duration() >= longPause && (cause == EncoderNetwork || cause == EncoderStalls || cause == CannotTell)
}

// pauses returns the marked pauses of the window, and one that lasts.
func (e *evidence) pauses() (found []pause) {
	for _, s := range e.window {
		if s.pauseCause > 0 {
			found = append(found, pause{length: s.gap.duration(), cause: verdicts[s.pauseCause]})
		}
	}
	if silence := e.window[len(e.window)-1].silence.duration(); silence >= e.patience() {
		p := pause{length: silence, lasts: true}
		p.cause = e.causeOf(p, e.window.covering(silence))
		found = append(found, p)
	}
	return found
}

// covering returns the last samples that an event of some length can touch if it ends in the newest.
func (w window) covering(length time.Duration) window {
	first := len(w) - 1
	for covered := time.Duration(0); first > 0 && covered < length; {
		first--
		covered += w[first].elapsed.duration()
	}
	return w[first:]
}

// endsPause reports whether a pause has ended in one of the newest samples.
func (e *evidence) endsPause(i int) bool {
	gap := e.window[i].gap.duration()
	if gap < minPause {
		return false
	}
	if !e.hasTimestamps() {
		// Only a stream that otherwise flows evenly can be said to pause.
		return e.window.count(func(s sample) bool { return s.bytes > 0 && max(s.gap, s.silence).duration() < minPause/2 }) > 0
	}
	// A picture may stand still, and a muxer then holds the sound back until the next one. The step of the
	// timestamps comes with the frame after the silence, or for some encoders with the one before it.
	near := e.window.covering(gap + 2*time.Second).totals()
	still := near.videoStep
	if all := e.window.totals(); all.perSecond(all.pictures) < 2 {
		still = max(still, e.longestStill)
	}
	soundIsWhole := near.signs&soundSkipped == 0
	isExplained := soundIsWhole && gap < still+time.Second
	return !isExplained
}

// patience returns how long a silence may last before it counts as a pause.
func (e *evidence) patience() time.Duration {
	switch {
	case e.paceUnknown:
		return picturePatience + startPatience + e.longestStill
	case e.hasSound:
		return soundPatience + e.longestStill
	default:
		return picturePatience + e.longestStill
	}
}

// causeOf returns the verdict that one pause points to, from the samples that it touches.
func (e *evidence) causeOf(p pause, during window) Verdict {
	t := during.totals()
	timerWasLate := t.late >= 150*time.Millisecond && t.late >= p.length-minPause
	withinFrame := t.partial > p.length*2/3
	trickles := during.count(func(s sample) bool { return s.bytes == 0 && s.packets > 0 }) > 0
	lossy := t.lost >= 2 && t.loss() >= someLoss
	hostAnswers := t.signs&replied != 0
	if e.datagrams && p.lasts { // replies also accompany the last media
		hostAnswers = during.count(func(s sample) bool { return s.has(replied) && s.silence.duration() >= longPause }) > 0
	}
	// Sequence numbers show an outage only when packets come again.
	nothingLost := e.datagrams && !p.lasts && t.packets > 0

	// The last sample of a pause that has ended was taken after it, when the backlog may fill the way to the origin.
	beforeEnd := during
	if !p.lasts {
		beforeEnd = during[:len(during)-1]
	}

	switch {
	case timerWasLate:
		return PeerOverloaded
	case beforeEnd.totals().signs&pushedBack != 0:
		return OriginSlow
	case t.signs&unanswered != 0, withinFrame && trickles:
		return EncoderNetwork
	case lossy && (e.datagrams || withinFrame || !hostAnswers):
		return EncoderNetwork
	case withinFrame, e.indirect, !e.hasTimestamps(), e.losesPackets():
		return CannotTell
	case hostAnswers, nothingLost:
		return EncoderStalls
	default:
		return CannotTell
	}
}
