package recovery

import (
	"errors"
	"fmt"
	"time"

	"srsx/proxy"
)

// The peer of a lost publisher keeps the stream published for the grace. That tells the players at every peer
// that the stream has not ended.

// closed handles a close by an origin that works. That ends the session with its cause, unless it is a player
// whose stream is likely to come back: SRS closes an HTTP player at an unpublish exactly as it does at a kick.
func (m *Machine) closed(s *Snapshot, findErr error) {
	seen := &s.Memory.publication

	switch {
	case s.Request.Publish && s.IsSilent && s.Bytes > 0:
		m.add(Action{Kind: EndSession, Err: fmt.Errorf("%w: silent until the origin gave up", proxy.ErrPublisherLost)})
		m.finish(m.Cause)
	case s.Request.Publish, s.Bytes == 0:
		m.finish(m.Cause)
	case s.From.IsFailing, s.From.IsKnown && s.From.IsDown: // MediaMTX closes its players a moment before its ports
		m.startSearch(s, CountFailover)
	case findErr != nil || m.Step == awaitingChannel: // also if a peer is silent, which may have been the publisher's
		m.awaitChannel(s, findErr)
	case m.isTimeUp(s):
		m.finish(m.Cause)
	case seen.isFound && len(s.Targets()) == 0: // a rendition is at the next origin already
		m.finish(nil)
	case seen.isRendition && seen.isOnAir: // discovery takes seconds to see it end
		m.begin(pausingBeforeQuestion, pause(s, publisherPoll))
	case s.mayReturn(0):
		m.finish(nil)
	default:
		m.askWhetherKicked(s)
	}
}

// askWhetherKicked looks for a publisher that has been there all along. It asks twice, because the session of a
// lost one may end a moment after its connection to the origin, and during a hot restart later still.
func (m *Machine) askWhetherKicked(s *Snapshot) {
	delays := [...]time.Duration{publisherPoll, 6 * publisherPoll}

	switch {
	case s.Grace <= 0, m.questions == len(delays):
		m.finish(m.Cause)
	case m.Step != pausingBeforeQuestion:
		m.begin(pausingBeforeQuestion, pause(s, delays[m.questions]))
	case s.mayBeRepublished():
		m.begin(pausingBeforeQuestion, pause(s, publisherPoll))
	case !s.Placement.Publishing, s.Placement.Found():
		m.finish(m.Cause)
	default:
		m.questions++
		m.begin(askingForPublisher, Action{Kind: FindPublisher, Time: m.began.Add(-min(takeoverTime, m.began.Sub(s.connected())))})
	}
}

// awaitChannel lets the player go on. A channel that changes peers first gets a moment to publish again: SRS
// starts an HTTP player at once if the stream has media, and otherwise looks again only after 350 ms.
func (m *Machine) awaitChannel(s *Snapshot, findErr error) {
	if m.Step != awaitingChannel {
		m.due = s.Now.Add(channelWait)
	}

	if !s.IsChannel || findErr == nil || isDue(s, m.due) || m.isTimeUp(s) {
		m.finish(nil)
		return
	}

	m.add(pause(s, publisherPoll))
	m.begin(awaitingChannel, Action{Kind: FindPublisher, Time: s.Now})
}

// awaiting finishes when the player should stop waiting for media. Its caller cancels it when media arrives.
func (m *Machine) awaiting(s *Snapshot, findErr error) {
	waited := s.since(m.began)
	isOutOfTime := s.Canceled || waited > s.maxMediaWait()
	hasNoPublisher := errors.Is(findErr, ErrNoPublisher) || (findErr != nil && waited >= s.Grace+s.PlaceTimeout)

	switch {
	case isOutOfTime || hasNoPublisher:
		m.finish(ErrNoPublisher)
	case m.Step != pausingBeforeQuestion || s.expectsPublisher(waited):
		m.begin(pausingBeforeQuestion, pause(s, publisherPoll))
	case !s.IsCovered():
		m.finish(ErrNoPublisher)
	default:
		// If the encoder has returned at another peer, the end of its grace unpublishes the stream for a moment.
		// A publisher that starts while the peers are asked counts too.
		m.begin(askingForPublisher, Action{Kind: FindPublisher, Time: s.Now.Add(s.PlaceTimeout)})
	}
}

// expectsPublisher reports whether this peer's own state gives a player a reason to wait.
func (s *Snapshot) expectsPublisher(waited time.Duration) bool {
	seen := &s.Memory.publication
	if seen.isOnAir || s.mayBeRepublished() || s.mayReturn(waited) {
		return true
	}

	if !s.IsCovered() { // the publisher may be on its way to the next origin
		hasJustLeft := s.Placed && s.since(seen.endedAt) < s.PlaceTimeout

		return hasJustLeft || waited < s.Grace+s.PlaceTimeout
	}

	o := s.Memory.outage // the player may have failed over before its publisher

	return o != nil && !o.unpublished && s.since(o.deadline) < s.Grace
}

// mayBeRepublished reports whether an unpublish may only be the end of an earlier grace. If the encoder has returned at
// another peer and was lost again, that peer still has a grace, and publishes the stream once more.
func (s *Snapshot) mayBeRepublished() bool {
	seen := &s.Memory.publication

	return s.Grace > 0 && !seen.isFound && s.since(seen.endedAt) < republishTime
}

// mayReturn reports whether an unpublished stream is likely to come back. waited is the time for which the player
// has had no media.
//
// The publisher's peer holds the grace only while it is a member. After it has gone, the leader unpublishes the
// stream in its own time: seconds after the last media if the peer has exited, or before it if the peer has left
// and still serves its clients. So only an unpublish that comes with the last media cuts the grace short.
func (s *Snapshot) mayReturn(waited time.Duration) bool {
	seen := &s.Memory.publication

	switch {
	case seen.isRendition:
		return s.since(seen.endedAt) < s.maxMediaWait()
	case seen.isFound, seen.endedAt.IsZero():
		return false
	case s.Memory.mediaAt.Sub(seen.endedAt) > unpublishDelay:
		return max(waited, s.since(s.Memory.mediaAt)) < s.Grace
	default:
		return waited-s.since(seen.endedAt) > unpublishDelay && waited < s.Grace
	}
}

// maxMediaWait is longer while the stream has an encoder, whose line may be down.
func (s *Snapshot) maxMediaWait() time.Duration {
	wait := s.Grace + s.PlaceTimeout
	if seen := &s.Memory.publication; seen.isOnAir && !seen.isFound {
		wait = max(wait, encoderPause)
	}

	return wait + keyFrameWait
}
