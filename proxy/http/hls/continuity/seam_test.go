package continuity_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts/codecs"

	"srsx/proxy/http/hls/continuity"
)

// The stream's clock counts frames of sound. Every fourth comes with a picture.
const (
	tick         = 32 * time.Millisecond // 1024 samples at 32 kHz
	ticks90      = 2880
	pictureEvery = 4
	gop          = 64
)

// origin writes segments of one stream.
type origin struct {
	cuts      []int // where segments start and end
	batch     int   // frames of sound in a PES packet; they are written when it is full
	shift     int   // of its timestamps
	late      time.Duration
	soundOnly bool
	slide     bool // all key frames are alike
	mpeg2     bool // it calls its sound MPEG-2, as SRS does; only without a batch
}

// The start of the ADTS header of a frame of sound.
var (
	mpeg4Header = []byte{0xff, 0xf1, 0x54}
	mpeg2Header = []byte{0xff, 0xf9, 0x54}
)

func (o origin) segments(tb testing.TB) (all []continuity.Recorded) {
	tb.Helper()
	var b bytes.Buffer
	var sound [][]byte
	picture := &mpegts.Track{Codec: &codecs.H264{}}
	aac := &mpegts.Track{Codec: &codecs.MPEG4Audio{Type: 2, SampleRate: 32000, ChannelConfig: 2}}
	for i, from := range o.cuts[:len(o.cuts)-1] {
		w := &mpegts.Writer{W: &b, Tracks: []*mpegts.Track{picture, aac}}
		if o.soundOnly {
			w.Tracks = w.Tracks[1:]
		}
		err := w.Initialize()
		for n := from; n < o.cuts[i+1]; n++ {
			stamp := int64(1000+n+o.shift) * ticks90
			if n%pictureEvery == 0 && !o.soundOnly {
				err = errors.Join(err, w.WriteH264(picture, stamp, stamp, [][]byte{o.picture(n)}))
			}
			sound = append(sound, fmt.Appendf(nil, "%-200d", n))
			if len(sound) >= o.batch {
				err = errors.Join(err, w.WriteMPEG4Audio(aac, stamp-int64(len(sound)-1)*ticks90, sound))
				sound = nil
			}
		}
		if err != nil {
			tb.Fatal(err)
		}

		body := bytes.Clone(b.Bytes())
		if o.mpeg2 {
			body = bytes.ReplaceAll(body, mpeg4Header, mpeg2Header)
		}

		all = append(all, continuity.Recorded{Body: body, Start: time.Duration(from)*tick + o.late, Duration: time.Duration(o.cuts[i+1]-from) * tick})
		b.Reset()
	}
	return all
}

func (o origin) picture(n int) []byte {
	const idr, other = 5, 1
	switch {
	case n%gop != 0:
		return fmt.Appendf([]byte{other}, "%40d", n)
	case o.slide:
		return fmt.Appendf([]byte{idr}, "%40d", 0)
	default:
		return fmt.Appendf([]byte{idr}, "%40d", n)
	}
}

// played holds the positions of frames in the stream, by their timestamps.
type played struct{ pictures, sound []int }

// add reads segments with another implementation. Each frame of sound must have its own timestamp.
func (p *played) add(t *testing.T, segments []continuity.Recorded, shift int) {
	t.Helper()
	position := func(stamp int64) int { return int((stamp+ticks90/2)/ticks90) - 1000 - shift }
	for _, s := range segments {
		r := &mpegts.Reader{R: bytes.NewReader(s.Body)}
		err := r.Initialize()
		if err != nil {
			t.Fatal(err)
		}
		r.OnDecodeError(func(err error) { t.Error(err) })
		for _, track := range r.Tracks() {
			if track.Codec.IsVideo() {
				r.OnDataH264(track, func(pts, _ int64, _ [][]byte) error {
					p.pictures = append(p.pictures, position(pts))
					return nil
				})
				continue
			}
			r.OnDataMPEG4Audio(track, func(pts int64, frames [][]byte) error {
				for i, f := range frames {
					p.sound = append(p.sound, position(pts)+i)
					if string(bytes.TrimSpace(f)) != strconv.Itoa(position(pts)+i) {
						t.Errorf("sound %.4s has the timestamp of %d", f, position(pts)+i)
					}
				}
				return nil
			})
		}
		for err == nil { // an early end shows as missing frames
			err = r.Read()
		}
	}
}

