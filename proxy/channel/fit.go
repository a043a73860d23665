package channel

import (
	"cmp"
	"fmt"
	"slices"
)

// This file chooses the format of a publication, and says what other formats cost. Its methods need
// the channel's lock.

// formatFor returns the format in which an input would go on air now.
func (c *Channel) formatFor(in *input) format {
	switch {
	case c.broadcast != nil:
		return c.withAddedSilence(in.formatAfter(c.broadcast.joiner.format))
	case c.inherited != nil && c.inherited.Format.isKnown():
		return c.withAddedSilence(in.formatAfter(c.inherited.Format))
	default:
		return c.firstFormat(in)
	}
}

// withAddedSilence applies [Spec.AddSilence] to a stream that has started without it.
func (c *Channel) withAddedSilence(f format) format {
	if c.spec.AddSilence && !f.Audio.exists() {
		return f.withSoundOf(c.expectedSound())
	}
	return f
}

func (in *input) formatAfter(publication format) format {
	if in.isSlate {
		return in.format.slateFollowing(publication)
	}
	return in.format.following(publication)
}

// firstFormat returns the format in which an input starts the channel. It tries to spare viewers a new
// publication when the other inputs come.
func (c *Channel) firstFormat(in *input) format {
	if best := c.bestKnown(); in.isSlate && best != nil {
		return in.formatAfter(c.firstFormat(best))
	}
	if in.format.hasSound {
		return in.format
	}
	return in.format.withSoundOf(c.expectedSound())
}

// bestKnown returns the first input whose format is known and that is no slate, or nil.
func (c *Channel) bestKnown() *input {
	for _, in := range c.inputs {
		if !in.isSlate && in.format.isKnown() {
			return in
		}
	}
	return nil
}

// expectedSound returns the format of the silence for an input without sound. A browser cannot add a
// track while it plays, so there is silence whenever another input has sound, or may yet bring some.
func (c *Channel) expectedSound() format {
	needsSound := c.spec.AddSilence || slices.ContainsFunc(c.inputs, (*input).mayBringSound)
	for _, in := range c.inputs {
		if (needsSound || !in.isSlate) && in.format.canBeSilent() {
			return in.format
		}
	}

	if needsSound {
		return defaultSound()
	}
	return format{}
}

// mayBringSound reports whether an input is an encoder whose sound is not known yet.
func (in *input) mayBringSound() bool {
	startsWithout := in.feed != nil && in.feed.video.frames > 0 && !in.feed.audio.exists()
	return !in.isSlate && !in.format.isKnown() && !startsWithout
}

// compare says how an input differs from the best one and what a switch to it costs, and advises what to
// change. Both are empty if the switch costs nothing.
func (c *Channel) compare(in *input) (warning, advice string) {
	best := c.bestKnown()
	if best == nil || best == in || !in.format.isKnown() {
		return "", ""
	}

	wanted := c.firstFormat(best)
	result := in.formatAfter(wanted)
	isMuted := in.format.hasSound && result.Audio.exists() && result.Audio != in.format.Audio
	if result.equals(wanted) && !isMuted {
		return "", ""
	}

	difference := fmt.Sprintf("it has %s, but %s has %s", in.format, best.spec, best.format)
	if in.format.String() == best.format.String() {
		difference = fmt.Sprintf("its codec headers differ from those of %s", best.spec)
	}
	return difference + "; " + costOf(wanted, result), adviceFor(in, wanted)
}

func costOf(before, after format) string {
	const republishes = "a switch publishes the stream again: viewers pause, outputs reconnect, and a recording starts a new file"

	switch {
	case before.equals(after):
		return "viewers will hear silence in place of its sound"
	case before.codecs() != after.codecs():
		return republishes + "; most players must also reconnect"
	default:
		return republishes
	}
}

func adviceFor(in *input, wanted format) string {
	var settings, options string
	if in.format.Video.Codec != wanted.Video.Codec {
		settings = cmp.Or(wanted.Video.Codec, "no") + " video"
	} else if in.format.Video != wanted.Video {
		settings = "the same encoder software, picture size, frame rate and preset"
	}

	if in.format.hasSound && in.format.Audio != wanted.Audio {
		settings = joinWords(" and ", settings, cmp.Or(wanted.Audio.String(), "no")+" sound")
		if wanted.Audio.Channels > 0 {
			options = fmt.Sprintf(" (ffmpeg: -ar %d -ac %d)", wanted.Audio.SampleRate, wanted.Audio.Channels)
		}
	}
	settings = cmp.Or(settings, "the same tracks")

	if in.spec.File != "" {
		return "make the file again with " + settings + options
	}
	return "set its encoder to " + settings + options
}
