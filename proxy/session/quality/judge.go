package quality

import (
	"fmt"
	"math/bits"
	"time"
)

// Shares of packets that are lost or out of order.
const (
	someLoss  = 0.02 // explains a pause or a delay
	heavyLoss = 0.03 // is trouble by itself, if it lasts
)

// evidence is all that the verdict about a source rests on.
type evidence struct {
	window window // not empty
	traits
	cadences [2]cadence // by track

	roundTrip    time.Duration // to the encoder; 0: unknown
	peer, origin string        // names
	// Of the last minute, without a pause that still lasts.
	recentPauses int
	longestPause time.Duration
}

// traits are what a source has shown of itself so far.
type traits struct {
	longestStill time.Duration // between two pictures, while the sound went on or there was none

	hasSound, hasPictures bool
	paceUnknown           bool // there have been too few frames to know how often they come
	datagrams, indirect   bool // see meter.Link
	isPull                bool

	unrepaired uint16 // a bit for each sample of the window in which a packet stayed lost
}

func (t traits) hasTimestamps() bool { return t.hasSound || t.hasPictures }

// Finding is a verdict with its explanation. Only trouble has a text.
type Finding struct {
	Verdict Verdict `json:"verdict,omitempty"`
	Text    string  `json:"text,omitempty"`
}

func findingf(v Verdict, format string, args ...any) Finding {
	return Finding{Verdict: v, Text: fmt.Sprintf(format, args...)}
}

// judge names the part at fault. It is a pure function.
//
// The order matters. A starved peer makes every leg look bad, and an origin that does not read makes the
// encoder look silent.
func judge(e *evidence) Finding {
	for _, rule := range []func(*evidence) Finding{judgePeer, judgeOrigin, judgePauses, judgePace, judgeLoss, judgeFrameRate, judgeTracks} {
		f := rule(e)
		if f.Verdict.IsTrouble() {
			return f
		}
	}
	return Finding{Verdict: OK}
}

// judgeTimer judges a peer by how late its timer was in each sample.
func judgeTimer(w window, peer string) Finding {
	latest := w.totals().late
	oftenLate := w.count(func(s sample) bool { return s.late.duration() >= 250*time.Millisecond }) >= 3
	if latest < time.Second && !oftenLate {
		return Finding{}
	}
	return overloaded(peer, "it runs up to "+seconds(latest)+" late")
}

func overloaded(peer, symptom string) Finding {
	return findingf(PeerOverloaded, "The peer %s is overloaded: %s. Give it more CPU, or move clients to other peers.", peer, symptom)
}

func judgePeer(e *evidence) Finding {
	// One sample may catch a key frame just before it is read.
	isUnread := func(s sample) bool { return s.unread.duration() >= time.Second && !s.has(pushedBack) && !s.rushes() }
	if e.window.longestRun(isUnread) >= 3 {
		return overloaded(e.peer, seconds(e.window.totals().unread)+" of media wait for it to read them")
	}
	return judgeTimer(e.window, e.peer)
}

func judgeOrigin(e *evidence) Finding {
	const overdue = 900 * time.Millisecond // a health check that the previous second has started
	t := e.window.totals()
	isQueued := func(s sample) bool {
		isStuck := s.has(pushedBack|originFull) || s.originQueue.duration() >= 1500*time.Millisecond
		return isStuck && !s.rushes()
	}
	switch {
	case e.window.longestRun(func(s sample) bool { return s.has(originAbsent) }) >= 3:
		return findingf(OriginSlow, "No origin takes the stream since %s failed. Look at the origins with srsx origin list.", e.origin)
	case e.window.longestRun(isQueued) >= 2:
		return e.slowOrigin("up to " + seconds(t.originQueue) + " of media wait for it")
	case e.window.count(func(s sample) bool { return s.originWait.duration() >= overdue }) >= 2:
		return e.slowOrigin("it has not answered for up to " + seconds(t.originWait))
	default:
		return Finding{}
	}
}

