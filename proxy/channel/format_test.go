package channel_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"srsx/proxy/channel"
	"srsx/proxy/media/splice"
)

// Configurations of AAC-LC. The studio's default is 44.1 kHz stereo.
const (
	mono44   = "\x12\x08"
	stereo48 = "\x11\x90"
)

func (s *studio) expectWarning(c *channel.Channel, i int, parts ...string) {
	s.t.Helper()

	in := c.Status().Inputs[i]
	if len(parts) == 0 && in.Warning != "" {
		s.t.Errorf("%s has the warning %q", in.Name, in.Warning)
	}
	for _, part := range parts {
		if text := in.Warning + " " + in.Advice; !strings.Contains(text, part) {
			s.t.Errorf("the warning of %s is %q; want %q in it", in.Name, text, part)
		}
	}
}

// The studio's decoder fails at any change of format within a publication.
func TestOtherFormatGetsItsOwnPublication(t *testing.T) {
	for advice, backup := range map[string]encoder{
		"-ac 2": {sound: mono44}, "-ar 44100": {sound: stereo48}, "AAC 44.1 kHz stereo sound": {mp3: true},
		"H.264 video": {hevc: true}, "must also reconnect": {noPicture: true},
	} {
		t.Run(advice, func(t *testing.T) {
			backup.name = "backup"
			inStudio(t, []*encoder{{name: "main", batch: srsBatch}, &backup}, func(s *studio) {
				spec := s.spec("main", "backup")
				spec.Outputs = []channel.Address{output(t, "rtmp://cdn/live/KEY1")}
				s.send("backup")
				c := s.start(spec)
				time.Sleep(4 * second)

				s.send("main")
				time.Sleep(4 * second)
				s.expectWarning(c, 0)
				s.expectWarning(c, 1, "publishes the stream again", advice)

				s.end("main")
				time.Sleep(4 * second)
				s.expectIn(3, "backup main backup")
				if r := s.watch("cdn"); r.publishes != 3 || r.order() != "backup main backup" {
					t.Errorf("the output got %q in %d publications", r.order(), r.publishes)
				}
			})
		})
	}
}

func TestSlateFitsAnyEncoder(t *testing.T) {
	for name, main := range map[string]encoder{"mono": {sound: mono44}, "MP3": {mp3: true}, "no sound": {noSound: true}} {
		t.Run(name, func(t *testing.T) {
			main.name = "main"
			inStudio(t, []*encoder{&main, {name: "slate", sound: stereo48}}, func(s *studio) {
				s.send("main")
				spec := s.spec("main", "slate")
				c := s.start(spec)
				time.Sleep(3 * second)
				if !main.noSound {
					s.expectWarning(c, 1, "viewers will hear silence", "make the file again")
				}

				s.end("main")
				time.Sleep(3 * second)
				if r := s.expect("main slate"); (r.silences > 100) == main.noSound {
					t.Errorf("%d frames of silence in 3 s", r.silences)
				}

				s.handOver(c, spec, 0) // the successor has never seen the encoder
				time.Sleep(2 * second)
				s.send("main")
				time.Sleep(9 * second)
				s.expectIn(2, "main slate main")
			})
		})
	}
}

func TestSlateOfARadioHasNoPicture(t *testing.T) {
	inStudio(t, []*encoder{{name: "main", noPicture: true}, {name: "slate", noSound: true}}, func(s *studio) {
		s.send("main")
		s.start(s.spec("main", "slate"))
		time.Sleep(3 * second)

		s.end("main")
		time.Sleep(3 * second)
		if r := s.expect("main"); r.silences < 100 {
			t.Errorf("%d frames of silence in 3 s", r.silences)
		}
	})
}

func TestEncoderReturnsWithOtherSettings(t *testing.T) {
	inStudio(t, []*encoder{{name: "main"}, {name: "mono", sound: mono44}, {name: "hevc", hevc: true}}, func(s *studio) {
		s.send("main")
		s.start(s.spec("main"))
		for _, name := range []string{"mono", "hevc"} {
			time.Sleep(3 * second)
			s.replace("main", name)
		}

		time.Sleep(second)
		s.atMost("pause", s.expectIn(3, "main mono hevc").pause, smooth)
	})
}

func TestCameraWithoutSoundLeavesRoomForTheEncodersSound(t *testing.T) {
	inStudio(t, []*encoder{{name: "main", sound: stereo48}, {name: "camera", noSound: true}}, func(s *studio) {
		s.send("camera")
		c := s.start(s.spec("main", "camera"))
		time.Sleep(4 * second)

		s.send("main")
		time.Sleep(4 * second)
		s.expect("camera main")
		s.expectWarning(c, 1)
	})
}

func TestEqualVideoHeaders(t *testing.T) {
	inStudio(t, usual(), func(s *studio) {
		s.send("main")
		spec := s.spec("main", "slate")
		c := s.start(spec)
		for range 3 { // a change of the setting alone interrupts nothing
			time.Sleep(3 * second)
			spec.EqualVideoHeaders = !spec.EqualVideoHeaders
			c.Update(spec)
		}

		time.Sleep(3 * second)
		s.expectWarning(c, 1, "headers differ", "a recording starts a new file")

		s.end("main")
		time.Sleep(5 * second)
		s.expectIn(2, "main slate")
	})
}

// mpegts.js loses up to two pictures before a new header. Chromium bridges twice the widest step of decoding times.
func TestBrowserBridgesTheHoleAtANewHeader(t *testing.T) {
	for _, sound := range []string{"", mono44} {
		for _, bFrames := range []bool{false, true} {
			for phase := 10 * ms; phase < 3*pictureTime*ms; phase += soundTime * ms { // each kind of frame is the last once
				inStudio(t, []*encoder{{name: "main", bFrames: bFrames}, {name: "backup", bFrames: bFrames, sound: sound}}, func(s *studio) {
					s.send("main", "backup")
					c := s.start(s.spec("main", "backup"))
					time.Sleep(3*second + phase)

					s.freeze("main")
					time.Sleep(4 * second)
					s.expectInput(c, 1, channel.OnAir, "")
					s.do(s.expectBridgedHole)
				})
			}
		}
	}
}

func (s *studio) expectBridgedHole() {
	decoded := make(map[string][]uint32)
	shown := make(map[string][]uint32)
	for _, a := range s.servers[""].got {
		if name, _, isFrame := a.label(); isFrame && a.Type == splice.Video {
			decoded[name] = append(decoded[name], a.Timestamp)
			shown[name] = append(shown[name], splice.PresentationTime(a.Message))
		}
	}

	key := shown["backup"][0]
	before := key - slices.Max(shown["main"])
	after := slices.Min(shown["backup"][1:]) - key
	if before != pictureTime || after != pictureTime {
		s.t.Errorf("the key frame is shown %d ms after a picture, and for %d ms", before, after)
	}

	hole := key - slices.Max(shown["main"][:len(shown["main"])-2])
	step := decoded["backup"][1] - decoded["backup"][0]
	if hole > 2*step {
		s.t.Errorf("a step of %d ms bridges no hole of %d ms", step, hole)
	}
}
