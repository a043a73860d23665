package splice

import (
	"slices"
	"testing"
)

// In each move the next origin gets the show from the key frame at 8 s on.
func TestMoveFindsTheRightGOP(t *testing.T) {
	for name, test := range map[string]struct {
		picture, sound  content
		oldLag, nextLag int
		connect         int
	}{
		"a slide, next is ahead":           {looping, changing, 100, 0, 7000},
		"a slide, next is almost a GOP on": {looping, changing, 1900, 0, 7000},
		"a slide, next is behind":          {looping, changing, 0, 900, 7000},
		"next is a GOP behind":             {changing, changing, 0, 2500, 7000},
		"next is two GOPs behind":          {changing, absent, 0, 4500, 7000},
		"a slide from a cache":             {looping, changing, 0, 0, 9800},
		"a slide of x264":                  {alternating, changing, 100, 0, 7000},
		"silence, next is ahead":           {looping, constant, 300, 0, 7000},
		"silence, next is behind":          {looping, constant, 0, 300, 7000},
		"a loop, next is ahead":            {looping, looping, 300, 0, 7000},
		"a loop from a cache":              {looping, looping, 0, 0, 9500},
		"no sound, next is ahead":          {looping, absent, 300, 0, 7000},
		"only sound, next is behind":       {absent, changing, 0, 900, 7000},
	} {
		for format, ts := range map[string]bool{"FLV": false, "TS": true} {
			t.Run(name+"/"+format, func(t *testing.T) {
				s := show{picture: test.picture, sound: test.sound, gop: 2000, ts: ts, cues: !ts}
				old := origin{lag: test.oldLag, batch: 1}.feed(t, s, 0, 15_000)
				next := origin{lag: test.nextLag, batch: 1, cache: true, from: 8000}.feed(t, s, test.connect, 20_000)
				var p player
				p.move(old, next, 50)
				p.wantEachOnce(t, next, Video, Audio, Data)
				p.wantSteps(t, Video, pictureTime)
				p.wantSteps(t, Audio, soundTime)
			})
		}
	}
}

func TestOldFeedMayEndBeforeTheLeadIsComplete(t *testing.T) {
	s := show{picture: looping, sound: changing, gop: 2000}
	old := origin{batch: 1}.feed(t, s, 0, 9000)
	next := origin{lag: 800, batch: 1, from: 8000}.feed(t, s, 7000, 20_000)
	var p player
	p.move(old, next, 0)
	p.wantEachOnce(t, next, Video, Audio)
}

func TestMoveFindsUnmarkedKeyFrames(t *testing.T) {
	s := show{picture: changing, sound: changing, gop: 2000, unmarked: true}
	var p player
	p.note(arrival{Message: show{}.tag(frame{typ: Video, key: true}, 0)}) // only the first is an IDR picture
	next := origin{batch: 1, from: 5000}.feed(t, s, 5000, 20_000)
	p.move(origin{batch: 1}.feed(t, s, 0, 7000), next, 0)
	p.wantEachOnce(t, next, Video, Audio)
}

func TestMoveOfASlideBetweenOriginsThatOrderSoundDifferently(t *testing.T) {
	s := show{picture: looping, sound: changing, gop: 2000}
	old := origin{batch: 1}.feed(t, s, 0, 9000)
	s.soundAhead = 60
	next := origin{batch: 1, from: 8000}.feed(t, s, 7000, 20_000)
	var p player
	p.move(old, next, 0)
	p.wantEachOnce(t, next, Video, Audio)
}

// playSlide returns a timeline that has played identical key frames until 7.5 s.
func playSlide(t *testing.T) (*player, show) {
	t.Helper()
	s := show{picture: looping, sound: constant, gop: 2000}
	p := new(player)
	p.note(origin{batch: 1}.feed(t, s, 0, 7500)...)
	return p, s
}

func TestLeadIsOneFrameAsARule(t *testing.T) {
	s := show{picture: changing, sound: changing, gop: 2000}
	var p player
	p.note(origin{batch: 1}.feed(t, s, 0, 7500)...)
	var lead Lead
	for _, a := range (origin{batch: 1, cache: true}).feed(t, s, 7500, 9000)[:3] {
		p.line.Preview(&lead, a.Message)
	}
	if !lead.Complete() || !p.line.Reached() {
		t.Errorf("after two headers and a key frame: complete %v, reached %v", lead.Complete(), p.line.Reached())
	}
}

func TestLeadIsBounded(t *testing.T) {
	for name, m := range map[string]Message{
		"empty frames":  {Type: Video},
		"large frames":  {Type: Video, Data: make([]byte, 100_000)},
		"data messages": {Type: Data},
	} {
		p, s := playSlide(t)
		var lead Lead
		p.line.Preview(&lead, s.tag(frame{typ: Video, key: true}, 0))
		for size := 0; !lead.Complete(); size += messageOverhead + len(m.Data) {
			if size > maxLeadMedia {
				t.Fatalf("%s: the lead grows beyond %d bytes", name, size)
			}
			p.line.Preview(&lead, m)
		}
		if !p.line.Reached() {
			t.Errorf("%s: the lead does not count as a GOP cache", name)
		}
	}
}

