package mediafile

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"srsx/proxy/media/aac"
	"srsx/proxy/media/codec"
)

// noticeable is the least amount of lost or added media that causes a warning.
const noticeable = 500 * time.Millisecond

// longInterval is the shortest time between key frames that causes a warning, as it does for a live stream.
const longInterval = 4500 * time.Millisecond

// prepare checks the tracks and cuts them to the part that can be repeated. Afterwards the first frame
// is decoded at time 0, and no picture is shown before it is decoded.
func (x *index) prepare() error {
	hasVideo := len(x.video.frames) > 0
	hasAudio := len(x.audio.frames) > 0
	switch {
	case !hasVideo && !hasAudio && x.cutOff:
		return errors.New("the file is cut off before its first frame; copy it again")
	case !hasVideo && !hasAudio:
		return errors.New("it has neither picture nor sound")
	}
	if hasVideo {
		if err := x.prepareVideo(); err != nil {
			return err
		}
	}
	if hasAudio {
		if err := x.prepareAudio(); err != nil {
			return err
		}
	}
	if x.cutOff {
		x.warn(remux.because("the file is cut off or damaged, and only its first %v are played", round(x.period)))
	}
	return nil
}

func (x *index) prepareVideo() error {
	v := &x.video
	for _, config := range v.configs {
		if err := checkVideoConfig(v.codec, config); err != nil {
			return err
		}
	}
	v.cutAtEnd()
	err := x.startAtIDR()
	if err != nil {
		return err
	}
	// MP4 allows negative delays, and many players of FLV do not.
	var early time.Duration
	for _, f := range v.frames {
		early = max(early, -f.delay)
	}
	start := v.frames[0].at - early
	for i := range v.frames {
		v.frames[i].at -= early + start
		v.frames[i].delay += early
	}
	x.audio.shift(-start)
	err = v.checkTimes(0)
	if err != nil {
		return err
	}
	x.period = v.length()
	if x.period < time.Duration(len(v.frames))*(time.Second/maxRate) {
		return encodeAll.because("it has more than %d pictures a second", maxRate)
	}

	if interval := x.keyFrameInterval(); interval >= longInterval {
		x.warn(encodeVideo.because("its key frames are up to %v apart, so a new viewer may wait that long for a picture", round(interval)))
	}
	return nil
}

// keyFrameInterval returns the longest time between two key frames of the loop.
func (x *index) keyFrameInterval() (longest time.Duration) {
	var last time.Duration
	for _, f := range x.video.frames {
		if f.key {
			longest = max(longest, f.at-last)
			last = f.at
		}
	}
	return max(longest, x.period-last)
}

// checkVideoConfig checks that a configuration has parameter sets, and that the lengths of NAL units
// have 4 bytes as in live streams (ISO/IEC 14496-15, sections 5.3.3.1 and 8.3.3.1).
func checkVideoConfig(name string, config []byte) error {
	sets, lengthSize := codec.ParameterSets(name, config)

	switch {
	case len(sets) == 0:
		return encodeAll.because("the %s configuration has no parameter sets", name)
	case lengthSize != codec.LengthSize:
		return encodeAll.because("the lengths in the %s track do not have 4 bytes", name)
	default:
		return nil
	}
}

// startAtIDR drops the pictures before the one at which each pass starts. Only an IDR picture can
// follow the end of the file, because other key frames continue the numbering of earlier pictures.
// If an edit list hides the start of the track, the pass starts at the last hidden IDR picture.
func (x *index) startAtIDR() error {
	v := &x.video
	first := -1
	for i, f := range v.frames {
		if first >= 0 && f.shownAt() > 0 {
			break
		}
		if f.key && x.isIDR(f) {
			first = i
		}
	}
	if first < 0 {
		return encodeAll.because("the picture has no key frame (IDR) at which a decoder can start")
	}
	start := v.frames[first].shownAt()
	skipped := start - max(v.frames[0].shownAt(), 0)
	switch {
	case skipped > noticeable:
		x.warn(encodeAll.because("the first %v are left out, because they come before the first key frame", round(skipped)))
	case start < -noticeable:
		x.warn(encodeAll.because("%v that the edit list hides are played, because later pictures depend on them", round(-start)))
	}
	v.frames = v.frames[first:]
	return nil
}

