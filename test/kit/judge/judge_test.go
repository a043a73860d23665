//go:build full

package judge_test

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"srsx/test/kit/clips"
	"srsx/test/kit/judge"
	"srsx/test/kit/mediatest"
)

const (
	length = 12 * time.Second
	ms     = time.Millisecond
	s      = time.Second
)

// edit changes a frame, and returns the frames that a viewer receives in its place.
type edit func(clips.Frame) []clips.Frame

// during applies an edit to the frames of the tracks from one time to another.
func during(from, to time.Duration, change edit, tracks ...clips.Track) edit {
	return func(f clips.Frame) []clips.Frame {
		if f.DTS < from || f.DTS >= to || !slices.Contains(tracks, f.Track) {
			return keep(f)
		}
		return change(f)
	}
}

func keep(f clips.Frame) []clips.Frame  { return []clips.Frame{f} }
func drop(clips.Frame) []clips.Frame    { return nil }
func twice(f clips.Frame) []clips.Frame { return []clips.Frame{f, f} }

func shift(by time.Duration) edit {
	return func(f clips.Frame) []clips.Frame {
		f.DTS += by
		f.PTS += by
		return keep(f)
	}
}

func garble(f clips.Frame) []clips.Frame {
	f.Units = slices.Clone(f.Units)
	last := bytes.Clone(f.Units[len(f.Units)-1])
	for i := len(last) / 2; i < len(last); i++ {
		last[i] = 0x55
	}
	f.Units[len(f.Units)-1] = last
	return keep(f)
}

func edited(c *clips.Clip, edits ...edit) *clips.Clip {
	frames := c.Frames
	for _, change := range edits {
		var next []clips.Frame
		for _, f := range frames {
			next = append(next, change(f)...)
		}
		frames = next
	}
	return &clips.Clip{Kind: c.Kind, Frames: frames}
}

func recordingOf(file []byte) *judge.Recording {
	var r judge.Recording
	r.Add(file, time.Now())
	return &r
}

// near allows for one frame of sound.
func near(got, want time.Duration) bool { return (got-want).Abs() < 22*ms && (got == 0) == (want == 0) }

// A viewer that joins in the middle of a GOP and leaves in the middle of a frame has lost nothing.
func TestEveryClipIsFlawlessFromAnyStart(t *testing.T) {
	t.Parallel()
	for _, kind := range clips.Kinds() {
		t.Run(kind.Name, func(t *testing.T) {
			t.Parallel()
			clip := clips.Make(t, kind, length)
			file := edited(clip, during(0, 500*ms, drop, clips.Picture, clips.Sound)).TS(t)
			report := judge.New(t, clip).Watch(t, recordingOf(file[:len(file)-1000]))
			// With intra refresh, the picture is complete one GOP after its key frame.
			pictures := max(length-2*kind.GOP, s)
			if !report.Flawless() || report.Sound.Played < 11*s || (kind.HasPicture() && report.Picture.Played < pictures) {
				t.Error(report)
			}
		})
	}
}

// MediaMTX computes its own decoding times. After a move to another origin, a B-frame can therefore have the
// presentation time of the picture that it refers to. Both still play.
func TestPicturesWithOnePresentationTimeAreNotLost(t *testing.T) {
	t.Parallel()
	clip := clips.Make(t, clips.Kind{Name: "b-frames", GOP: 2 * s, BFrames: true}, length)
	j := judge.New(t, clip)
	showLater := func(f clips.Frame) []clips.Frame {
		f.PTS += clips.PictureTime
		return keep(f)
	}

	for seam := 4 * s; seam < 4*s+4*clips.PictureTime; seam += clips.PictureTime {
		file := edited(clip, during(seam, 2*length, showLater, clips.Picture)).TS(t)
		if report := j.Watch(t, recordingOf(file)); report.Picture.Lost > 0 || report.Picture.Played < length-s {
			t.Errorf("seam at %v: %v", seam, report)
		}
	}
}