func TestLeadDoesNotWaitLongForAFeedThatStaysBehind(t *testing.T) {
	p, s := playSlide(t)
	var lead Lead
	for _, a := range (origin{batch: 1, from: 6000}).feed(t, s, 6000, 6100) {
		p.line.Preview(&lead, a.Message)
	}
	for _, waited := range []uint32{maxFeedLag - 100, maxFeedLag + 100} {
		p.note(arrival{Message: s.tag(frame{typ: Video}, 7500+waited)})
		p.line.Preview(&lead, s.tag(frame{typ: Video}, waited))
		if lead.Complete() != (waited > maxFeedLag) {
			t.Errorf("after %d ms the lead is complete: %v", waited, lead.Complete())
		}
	}
}

func TestAbandonedMoveDoesNotMisleadALaterSwitch(t *testing.T) {
	s := show{picture: looping, sound: absent, gop: 2000}
	old := origin{batch: 1}.feed(t, s, 0, 20_500)
	const untilMove = 2 + 6100/pictureTime
	var p player
	p.note(old[:untilMove]...)
	var lead Lead
	for _, a := range (origin{batch: 1, cache: true}).feed(t, s, 6100, 7000) {
		p.line.Preview(&lead, a.Message)
	}
	p.note(old[untilMove:]...)
	next := origin{batch: 1, cache: true}.feed(t, s, 20_500, 25_000)
	p.switchTo(next, 20_500)
	p.wantEachOnce(t, next, Video)
}

// The encoder has changed its resolution in-band, and only the next origin says so in a header.
func TestHeaderDoesNotFollowTheKeyFrameThatImpliesIt(t *testing.T) {
	const sps, slice = "\x00\x00\x00\x02\x67s", "\x00\x00\x00\x02\x65k"
	for key, wantHeader := range map[string]bool{sps + slice: false, slice: true} {
		keyFrame := Message{Type: Video, Timestamp: 2000, Data: []byte("\x17\x01\x00\x00\x00" + key)}
		var timeline Timeline
		var lead Lead
		timeline.Note(Message{Type: Video, Data: []byte("\x17\x00old")})
		timeline.Note(Message{Type: Video, Data: []byte("\x17\x01first")})
		timeline.Preview(&lead, Message{Type: Video, Data: []byte("\x17\x00new")})
		timeline.Preview(&lead, keyFrame)
		timeline.Note(keyFrame)
		timeline.Switch()
		passes := slices.ContainsFunc(lead.Take(), func(m Message) bool {
			_, ok := timeline.Retime(m)
			return ok
		})
		if passes != wantHeader {
			t.Errorf("key frame %q: the header passes: %v; want %v", key, passes, wantHeader)
		}
	}
}

// MediaMTX leaves the frame type of enhanced RTMP at zero.
func TestUnmarkedHEVCKeyFramesAreFound(t *testing.T) {
	const vps, idr, trailing = "\x00\x00\x00\x02\x40\x01", "\x00\x00\x00\x02\x26\x01", "\x00\x00\x00\x02\x02\x01"
	for tag, want := range map[string]Kind{
		"\x83hvc1" + vps + idr: KeyFrame, "\x81hvc1\x00\x00\x00" + idr: KeyFrame, "\x83hvc1" + trailing: Frame,
	} {
		if got, _ := Classify(Message{Type: Video, Data: []byte(tag)}); got != want {
			t.Errorf("%q is of kind %d; want %d", tag, got, want)
		}
	}
}

// MediaMTX works out the decode times for each player. That of the first key frame is its presentation time.
func TestMoveKeepsTheSoundIfAnOriginDecodesTheKeyFrameLater(t *testing.T) {
	const (
		delay     = 80 // ms from decoding a picture to showing it
		delayByte = 4  // of an FLV tag's body
		connect   = 4500
		end       = connect + 8000
	)

	s := show{picture: changing, sound: changing, gop: 2000}
	old := origin{batch: 1}.feed(t, s, 0, end)
	next := origin{batch: 1}.feed(t, s, connect, end)
	for _, a := range slices.Concat(track(old, Video), track(next, Video)) {
		a.Data[delayByte] = delay
	}

	key := &next[slices.IndexFunc(next, func(a arrival) bool { return a.frame.key })]
	key.Timestamp += delay
	key.Data[delayByte] = 0

	var p player
	p.move(old, next, 0)

	p.wantEachOnce(t, next, Video, Audio)
	p.wantSteps(t, Audio, soundTime)
	p.wantSteps(t, Video, pictureTime)
}