func (e *evidence) slowOrigin(symptom string) Finding {
	return findingf(OriginSlow, "The origin %s is slow: %s. Look at its CPU, disk and network, or move the stream.", e.origin, symptom)
}

// judgePauses lets each pause vote for its cause.
func judgePauses(e *evidence) Finding {
	pauses := e.pauses()
	if len(pauses) == 0 || (len(pauses) == 1 && pauses[0].length < longPause) {
		return Finding{}
	}
	votes := make(map[Verdict]int)
	for _, p := range pauses {
		votes[p.cause]++
	}
	symptom := e.describePauses(pauses)
	switch {
	case votes[PeerOverloaded] > 0:
		return overloaded(e.peer, "it has caused "+symptom)
	case votes[OriginSlow] > 0:
		return e.slowOrigin("it has held the encoder back")
	case e.isPull && votes[EncoderNetwork] == 0:
		return e.unevenUpstream(symptom)
	case votes[EncoderStalls] > votes[EncoderNetwork]:
		return e.stalls(symptom)
	case votes[EncoderNetwork] > votes[EncoderStalls]:
		return e.badNetwork("drops out", symptom)
	default:
		return e.undecided(symptom)
	}
}

func (e *evidence) describePauses(pauses []pause) string {
	if newest := pauses[len(pauses)-1]; newest.lasts {
		return "no media for " + seconds(newest.length)
	}
	longest := e.longestPause
	for _, p := range pauses {
		longest = max(longest, p.length)
	}
	count := max(len(pauses), e.recentPauses)
	if count == 1 {
		return "a pause of " + seconds(longest)
	}
	return fmt.Sprintf("%d pauses of up to %s in the last minute", count, seconds(longest))
}

// judgePace finds media that keeps coming, but more slowly than it plays.
func judgePace(e *evidence) Finding {
	const span = 4 // samples
	if len(e.window) <= span {
		return Finding{}
	}
	recent := e.window.last(span).totals()
	waiting := ratio(recent.partial, recent.elapsed)
	lag := time.Duration(e.window[len(e.window)-1].lag) * time.Millisecond
	// An encoder that drops frames on a full link falls no further behind.
	if isFull := waiting >= 0.9 && lag >= time.Second; !isFull && !e.fallsBehind() {
		return Finding{}
	}
	symptom := fmt.Sprintf("media arrives at %.2f times real time and is %s behind", recent.speed(), seconds(lag))
	switch {
	case waiting >= 0.7, recent.loss() >= someLoss:
		return e.badNetwork("is too slow", symptom)
	case e.isPull:
		return e.unevenUpstream(symptom)
	case waiting <= 0.4:
		return e.stalls(symptom)
	default:
		return e.undecided(symptom)
	}
}

// fallsBehind reports whether the lag has grown in the window, and in steps rather than in one jump.
func (e *evidence) fallsBehind() bool {
	newest := e.window[len(e.window)-1].lag
	least := newest
	rises := 0
	for i := 1; i < len(e.window); i++ {
		before := e.window[i-1].lag
		least = min(least, before)
		if e.window[i].lag > before+10 {
			rises++
		}
	}
	// An encoder holds some pictures back, so its delay varies with their distance.
	growth := time.Duration(newest-least)*time.Millisecond - e.window.totals().videoStep
	lag := time.Duration(newest)*time.Millisecond - e.longestStill
	fast := growth >= time.Second && rises >= 3
	slow := growth >= 200*time.Millisecond && rises >= 6 && lag >= time.Second
	return fast || slow
}

func judgeLoss(e *evidence) Finding {
	// Each packet that stays lost spoils the rest of a GOP, however small their share is.
	if bits.OnesCount16(e.unrepaired) >= 3 {
		return e.badNetwork("loses packets", "SRT's latency is too short to repair them")
	}

	if !e.losesPackets() || e.linkLoss() < heavyLoss {
		return Finding{}
	}
	return e.badNetwork("loses packets", "they go missing or come out of order")
}

