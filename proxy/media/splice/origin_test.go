package splice

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"testing"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg4audio"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts/codecs"

	"srsx/proxy/media/ts"
)

// This file imitates an encoder and origins. All times are in ms.

const (
	pictureTime = 40
	soundTime   = 25
	cueTime     = 130
)

// content says how a track repeats itself.
type content string

const (
	absent      content = "absent"
	changing    content = "changing"
	looping     content = "looping"     // each GOP is like the first
	alternating content = "alternating" // as x264 encodes a slide: every second GOP is alike
	constant    content = "constant"    // silence
)

// show is what an encoder sends.
type show struct {
	picture, sound content
	gop            int
	soundAhead     int  // by how much the encoder sends sound before the pictures of the same time
	unmarked       bool // only recovery points show the key frames
	filled         bool // key frames have the same size, start and end, as a countdown at a constant bit rate
	cues           bool
	ts             bool
}

// frame is a picture, a frame of sound or a cue point of a show.
type frame struct {
	typ     uint8
	number  int // in its track
	time    int
	sent    int // by the encoder
	key     bool
	content int
}

func (s show) frames(length int) []frame {
	var all []frame
	add := func(typ uint8, c content, step, ahead int) {
		period := map[content]int{changing: length, looping: s.gop, alternating: 2 * s.gop, constant: 1}[c]
		for n := 0; c != absent && n*step < length; n++ {
			f := frame{typ: typ, number: n, time: n * step, sent: n*step - ahead}
			f.key = typ == Video && f.time%s.gop == 0
			f.content = f.time % period
			all = append(all, f)
		}
	}
	if s.cues {
		add(Data, changing, cueTime, 0)
	}
	add(Video, s.picture, pictureTime, 0)
	add(Audio, s.sound, soundTime, s.soundAhead)
	slices.SortStableFunc(all, func(a, b frame) int { return cmp.Compare(a.sent, b.sent) })
	return all
}

// units returns the NAL units of a picture, or the bytes of another frame.
func (s show) units(f frame) [][]byte {
	slice := fmt.Appendf([]byte{0x41}, "frame %d", f.content)
	if f.key && s.filled {
		same := bytes.Repeat([]byte{0xff}, 500)
		slice = fmt.Appendf([]byte{0x41}, "%s%08d%s", same, f.content, same)
	}

	switch {
	case f.key && s.unmarked:
		return [][]byte{{6, 6, 1, 0xc4, 0x80}, slice}
	case f.key:
		slice[0] = 0x65
	}
	return [][]byte{slice}
}

func (s show) tag(f frame, at uint32) Message {
	m := Message{Type: f.typ, Timestamp: at}
	switch f.typ {
	case Audio:
		m.Data = append([]byte{0xaf, 1}, s.units(f)[0]...)
	case Data:
		m.Data = append([]byte("\x02\x00\x0aonCuePoint"), s.units(f)[0]...)
	default:
		m.Data = []byte{0x27, 1, 0, 0, 0}
		if f.key && !s.unmarked {
			m.Data[0] = 0x17
		}
		for _, unit := range s.units(f) {
			m.Data = binary.BigEndian.AppendUint32(m.Data, uint32(len(unit)))
			m.Data = append(m.Data, unit...)
		}
	}
	return m
}

// origin serves a show to one player.
type origin struct {
	lag   int  // behind the encoder
	batch int  // it sends this often
	cache bool // it starts with the current GOP
	from  int  // when it began to get the show
}

// arrival is a message of a feed.
type arrival struct {
	Message
	frame frame // zero for a header
	wall  int   // when it arrives
}

// feed returns what a player gets between two moments.
func (o origin) feed(tb testing.TB, s show, connect, end int) []arrival {
	tb.Helper()
	frames := slices.DeleteFunc(s.frames(end), func(f frame) bool { return f.sent < o.from || f.sent+o.lag >= end })
	first := 0
	for i, f := range frames {
		switch {
		case f.sent+o.lag >= connect:
		case !o.cache || s.picture == absent:
			first = i + 1
		case f.key:
			first = i
		}
	}
	var feed []arrival
	var clock jitter
	for _, f := range frames[first:] {
		wall := max(f.sent+o.lag, connect)
		wall += (o.batch - (wall-connect)%o.batch) % o.batch
		feed = append(feed, arrival{s.tag(f, clock.correct(f)), f, wall})
	}
	if s.ts {
		return s.mux(tb, feed)
	}
	return slices.Insert(feed, 0,
		arrival{Type: Video, Data: []byte{0x17, 0, 0, 0, 0, 1}, wall: connect},
		arrival{Type: Audio, Data: []byte{0xaf, 0, 0x12, 0x10}, wall: connect})
}

// jitter rewrites timestamps as SRS does for each player: data is at zero, the clock starts near
// zero and never goes below it, and a step of more than 250 ms counts as 10 ms.
type jitter struct{ in, out int }

func (j *jitter) correct(f frame) uint32 {
	if f.typ == Data {
		return 0
	}
	step := f.time - j.in
	if step < -250 || step > 250 {
		step = 10
	}
	j.in = f.time
	j.out = max(j.out+step, 0)
	return uint32(j.out)
}