func TestDamageIsReported(t *testing.T) {
	t.Parallel()
	const picture, sound, data = clips.Picture, clips.Sound, clips.Data
	lostGOP := during(4*s, 6*s, drop, picture, sound)
	closeGap := during(6*s, 2*length, shift(-2*s), picture, sound)
	for name, c := range map[string]struct {
		clip  string
		edits []edit
		want  judge.Report
	}{
		"a lost GOP, with timestamps that hide it": {
			"b-frames", []edit{lostGOP, closeGap}, judge.Report{Picture: judge.Track{Lost: 2 * s}, Sound: judge.Track{Lost: 2 * s}},
		},
		"a lost GOP of a loop shows only in the sound": {
			"loop", []edit{lostGOP, closeGap}, judge.Report{Sound: judge.Track{Lost: 2 * s}},
		},
		"a lost GOP of a slide": {
			"slide", []edit{lostGOP}, judge.Report{Picture: judge.Track{Lost: 2 * s}, Sound: judge.Track{Lost: 2 * s}},
		},
		"lost silence": {
			"silence", []edit{during(4*s, 5*s, drop, sound)}, judge.Report{Sound: judge.Track{Lost: s}},
		},
		"lost silence before the first frame that differs, which ffmpeg writes every 5.5 s": {
			"silence", []edit{during(0, 3*s, drop, sound), during(4*s, 5*s, drop, sound)}, judge.Report{Sound: judge.Track{Lost: s}},
		},
		"one lost picture spoils the rest of its GOP": {
			"plain", []edit{during(5*s, 5040*ms, drop, picture)}, judge.Report{Picture: judge.Track{Lost: 40 * ms, Undecodable: 960 * ms}},
		},
		"a garbled key frame": {
			"plain", []edit{during(4*s, 4040*ms, garble, picture)}, judge.Report{Picture: judge.Track{Undecodable: 2 * s}},
		},
		"garbled sound": {
			"sound-only", []edit{during(4*s, 4200*ms, garble, sound)}, judge.Report{Sound: judge.Track{Undecodable: 200 * ms}},
		},
		"a repeated key frame": {
			"plain", []edit{during(4*s, 4040*ms, twice, picture)}, judge.Report{Picture: judge.Track{Repeated: 40 * ms}},
		},
		"repeated sound": {
			"plain", []edit{during(4*s, 5*s, twice, sound)}, judge.Report{Sound: judge.Track{Repeated: s}},
		},
		"timestamps that go back": {
			"plain", []edit{closeGap}, judge.Report{Picture: judge.Track{Rewinds: 1, Back: 1960 * ms}, Sound: judge.Track{Rewinds: 1, Back: 1980 * ms}},
		},
		"sound that falls behind": {
			"plain", []edit{during(6*s, 2*length, shift(300*ms), sound)}, judge.Report{Sound: judge.Track{Jumps: 1}, Drift: 300 * ms},
		},
		"a timestamp that stands still": {
			"plain", []edit{during(6*s, 2*length, shift(-40*ms), picture)}, judge.Report{Picture: judge.Track{Jumps: 1}, Drift: 40 * ms},
		},
		"lost cue points": {
			"cue-points", []edit{during(4*s, 6*s, drop, data)}, judge.Report{LostData: 2},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			clip := clips.Make(t, clips.Named(c.clip), length)
			got := judge.New(t, clip).Watch(t, recordingOf(edited(clip, c.edits...).FLV()))
			sameDrift := (got.Drift - c.want.Drift).Abs() <= 2*ms
			same := sameFaults(got.Picture, c.want.Picture) && sameFaults(got.Sound, c.want.Sound) && got.LostData == c.want.LostData
			if !same || !sameDrift || got.Flawless() {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

func sameFaults(got, want judge.Track) bool {
	sameTimestamps := got.Rewinds == want.Rewinds && near(got.Back, want.Back) && got.Jumps == want.Jumps
	return sameTimestamps && near(got.Lost, want.Lost) && near(got.Repeated, want.Repeated) && near(got.Undecodable, want.Undecodable)
}

// After lost packets of MPEG-TS, one PES packet can hold parts of two pictures. The second has no timestamp.
func TestPictureWithoutATimestampDoesNotGoBack(t *testing.T) {
	t.Parallel()
	clip := clips.Make(t, clips.Plain(), length)
	double := func(f clips.Frame) []clips.Frame {
		f.Units = slices.Concat(f.Units, f.Units)
		return keep(f)
	}

	file := edited(clip, during(5*s, 5040*ms, double, clips.Picture)).TS(t)
	if report := judge.New(t, clip).Watch(t, recordingOf(file)); report.Picture.Rewinds > 0 {
		t.Error(report)
	}
}

func TestPausesAreMeasuredByTheClock(t *testing.T) {
	t.Parallel()
	clip := clips.Make(t, clips.Plain(), length)
	began := time.Now()
	var r judge.Recording
	r.Add(mediatest.FLVHeader(), began)
	tagger := clips.Tagger{Kind: clip.Kind}
	for _, f := range edited(clip, during(10*s, 2*length, drop, clips.Sound)).Frames {
		arrival := f.DTS
		if f.DTS > 4*s && f.DTS < 5*s { // held up, and not lost
			arrival = 5 * s
		}
		for _, tag := range tagger.Tags(f) {
			r.Add(mediatest.AppendTag(nil, tag), began.Add(arrival))
		}
	}
	r.Stop(began.Add(length))
	got := judge.New(t, clip).Watch(t, &r)
	if !got.Flawless() || !near(got.Picture.Pause, s) || !near(got.Sound.Pause, 2*s) {
		t.Errorf("%s; want a pause of 1 s in the picture, and of 2 s at the end of the sound", got)
	}
}

func TestAnnouncedDiscontinuityMayResetTimestamps(t *testing.T) {
	t.Parallel()
	clip := clips.Make(t, clips.Named("b-frames"), length)
	rest, _ := clip.From(6 * s)
	r := recordingOf(edited(clip, during(6*s, 2*length, drop, clips.Picture, clips.Sound)).TS(t))
	r.Discontinuity()
	r.Add((&clips.Clip{Kind: clip.Kind, Frames: rest}).TS(t), time.Now())
	got := judge.New(t, clip).Watch(t, r)
	if !got.Flawless() || got.Picture.Played != length {
		t.Error(got)
	}
}

func TestFirstKeyFrameMayBeStampedBelowZero(t *testing.T) {
	t.Parallel()
	clip := clips.Make(t, clips.Named("loop"), length)
	early := edited(clip, during(0, clips.PictureTime, shift(-16*ms), clips.Picture))
	// MediaMTX sends sound first. A decoder takes its first timestamp as the start.
	first := slices.IndexFunc(early.Frames, func(f clips.Frame) bool { return f.Track == clips.Sound })
	sound := early.Frames[first]
	early.Frames = slices.Insert(slices.Delete(early.Frames, first, first+1), 0, sound)
	got := judge.New(t, clip).Watch(t, recordingOf(early.FLV()))
	if !got.Flawless() {
		t.Error(got)
	}
}

func TestLateDataTagIsNoObstacle(t *testing.T) {
	t.Parallel()
	clip := clips.Make(t, clips.Plain(), length)
	nameless := mediatest.Tag{Type: mediatest.TypeData, Timestamp: uint32(length.Milliseconds()), Data: []byte{8, 0, 0, 0, 0, 0, 0, 9}}

	report := judge.New(t, clip).Watch(t, recordingOf(mediatest.AppendTag(clip.FLV(), nameless)))
	if !report.Flawless() || report.Picture.Played != length {
		t.Errorf("report = %s; want the whole clip", report)
	}
}

func TestPictureWithoutItsFillerIsDamaged(t *testing.T) {
	t.Parallel()
	kind := clips.Plain()
	kind.Bitrate = 2e6
	clip := clips.Make(t, kind, length)

	fill := func(f clips.Frame) []clips.Frame { return keep(kind.Fill(f)) }
	file := edited(clip, during(0, 3*time.Second, fill, clips.Picture), during(4*time.Second, length, fill, clips.Picture)).FLV()

	report := judge.New(t, clip).Watch(t, recordingOf(file))
	if report.Picture.Undecodable != time.Second || report.Picture.Played != length-time.Second {
		t.Errorf("report = %s; want one second of damage", report)
	}
}

func TestTranscodedSoundIsJudgedByItsTimestamps(t *testing.T) {
	t.Parallel()
	kind := clips.Plain()
	j := judge.New(t, clips.Make(t, kind, length))
	kind.Opus = true
	got := j.Watch(t, recordingOf(edited(clips.Make(t, kind, length), during(4*s, 5*s, drop, clips.Sound)).TS(t)))
	if got.Picture.Played != length || got.Sound.Played < 10*s || !sameFaults(got.Sound, judge.Track{Lost: s}) {
		t.Errorf("%s; want 1 s of sound lost", got)
	}
}

func TestWhatIsNotMediaPlaysNothing(t *testing.T) {
	t.Parallel()
	j := judge.New(t, clips.Make(t, clips.Plain(), length))
	for _, file := range []string{"", "404 page not found\n", string(mediatest.FLVHeader())} {
		if got := j.Watch(t, recordingOf([]byte(file))); got != (judge.Report{}) {
			t.Errorf("%q: %s", file, got)
		}
	}
}

func TestDataMustKeepItsPlaceInMPEGTS(t *testing.T) {
	t.Parallel()
	clip := clips.Make(t, clips.Kind{Name: "data", GOP: 2 * s, BFrames: true, Cues: true, KLV: true, Languages: 1}, length)
	j := judge.New(t, clip)

	for name, c := range map[string]struct {
		edit      edit
		cues, klv int
	}{
		"all moves":  {shift(5 * s), 0, 0},
		"a cue lags": {during(4*s, 5*s, shift(40*ms), clips.Data), 1, 0},
		"lost":       {during(4*s, 6*s, drop, clips.Data, clips.KLV), 2, 2},
		"twice":      {during(4*s, 5*s, twice, clips.KLV), 0, 1},
	} {
		r := j.Watch(t, recordingOf(edited(clip, c.edit).TS(t)))
		if r.LostSCTE35 != c.cues || r.LostKLV != c.klv || !r.Flawless() || r.Picture.To != length {
			t.Errorf("%s: %d cues and %d units of KLV are wrong until %v; %v", name, r.LostSCTE35, r.LostKLV, r.Picture.To, r)
		}
	}
}