// isIDR reads the headers of a picture's NAL units up to the first slice (H.264 and H.265, table 7-1).
func (x *index) isIDR(f frame) bool {
	const maxUnits = 32 // before the first slice

	var head [codec.LengthSize + 2]byte
	offset := f.offset
	for range maxUnits {
		_, err := x.file.ReadAt(head[:], offset)
		if err != nil || offset+codec.LengthSize >= f.offset+int64(f.size) {
			return false
		}

		// A recovery point may precede an IDR slice.
		unit := codec.UnitOf(x.video.codec, head[codec.LengthSize:])
		if unit == codec.IDR || unit == codec.Slice {
			return unit == codec.IDR
		}
		offset += codec.LengthSize + int64(binary.BigEndian.Uint32(head[:]))
	}
	return false
}

// prepareAudio follows prepareVideo. The picture decides the length of a pass, because a gap in the
// sound can be filled and a gap in the picture cannot.
func (x *index) prepareAudio() error {
	const jitter = time.Second // the loop corrects smaller steps back
	a := &x.audio
	if len(a.configs) > 1 {
		return encodeAudio.because("the format of the sound changes within the file")
	}
	config, err := aac.Parse(a.configs[0])
	if err != nil {
		return encodeAudio.because("%v", err)
	}
	x.sound = config
	err = a.checkTimes(jitter)
	if err != nil {
		return err
	}
	frameTime := config.Time(1)
	a.cutAtEnd()
	if len(x.video.frames) == 0 {
		a.cutBefore(0)
		a.shift(-a.frames[0].at)
		lastFrame := (a.frames[len(a.frames)-1].at + frameTime/2) / frameTime
		x.period = config.Time(max(int64(lastFrame), 0) + 1)
		return nil
	}
	start := x.video.frames[0].shownAt()
	a.cutBefore(start - frameTime)
	excess := a.frames[len(a.frames)-1].at + frameTime - (start + x.period)
	if excess > noticeable && !x.cutOff {
		x.warn(holdPicture.because("the last %v of the sound are left out, because the picture ends earlier", round(excess)))
	}
	return nil
}

// cutAtEnd drops the frames that an edit list hides at the end. It keeps the first frame.
func (t *track) cutAtEnd() {
	for t.end > 0 && len(t.frames) > 1 && t.frames[len(t.frames)-1].shownAt() >= t.end {
		t.frames = t.frames[:len(t.frames)-1]
	}
}

// cutBefore drops the frames before a time. It keeps the last frame.
func (t *track) cutBefore(at time.Duration) {
	first := slices.IndexFunc(t.frames, func(f frame) bool { return f.at >= at })
	if first < 0 {
		first = len(t.frames) - 1
	}
	t.frames = t.frames[first:]
}

func (t *track) shift(by time.Duration) {
	for i := range t.frames {
		t.frames[i].at += by
	}
	if t.end > 0 {
		t.end += by
	}
}

// checkTimes refuses gaps of more than maxGap, and steps back of more than jitter.
func (t *track) checkTimes(jitter time.Duration) error {
	previous := t.frames[0].at
	for _, f := range t.frames {
		step := f.at - previous
		if step < -jitter || step > maxGap {
			return encodeAll.because("the timestamps of the %s track jump by %v at %v", t.codec, round(step), round(previous))
		}
		if f.delay < 0 || f.delay > maxGap {
			return encodeAll.because("the picture at %v is shown %v after it is decoded", round(f.at), round(f.delay))
		}
		previous = f.at
	}
	return nil
}

// length returns the time after which the first picture can be decoded and shown again.
func (t *track) length() time.Duration {
	const onePicture = 40 * time.Millisecond
	first := t.frames[0]
	last := t.frames[len(t.frames)-1]
	lastStart := last.at
	for _, f := range t.frames {
		lastStart = max(lastStart, f.shownAt()-first.shownAt())
	}
	switch {
	case t.lastDuration >= time.Second/maxRate:
		return lastStart + min(t.lastDuration, maxGap)
	case len(t.frames) > 1:
		return lastStart + last.at/time.Duration(len(t.frames)-1)
	default:
		return onePicture
	}
}

func round(d time.Duration) time.Duration { return d.Round(10 * time.Millisecond) }