// mux converts a feed without cue points to MPEG-TS.
func (s show) mux(tb testing.TB, feed []arrival) []arrival {
	tb.Helper()
	var b bytes.Buffer
	video := &mpegts.Track{PID: 256, Codec: &codecs.H264{}}
	audio := &mpegts.Track{PID: 257, Codec: &codecs.MPEG4Audio{
		Type: mpeg4audio.ObjectTypeAACLC, SampleRate: 44100, ChannelConfig: 2,
	}}
	w := &mpegts.Writer{W: &b, Tracks: []*mpegts.Track{video, audio}}
	if s.picture == absent {
		w.Tracks = w.Tracks[1:]
	}
	err := w.Initialize()
	for _, a := range feed {
		at := int64(a.Timestamp) * ts.TicksPerMS
		if a.Type == Video {
			err = cmp.Or(err, w.WriteH264(video, at, at, s.units(a.frame)))
		} else {
			err = cmp.Or(err, w.WriteMPEG4Audio(audio, at, s.units(a.frame)))
		}
	}
	if err != nil {
		tb.Fatal(err)
	}
	var muxed []arrival
	for _, m := range readAll(tb, b.Bytes()) {
		a := arrival{Message: m, wall: feed[0].wall}
		if m.Type != tsTables {
			a.frame = feed[0].frame
			feed = feed[1:]
		}
		muxed = append(muxed, a)
	}
	return muxed
}

// player records what a timeline delivers, with the timestamps that it gives.
type player struct {
	line Timeline
	got  []arrival
}

func (p *player) note(feed ...arrival) {
	for _, a := range feed {
		p.line.Note(a.Message)
		p.got = append(p.got, a)
	}
}

// switchTo plays a feed from a moment on.
func (p *player) switchTo(feed []arrival, now int) {
	p.line.Switch()
	for _, a := range feed {
		m, ok := p.line.Retime(a.Message)
		if ok {
			p.got = append(p.got, arrival{m, a.frame, max(a.wall, now)})
		}
	}
}

// move changes feeds as a proxy does. It switches moment ms after it has decided to.
func (p *player) move(old, next []arrival, moment int) {
	const timeout = 3000
	var lead Lead
	var kept []arrival
	now := 0
	completed := 0
	for ; len(old) > 0; now++ {
		for len(old) > 0 && old[0].wall <= now {
			p.note(old[0])
			old = old[1:]
		}
		for !lead.Complete() && next[0].wall <= now {
			p.line.Preview(&lead, next[0].Message)
			if len(lead.messages) > len(kept) {
				kept = append(kept, next[0])
			}
			next = next[1:]
			completed = now
		}
		isDue := p.line.Reached() || now >= completed+timeout
		if lead.Complete() && isDue {
			break
		}
	}
	now += moment
	for len(old) > 0 && old[0].wall <= now {
		p.note(old[0])
		old = old[1:]
	}
	for i, m := range lead.Take() {
		kept[i].Message = m
	}
	p.switchTo(append(kept, next...), now)
}

// track returns the frames of one type in a feed.
func track(feed []arrival, typ uint8) []arrival {
	return slices.DeleteFunc(slices.Clone(feed), func(a arrival) bool { return a.frame.typ != typ })
}

// steps calls check for each frame of a type and the one before it.
func (p *player) steps(typ uint8, check func(before, a arrival)) {
	frames := track(p.got, typ)
	for i := 1; i < len(frames); i++ {
		check(frames[i-1], frames[i])
	}
}

// wantEachOnce requires that no frame of these types is lost or repeated, up to the end of a feed.
func (p *player) wantEachOnce(tb testing.TB, last []arrival, types ...uint8) {
	tb.Helper()
	for _, typ := range types {
		p.steps(typ, func(before, a arrival) {
			if a.frame.number != before.frame.number+1 {
				tb.Errorf("type %d: frame %d follows %d", typ, a.frame.number, before.frame.number)
			}
		})
		got := track(p.got, typ)
		want := track(last, typ)
		if len(want) > 0 && got[len(got)-1].frame != want[len(want)-1].frame {
			tb.Errorf("type %d: the last frame is %+v", typ, got[len(got)-1].frame)
		}
	}
}

// wantSteps requires that the timestamps of a type rise, by no more than limit.
func (p *player) wantSteps(tb testing.TB, typ uint8, limit int32) {
	tb.Helper()
	p.steps(typ, func(before, a arrival) {
		step := int32(a.Timestamp - before.Timestamp)
		if step <= 0 || step > limit {
			tb.Errorf("type %d: frame %d is %d ms after frame %d", typ, a.frame.number, step, before.frame.number)
		}
	})
}

// wantDecodable requires that each picture is a key frame or follows its predecessor in the GOP.
func (p *player) wantDecodable(tb testing.TB) {
	tb.Helper()
	p.steps(Video, func(before, a arrival) {
		if !a.frame.key && a.frame.number != before.frame.number+1 && a.frame.content != before.frame.content+pictureTime {
			tb.Errorf("picture %d follows %d", a.frame.number, before.frame.number)
		}
	})
}

// wantSync requires that the last picture and the last sound are shifted alike.
func (p *player) wantSync(tb testing.TB) {
	tb.Helper()
	shifts := make(map[uint8]int)
	for _, a := range p.got {
		shifts[a.frame.typ] = int(a.Timestamp) - a.frame.time
	}
	video, hasVideo := shifts[Video]
	audio, hasAudio := shifts[Audio]
	if hasVideo && hasAudio && video != audio {
		tb.Errorf("the picture is shifted by %d ms, and the sound by %d", video, audio)
	}
}

// longestPause returns the longest time in which no frame arrived.
func (p *player) longestPause() (pause int) {
	for i := 1; i < len(p.got); i++ {
		pause = max(pause, p.got[i].wall-p.got[i-1].wall)
	}
	return pause
}