func requireSteps(t *testing.T, what string, got []int, step, atLeast int) {
	t.Helper()
	for i, n := range got {
		if n != i*step {
			t.Fatalf("%s: %d follows %v", what, n, got[max(i-3, 0):i])
		}
	}
	if len(got)*step < atLeast {
		t.Errorf("%s ends at %d; want %d", what, len(got)*step, atLeast)
	}
}

func TestPlayerGetsEachFrameOnce(t *testing.T) {
	for name, c := range map[string]struct {
		old, next origin
		want      int // where the old origin's part ends
	}{
		"segments of one GOP":              {origin{cuts: []int{0, 64, 128}}, origin{cuts: []int{64, 128}}, 64},
		"segments of several GOPs":         {origin{cuts: []int{0, 64, 256}}, origin{cuts: []int{128, 320}}, 128},
		"a start between key frames":       {origin{cuts: []int{0, 64, 128, 192}}, origin{cuts: []int{90, 192}}, 128},
		"a start before the listed end":    {origin{cuts: []int{0, 128, 192}}, origin{cuts: []int{64, 256}}, 128},
		"a copy that was there all along":  {origin{cuts: []int{0, 128, 192}}, origin{cuts: []int{0, 64, 128, 192}, batch: 7}, 128},
		"the old origin writes sound late": {origin{cuts: []int{0, 64, 128}, batch: 14}, origin{cuts: []int{64, 128}}, 64},
		"the next one writes sound late":   {origin{cuts: []int{0, 64, 128, 192}}, origin{cuts: []int{90, 192}, batch: 14}, 128},
		"other timestamps, a late clock":   {origin{cuts: []int{0, 64, 256}, batch: 14}, origin{cuts: []int{128, 320}, shift: -900, late: 700 * time.Millisecond}, 128},
		"from nginx to SRS":                {origin{cuts: []int{0, 64, 128}, batch: 14}, origin{cuts: []int{64, 128}, mpeg2: true}, 64},
		"from SRS to nginx":                {origin{cuts: []int{0, 64, 128, 192}, mpeg2: true}, origin{cuts: []int{90, 192}, batch: 14}, 128},
		"a slide":                          {origin{cuts: []int{0, 64, 256}, slide: true}, origin{cuts: []int{128, 320}, slide: true, shift: 5}, 128},
		"only sound":                       {origin{cuts: []int{0, 70, 140}, soundOnly: true, batch: 14}, origin{cuts: []int{100, 212}, soundOnly: true, batch: 14, shift: 77}, 140},
		"only sound, from nginx to SRS":    {origin{cuts: []int{0, 70, 140}, soundOnly: true, batch: 14}, origin{cuts: []int{100, 212}, soundOnly: true, mpeg2: true, late: 300 * time.Millisecond}, 140},
		"only sound, a frame a packet":     {origin{cuts: []int{0, 70, 140}, soundOnly: true}, origin{cuts: []int{75, 130, 200}, soundOnly: true}, 140},
	} {
		t.Run(name, func(t *testing.T) {
			s := continuity.FindSeam(c.old.segments(t), 1, c.next.segments(t))
			if !s.Final {
				t.Fatal("the seam is not final")
			}
			var got played
			got.add(t, s.Old, 0)
			got.add(t, s.Next, c.next.shift)
			end := slices.Max(c.next.cuts)
			requireSteps(t, "sound", got.sound, 1, end-c.next.batch)
			if !c.old.soundOnly {
				requireSteps(t, "pictures", got.pictures, pictureEvery, end)
			}
			if lasts := durationOf(s.Old); lasts != time.Duration(c.want)*tick {
				t.Errorf("the old origin's part lasts %s; want %s", lasts, time.Duration(c.want)*tick)
			}
			if lasts := durationOf(s.Next); lasts != time.Duration(end-c.want)*tick {
				t.Errorf("the next origin's part lasts %s; want %s", lasts, time.Duration(end-c.want)*tick)
			}

			if first := s.Next[0].Body; bytes.Contains(first, mpeg2Header) && bytes.Contains(first, mpeg4Header) {
				t.Error("the sound of the next origin's first segment has two kinds of header")
			}
		})
	}
}

