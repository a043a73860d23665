package splice

import (
	"slices"
	"testing"
)

func TestSoundDoesNotWaitForAKeyFrame(t *testing.T) {
	for name, test := range map[string]struct {
		nextLag, connect int
		sound, picture   int // the first new ones, in ms of the show
	}{
		"after an outage":                 {0, 7000, 7000, 8000},
		"from an origin that is behind":   {400, 6510, 6525, 8000},
		"behind by more than a key frame": {800, 6510, 6525, 6520},
	} {
		for format, ts := range map[string]bool{"FLV": false, "TS": true} {
			t.Run(name+"/"+format, func(t *testing.T) {
				s := show{picture: changing, sound: changing, gop: 2000, ts: ts}
				var p player
				p.note(origin{batch: 1}.feed(t, s, 0, 6510)...)
				had := len(p.got)
				p.switchTo(origin{lag: test.nextLag, batch: 1}.feed(t, s, test.connect, 15_000), 0)
				sound := track(p.got[had:], Audio)[0].frame.time
				picture := track(p.got[had:], Video)[0].frame.time
				if sound != test.sound || picture != test.picture {
					t.Errorf("sound from %d and picture from %d; want %d and %d", sound, picture, test.sound, test.picture)
				}
				p.wantSteps(t, Audio, frameTime+pictureTime)
				p.wantSync(t)
			})
		}
	}
}

// SRS 7 lists a track in the PMT only after its first frame.
func TestTSFeedThatStartsWithAPMTOfSoundOnly(t *testing.T) {
	s := show{picture: changing, sound: changing, gop: 2000, ts: true}
	soundOnly := show{picture: absent, sound: changing, gop: 2000, ts: true}
	feed := func() []arrival {
		return append(origin{batch: 1}.feed(t, soundOnly, 7010, 7040), origin{batch: 1}.feed(t, s, 7040, 15_000)...)
	}
	var crashed player
	crashed.note(origin{batch: 1}.feed(t, s, 0, 6500)...)
	crashed.switchTo(feed(), 0)
	crashed.wantDecodable(t)

	var moved player
	moved.move(origin{batch: 1}.feed(t, s, 0, 12_000), feed(), 0)
	moved.wantEachOnce(t, feed(), Video, Audio)
}

func TestPictureReturnsWithoutAKeyFrameAfterTenSeconds(t *testing.T) {
	s := show{picture: changing, sound: changing, gop: 60_000}
	var p player
	p.note(origin{batch: 1}.feed(t, s, 0, 1000)...)
	had := len(p.got)
	p.switchTo(origin{batch: 1}.feed(t, s, 2000, 16_000), 0)
	if got := track(p.got[had:], Video)[0].frame.time; got != 12_000 {
		t.Errorf("picture from %d; want 12000", got)
	}
	p.wantSync(t)
}

func TestKeyFrameBehindItsSoundFollowsTheLastPicture(t *testing.T) {
	s := show{}
	var p player
	p.note(arrival{Message: s.tag(frame{typ: Video, key: true}, 1000)})
	p.line.Switch()
	sound, _ := p.line.Retime(s.tag(frame{typ: Audio}, 200))
	key, ok := p.line.Retime(s.tag(frame{typ: Video, key: true, content: 1}, 0))
	if sound.Timestamp != 1040 || !ok || key.Timestamp != 1040 {
		t.Errorf("sound at %d, key frame at %d (%v); want both at 1040", sound.Timestamp, key.Timestamp, ok)
	}
}

func TestCrashOfASlideLosesNoSoundOfTheNextFeed(t *testing.T) {
	for name, test := range map[string]struct{ lag, connect, want int }{
		"the same GOP":   {0, 6400, 6300},
		"the GOP before": {500, 6400, 6300},
		"the next GOP":   {0, 8100, 8000},
	} {
		s := show{picture: looping, sound: changing, gop: 2000}
		var p player
		p.note(origin{batch: 1}.feed(t, s, 0, 6300)...)
		had := len(p.got)
		p.switchTo(origin{lag: test.lag, batch: 1, cache: true}.feed(t, s, test.connect, 15_000), 0)
		if got := track(p.got[had:], Audio)[0].frame.time; got != test.want {
			t.Errorf("%s: sound from %d; want %d", name, got, test.want)
		}
	}
}

