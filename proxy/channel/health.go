package channel

import (
	"cmp"
	"time"

	"srsx/proxy/channel/choice"
)

// This file judges whether viewers would see the show from an input.

// observe updates the input's format and health.
func (in *input) observe(now time.Time, spec *Spec) {
	if f := in.feed; f != nil {
		f.measure(now, spec.InputTimeout)
		if f.hasShownTracks() {
			in.format = f.format()
		}

		isRemote := in.spec.Address != Address{}
		if isRemote && now.Sub(in.activeAt) > f.connectionTimeout(spec.InputTimeout) {
			in.hangUp(errNoAnswer)
		}
	}
	if !spec.EqualVideoHeaders {
		in.format.Video.Header = 0
	}

	health, reason := in.examine(now, spec.InputTimeout)
	if health != in.health {
		in.since = now
	}
	in.health = health
	in.reason = reason
	if in.isFlowing() {
		in.undecided = time.Time{}
		in.failure = ""
	}

	isPinned := in.spec == spec.Pin
	if isPinned && health == choice.Impaired { // the operator wants it all the same
		health = choice.Healthy
	}
	in.history.IsSlate = in.isSlate && !isPinned
	in.history.Observe(now, health)
}

// isFlowing reports whether the input has a feed that brings frames, however well.
func (in *input) isFlowing() bool { return in.health != choice.Unknown && in.health != choice.Failing }

// examine takes [Spec.InputTimeout].
func (in *input) examine(now time.Time, timeout time.Duration) (health choice.Health, reason string) {
	f := in.feed
	hasMedia := f != nil && f.hasShownTracks()

	switch {
	case !hasMedia && now.Before(in.undecided):
		return choice.Unknown, ""
	case f == nil && in.isCamera():
		return choice.Failing, cmp.Or(in.failure, "it has sent no picture yet")
	case f == nil:
		return choice.Failing, cmp.Or(in.failure, "it does not answer")
	case !hasMedia:
		return choice.Failing, cmp.Or(in.failure, "it has sent no media")
	case f.clock.position < f.silentUntil:
		return choice.Failing, "it has fallen silent"
	case f.isFile:
		return choice.Healthy, ""
	case f.video.exists() && f.video.rest > max(f.video.timeout(), timeout):
		return choice.LastResort, "its picture has stopped"
	case f.audio.frames > 0 && f.audio.rest > max(f.audio.timeout(), timeout):
		return choice.Impaired, "its sound has stopped"
	case f.rhythm.slowness != "":
		return choice.Impaired, "it is too slow: " + f.rhythm.slowness
	default:
		return choice.Healthy, ""
	}
}

// measure notices a silence, and what has changed in it. It takes [Spec.InputTimeout].
func (f *feed) measure(now time.Time, timeout time.Duration) {
	hasReadAhead := f.isFile && len(f.queue) > 0
	if hasReadAhead || f.clock.startedAt.IsZero() {
		return
	}

	f.rhythm.sample(now)
	f.clock.usualGap = f.rhythm.usualGap

	silence := now.Sub(f.clock.heardAt)
	if silence >= cmp.Or(timeout, f.clock.silenceLimit()) {
		f.silentUntil = f.clock.position + recoveryTime
	}
	if silence >= f.clock.silenceLimit() {
		f.rhythm.restartPace()
	}

	// A track that has ended in a silence has not failed: the encoder has returned without it.
	for _, t := range []*track{&f.video, &f.audio} {
		endedInSilence := f.silentUntil > 0 && (f.silentUntil-recoveryTime-t.last).Abs() <= recoveryTime
		if endedInSilence && t.frames > 0 && t.rest > t.timeout() {
			t.frames = 0
			t.hasEnded = true
		}
	}
}

// connectionTimeout returns how long a remote server may send nothing. It takes [Spec.InputTimeout].
func (f *feed) connectionTimeout(timeout time.Duration) time.Duration {
	hasSentOneBatch := !f.clock.startedAt.IsZero() && f.clock.heardAt.Sub(f.clock.startedAt) < minSilence
	if hasSentOneBatch {
		return max(timeout, longestBatch)
	}
	return max(timeout, f.clock.silenceLimit()) + reconnectAfter
}