func durationOf(segments []continuity.Recorded) (sum time.Duration) {
	for _, s := range segments {
		sum += s.Duration
	}
	return sum
}

func TestSeamWaitsForWhatMayStillCome(t *testing.T) {
	for name, c := range map[string]struct{ old, next origin }{
		"the old origin lacks the key frame": {origin{cuts: []int{0, 64, 128}}, origin{cuts: []int{128, 192}}},
		"the same with a slide":              {origin{cuts: []int{0, 64, 128}, slide: true}, origin{cuts: []int{128, 192}, slide: true}},
		"the next one has no key frame yet":  {origin{cuts: []int{0, 64, 128}}, origin{cuts: []int{70, 120}}},
		"the sound does not meet yet":        {origin{cuts: []int{0, 64, 128}, soundOnly: true}, origin{cuts: []int{140, 200}, soundOnly: true}},
	} {
		s := continuity.FindSeam(c.old.segments(t), 1, c.next.segments(t))
		if s.Final || len(s.Old) != 2 || s.Skipped != 0 {
			t.Errorf("%s: final is %t, %d segments are kept and %d skipped; want all, for now", name, s.Final, len(s.Old), s.Skipped)
		}
	}
}

// The old origin has failed before it listed the key frame. The next one writes the sound before that frame after it.
func TestSoundIsNotRepeatedIfTheOldOriginLacksTheKeyFrame(t *testing.T) {
	old := origin{cuts: []int{0, 64, 128}}
	next := origin{cuts: []int{101, 192}, batch: 14, shift: 5, late: 100 * time.Millisecond}
	s := continuity.FindSeam(old.segments(t), 1, next.segments(t))

	var got played
	got.add(t, s.Old, 0)
	got.add(t, s.Next, next.shift)

	requireSteps(t, "pictures", got.pictures, pictureEvery, 192)

	lost := 185 - len(got.sound) // the next origin has not written the last frames yet
	if !slices.IsSorted(got.sound) || lost < 0 || lost >= next.batch {
		t.Errorf("the sound is %v; want no frame twice, and less than one packet lost", got.sound)
	}
}

func TestOtherFormatsAreKeptOrLeftOutWhole(t *testing.T) {
	segment := func(start time.Duration) continuity.Recorded {
		return continuity.Recorded{Body: []byte("encrypted"), Start: start, Duration: 10 * time.Second}
	}
	old := []continuity.Recorded{segment(0), segment(10 * time.Second)}
	for start, want := range map[time.Duration]int{9 * time.Second: 1, 14 * time.Second: 1, 16 * time.Second: 2} {
		s := continuity.FindSeam(old, 1, []continuity.Recorded{segment(start)})
		if !s.Final || len(s.Old) != want || string(s.Next[0].Body) != "encrypted" || s.Next[0].Duration != 10*time.Second {
			t.Errorf("a start at %s: %+v; want %d old segments, and the next as it is", start, s, want)
		}
	}
}

// No input changes a segment that is listed, or splits a TS packet.
func FuzzFind(f *testing.F) {
	for _, o := range []origin{{cuts: []int{60, 64, 72}, batch: 3}, {cuts: []int{60, 64, 72}, batch: 3, soundOnly: true}} {
		segments := o.segments(f)
		f.Add(segments[0].Body, segments[1].Body, segments[1].Body)
	}
	f.Fuzz(func(t *testing.T, listed, open, next []byte) {
		old := []continuity.Recorded{{Body: listed, Duration: time.Second}, {Body: open, Start: time.Second, Duration: time.Second}}
		s := continuity.FindSeam(old, 1, []continuity.Recorded{{Body: next, Start: time.Second, Duration: time.Second}})
		if len(s.Old) == 0 || !bytes.Equal(s.Old[0].Body, listed) || s.Skipped+len(s.Next) != 1 {
			t.Fatalf("seam = %+v", s)
		}
		if len(s.Next) > 0 && (len(s.Next[0].Body)-len(next))%188 != 0 {
			t.Fatalf("%d bytes became %d", len(next), len(s.Next[0].Body))
		}
	})
}