func TestKeyFramesThatDifferOnlyInTheMiddleAreToldApart(t *testing.T) {
	for name, isTS := range map[string]bool{"FLV": false, "MPEG-TS": true} {
		t.Run(name, func(t *testing.T) {
			const crash = 5000

			s := show{picture: changing, sound: absent, gop: 2000, filled: true, ts: isTS}

			// With a cache, the next feed starts at a key frame that the player has. Without one, it starts at a new one.
			for _, hasCache := range []bool{true, false} {
				old := origin{batch: 1}.feed(t, s, 0, crash)
				next := origin{batch: 1, cache: hasCache}.feed(t, s, crash, 2*crash)

				var p player
				p.note(old...)
				p.switchTo(next, crash)

				p.wantDecodable(t)
				if hasCache {
					p.wantEachOnce(t, next, Video)
				}
			}
		})
	}
}

func TestCuesAtTheSeamArriveOnce(t *testing.T) {
	// A digit is a picture, of which 0 and 5 are key frames. A letter is a data message.
	for name, test := range map[string]struct{ old, next, want string }{
		"before the first key frame":      {"01", "a5b", "01a5b"},
		"repeated before a key frame":     {"01a", "ab5", "01ab5"},
		"after the last repeated frame":   {"01a", "01ab2", "01ab2"},
		"left out by a GOP cache":         {"0a1", "01b2", "0a1b2"},
		"which the old feed did not have": {"012", "0a123", "012a3"},
		"a caption that comes again":      {"0a1", "0a1a2a", "0a1a2a"},
		"the same caption after a gap":    {"01a", "5a", "01a5a"},
		"later in the next feed":          {"0a1", "012a3", "0a123"},
	} {
		message := func(c rune, start uint32) Message {
			if c > '9' {
				return Message{Type: Data, Data: []byte{byte(c)}}
			}
			n := int(c - '0')
			return show{}.tag(frame{typ: Video, key: n%5 == 0, content: n}, start+uint32(n)*pictureTime)
		}
		var line Timeline
		for _, c := range test.old {
			m := message(c, 7000)
			line.Note(m)
		}
		line.Switch()
		got := []rune(test.old)
		for _, c := range test.next {
			m, ok := line.Retime(message(c, 0))
			if !ok {
				continue
			}
			got = append(got, c)
			if m.Timestamp != line.Latest() {
				t.Errorf("%s: %c is at %d; want %d", name, c, m.Timestamp, line.Latest())
			}
		}
		if string(got) != test.want {
			t.Errorf("%s: the player gets %s; want %s", name, string(got), test.want)
		}
	}
}

func TestLongGOPCacheRepeatsNoCue(t *testing.T) {
	s := show{picture: changing, sound: changing, gop: 10_000, cues: true}
	var p player
	p.note(origin{batch: 1}.feed(t, s, 0, 9000)...)
	next := origin{batch: 1, cache: true}.feed(t, s, 9100, 15_000)
	p.switchTo(next, 0)
	p.wantEachOnce(t, next, Video, Audio, Data)
}

func TestForgetLetsAFeedStartAgain(t *testing.T) {
	feed := origin{batch: 1}.feed(t, show{picture: changing, sound: changing, gop: 2000, cues: true}, 0, 1000)
	var p player
	p.note(feed...)
	p.line.Forget()
	p.switchTo(slices.Clone(feed), 0)
	for _, typ := range []uint8{Video, Audio, Data} {
		if got, want := len(track(p.got, typ)), 2*len(track(feed, typ)); got != want {
			t.Errorf("%d messages of type %d; want %d", got, typ, want)
		}
	}
}