// linkLoss is the share of packets that the link has lost.
func (e *evidence) linkLoss() float64 {
	t := e.window.totals()
	if e.datagrams {
		return t.loss()
	}

	return t.lossOfTCP(e.roundTrip)
}

func (e *evidence) losesPackets() bool {
	lossy := e.window.count(func(s sample) bool { return s.lost > 0 })
	return lossy >= 4 && e.window.totals().loss() >= heavyLoss
}

// stalls blames the encoder, unless its link loses packets, or the round trip shows a queue on the way.
func (e *evidence) stalls(symptom string) Finding {
	const longRoundTrip = 800 * time.Millisecond // more than by satellite
	if e.roundTrip >= longRoundTrip && !e.indirect {
		return findingf(CannotTell, "Cannot tell whether the encoder is at fault: %s. Its packets also wait on the way%s, so look at its network and at the load of the peer %s.",
			symptom, e.describeLink(), e.peer)
	}

	if t := e.window.totals(); t.lost >= 2 && t.loss() >= someLoss && !e.indirect {
		return findingf(CannotTell, "Cannot tell whether the encoder is at fault: %s. Its network also loses packets%s, so look at that first.", symptom, e.describeLink())
	}

	return findingf(EncoderStalls, "The encoder stalls: %s. Its network is fine%s, so look at the encoder's CPU and its input.", symptom, e.describeLink())
}

// badNetwork blames the link, unless this peer's own ports explain at least half of the samples with loss.
func (e *evidence) badNetwork(fault, symptom string) Finding {
	ours := e.window.count(func(s sample) bool { return s.has(droppedHere) })
	lossy := e.window.count(func(s sample) bool { return s.lost > 0 })
	if ours > 0 && 2*ours >= lossy {
		return overloaded(e.peer, "it does not read its UDP ports in time, and loses packets")
	}
	if e.isPull {
		return findingf(OriginSlow, "The network from %s to the peer %s %s%s: %s.", e.origin, e.peer, fault, e.describeLink(), symptom)
	}
	return findingf(EncoderNetwork, "The encoder's network %s%s: %s. Give the encoder a better link, or lower its bit rate.", fault, e.describeLink(), symptom)
}

func (e *evidence) unevenUpstream(symptom string) Finding {
	if e.losesPackets() && e.linkLoss() >= someLoss/2 {
		return e.badNetwork("loses packets", symptom)
	}

	return findingf(CannotTell, "The peer %s gets the stream unevenly from %s: %s. It cannot tell why, so inspect the stream where it is published.",
		e.peer, e.origin, symptom)
}

func (e *evidence) undecided(symptom string) Finding {
	why := "The evidence fits both"
	switch {
	case e.indirect:
		why = "A load balancer hides the encoder's link"
	case !e.hasTimestamps():
		why = "Its timestamps cannot be read"
	}
	return findingf(CannotTell, "Cannot tell whether the encoder or its network is at fault: %s. %s, so look at the encoder's own statistics.", symptom, why)
}

// describeLink returns " (12 ms, no loss)", or as much of it as is known.
func (e *evidence) describeLink() string {
	t := e.window.totals()
	loss := "no loss"
	if t.lost > 0 {
		loss = fmt.Sprintf("%.1f %% loss", max(100*e.linkLoss(), 0.1))
	}
	switch {
	case e.indirect, t.packets == 0 && e.roundTrip == 0, t.signs&unanswered != 0 && t.lost == 0:
		return ""
	case e.roundTrip == 0:
		return " (" + loss + ")"
	default:
		return fmt.Sprintf(" (%d ms, %s)", max(e.roundTrip.Milliseconds(), 1), loss)
	}
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.1f s", d.Seconds()) }
