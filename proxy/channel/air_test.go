package channel_test

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"srsx/proxy/channel"
	"srsx/proxy/media/splice"
)

// smooth is the longest pause of a stream that nothing disturbs, and of a planned switch.
const smooth = 120 * ms

func TestBatchesAreSpreadOutWithLittleDelay(t *testing.T) {
	for batch, limit := range map[time.Duration]time.Duration{0: 40 * ms, srsBatch: srsBatch + 40*ms} {
		inStudio(t, []*encoder{{name: "main", batch: batch}}, func(s *studio) {
			s.send("main")
			began := time.Now()
			time.Sleep(1700 * ms) // the first batch is most of a GOP
			s.start(s.spec("main"))
			time.Sleep(8 * second)
			s.atMost("pause", s.expect("main").pause, smooth)
			s.do(func() {
				got := s.servers[""].got
				last := got[len(got)-1]
				_, at, _ := last.label()
				s.atMost("delay", last.at.Sub(began)-time.Duration(at)*ms, limit)
			})
		})
	}
}

func TestBackupTakesOverAndMainReturns(t *testing.T) {
	for phase := time.Duration(0); phase < gopTime; phase += 450 * ms {
		for name, fail := range map[string]func(*studio, string){"end": (*studio).end, "freeze": (*studio).freeze} {
			t.Run(fmt.Sprint(name, phase), func(t *testing.T) {
				inStudio(t, usual(), func(s *studio) {
					s.send("main", "backup")
					c := s.start(s.spec("main", "backup", "slate"))
					time.Sleep(3*second + phase)
					fail(s, "main")
					time.Sleep(4 * second)
					s.atMost("pause", s.expect("main backup").pause, gopTime+smooth)
					s.expectInput(c, 0, channel.Down, "")
					if got := c.Status(); got.State != channel.OnAir || got.Input != "in/backup" || !strings.Contains(got.Reason, "in/main failed") {
						t.Errorf("status: %+v", got)
					}

					s.send("main")
					time.Sleep(4 * second)
					s.expect("main backup")
					s.expectInput(c, 0, channel.Ready, "it returns if it stays healthy for")
					time.Sleep(5 * second)
					s.atMost("pause at the return", s.expect("main backup main").runs[2].paused, smooth)
					s.expectCauses(channel.Started, channel.Failed, channel.Returned)
				})
			})
		}
	}
}

func TestSlateStartsWhenTheLossIsKnown(t *testing.T) {
	inStudio(t, usual(), func(s *studio) {
		s.send("main")
		s.start(s.spec("main", "backup", "slate"))
		time.Sleep(3 * second)
		for range 2 {
			s.freeze("main")
			frozen := time.Now()
			time.Sleep(3 * second)
			runs := s.watch("").runs
			slate := runs[len(runs)-1]
			s.atMost("time until the slate", slate.at.Sub(frozen), second+smooth)
			if slate.name != "slate" || slate.from != 0 {
				t.Errorf("on air: %+v; want the slate from its start", slate)
			}
			s.send("main")
			time.Sleep(14 * second)
		}
		s.expect("main slate main slate main")
	})
}

// A new connection brings a cached key frame at once, and then nothing until the origin's next batch.
func TestNewConnectionReplacesTheSlateWithoutAPause(t *testing.T) {
	for _, batch := range []time.Duration{0, srsBatch} {
		for phase := time.Duration(0); phase < srsBatch; phase += 70 * ms {
			inStudio(t, []*encoder{{name: "main", batch: batch}, {name: "slate"}}, func(s *studio) {
				s.start(s.spec("main", "slate"))
				time.Sleep(3*second + phase)
				s.send("main")
				time.Sleep(2 * gopTime)

				r := s.expect("slate main")
				s.atMost("pause", r.pause, smooth)
				if from := r.runs[1].from; batch == 0 && from != 0 {
					t.Errorf("an even feed goes on air at %d ms; want its first key frame", from)
				}
			})
		}
	}
}

func TestSlateCoversALongWaitForAKeyFrame(t *testing.T) {
	inStudio(t, []*encoder{{name: "main"}, {name: "backup", gop: 10 * second}, {name: "slate"}}, func(s *studio) {
		s.send("main", "backup")
		s.start(s.spec("main", "backup", "slate"))
		time.Sleep(2 * second)
		s.freeze("main")
		time.Sleep(10 * second)
		s.atMost("pause", s.expect("main slate backup").pause, 3500*ms+smooth)
	})
}

func TestLateFramesOfALostEncoderAreNoReturn(t *testing.T) {
	inStudio(t, []*encoder{{name: "main"}}, func(s *studio) {
		s.send("main")
		c := s.start(s.spec("main"))
		time.Sleep(3 * second)
		s.freeze("main")
		time.Sleep(1500 * ms)
		s.send("main")
		time.Sleep(srsBatch)
		s.freeze("main")
		time.Sleep(100 * ms)
		s.expectInput(c, 0, channel.Down, "silent")
	})
}

func TestEarlierOutageDoesNotHideTheNextSilence(t *testing.T) {
	inStudio(t, []*encoder{{name: "main"}, {name: "slate"}}, func(s *studio) {
		s.send("main")
		c := s.start(s.spec("main", "slate"))
		time.Sleep(3 * second)
		s.freeze("main")
		time.Sleep(8 * second)
		s.send("main")
		time.Sleep(20 * second)
		s.freeze("main")
		time.Sleep(1100 * ms)
		s.expectInput(c, 0, channel.Down, "silent")
	})
}

func TestOnlyInputLosesNothingInAShortStall(t *testing.T) {
	inStudio(t, usual(), func(s *studio) {
		s.send("main")
		c := s.start(s.spec("main"))
		time.Sleep(3 * second)
		s.freeze("main")
		time.Sleep(3 * second)
		if got := c.Status(); got.State != channel.OffAir || got.Reason != "no input is healthy" {
			t.Errorf("status: %+v", got)
		}
		s.do(func() { s.encoders["main"].frozen = false })
		time.Sleep(4 * second)
		if sounds := s.expect("main").sounds; sounds < 9000/soundTime {
			t.Errorf("%d frames of sound; want all", sounds)
		}
	})
}

func TestChannelGoesOffAirAndComesBack(t *testing.T) {
	inStudio(t, usual(), func(s *studio) {
		s.send("main")
		s.start(s.spec("main"))
		time.Sleep(3 * second)
		s.end("main")
		time.Sleep(3 * second)
		s.send("main") // on a new connection
		time.Sleep(3 * second)
		s.end("main")
		time.Sleep(9 * second)
		s.expect("main")
		time.Sleep(3 * second)
		if r := s.watch(""); r.unpublishes != 1 {
			t.Fatalf("%d ends; want 1", r.unpublishes)
		}
		s.do(func() { s.servers[""] = &server{} })
		s.send("main")
		time.Sleep(2 * second)
		s.expect("main")
		s.expectCauses(channel.Started, channel.Failed, channel.Started)
	})
}

func TestPin(t *testing.T) {
	inStudio(t, usual(), func(s *studio) {
		s.send("main", "backup")
		spec := s.spec("main", "backup", "slate")
		c := s.start(spec)
		pin := func(in channel.Input) {
			time.Sleep(2500 * ms)
			spec.Pin = in
			c.Update(spec)
		}
		pin(spec.Inputs[1])
		pin(spec.Inputs[2])
		pin(channel.Input{})
		pin(spec.Inputs[1])
		time.Sleep(10 * second)
		s.atMost("pause", s.expect("main backup slate main backup").pause, smooth)
		if got := c.Status().Inputs; !got[1].Pinned || got[0].Pinned {
			t.Errorf("inputs: %+v", got)
		}

		s.freeze("backup") // staying on air comes first
		time.Sleep(4 * second)
		s.send("backup")
		time.Sleep(10 * second)
		s.expect("main backup slate main backup main backup")
		s.expectCauses(channel.Started, channel.Pinned, channel.Pinned, channel.Returned, channel.Pinned, channel.Failed, channel.Pinned)
	})
}

func TestInputsChangeWithoutABreak(t *testing.T) {
	inStudio(t, usual(), func(s *studio) {
		s.send("main", "backup")
		c := s.start(s.spec("main", "slate"))
		time.Sleep(3 * second)
		c.Update(s.spec("missing", "main", "slate"))
		time.Sleep(2 * second)
		s.expectInput(c, 0, channel.Down, "missing is not found")
		c.Update(s.spec("backup", "slate"))
		time.Sleep(4 * second)
		s.atMost("pause", s.expect("main backup").pause, smooth)
		s.expectCauses(channel.Started, channel.Changed)
		s.do(func() {
			if opened := s.encoders["main"].opened + s.encoders["slate"].opened; opened != 2 {
				t.Errorf("two inputs that stayed were opened %d times", opened)
			}
		})

		c.Update(s.spec("missing"))
		time.Sleep(11 * second)
		if got := c.Status(); got.State != channel.OffAir || got.Input != "" {
			t.Errorf("a removed input stays on air: %+v", got)
		}
	})
}

func TestInputWithoutSoundGetsSilence(t *testing.T) {
	inStudio(t, []*encoder{{name: "main"}, {name: "slate", noSound: true}}, func(s *studio) {
		s.start(s.spec("main", "slate"))
		time.Sleep(4 * second)
		first := s.expect("slate").silences
		s.send("main")
		time.Sleep(3 * second)
		before := s.expectIn(2, "slate main").silences
		s.end("main")
		time.Sleep(10 * second)
		later := s.expectIn(2, "slate main slate").silences - before
		const frameSamples = 1024
		if math.Abs(float64(first)-3*48000/frameSamples) > 5 || math.Abs(float64(later)-10*44100/frameSamples) > 5 {
			t.Errorf("%d frames of silence in 3 s, then %d in 10 s; want 48 kHz, then the encoder's 44.1", first, later)
		}
	})
}

func TestChannelsWithOneTrack(t *testing.T) {
	for _, kind := range []encoder{{noPicture: true}, {noSound: true}} {
		encoders := usual()
		for _, e := range encoders {
			e.noPicture = kind.noPicture
			e.noSound = kind.noSound
		}
		inStudio(t, encoders, func(s *studio) {
			s.send("main", "backup")
			s.start(s.spec("main", "backup", "slate"))
			for _, name := range []string{"main", "backup"} {
				time.Sleep(4 * second)
				s.freeze(name)
			}
			time.Sleep(3 * second)
			if r := s.expect("main backup slate"); r.silences > 0 {
				t.Errorf("%d frames of silence; want none", r.silences)
			}
		})
	}
}

func TestEncodersClockDoesNotMatter(t *testing.T) {
	const hour = 3600_000
	jump := func(by uint32) func(uint32) uint32 {
		return func(at uint32) uint32 { return hour + at + by*(at/4000) }
	}
	for name, stamp := range map[string]func(uint32) uint32{
		"forward": jump(5 * hour), "back": jump(math.MaxUint32 - hour/4), "wrap": func(at uint32) uint32 { return at - 4000 },
	} {
		t.Run(name, func(t *testing.T) {
			inStudio(t, []*encoder{{name: "main", batch: srsBatch, stamp: stamp}, {name: "slate"}}, func(s *studio) {
				s.send("main")
				s.start(s.spec("main", "slate"))
				time.Sleep(10 * second)
				r := s.expect("main")
				s.atMost("pause", r.pause, smooth)
				if r.sounds < 9000/soundTime {
					t.Errorf("%d frames of sound; want all", r.sounds)
				}
			})
		})
	}
}

func TestKeyFramesRepeatTheirHeader(t *testing.T) {
	inStudio(t, usual(), func(s *studio) {
		s.send("main")
		s.start(s.spec("main", "slate"))
		time.Sleep(3 * second)
		s.end("main")
		time.Sleep(5 * second)
		s.expect("main slate")
		var repeats []string
		s.do(func() {
			for _, a := range s.servers[""].got {
				name, at, _ := a.label()
				if a.Type == splice.Video && name != "" && bytes.Contains(a.Data, []byte("\x67"+name)) {
					repeats = append(repeats, fmt.Sprint(name, at))
				}
			}
		})
		if fmt.Sprint(repeats) != "[main0 main2000 slate0 slate2000 slate4000]" {
			t.Errorf("frames with parameter sets: %v; want all key frames", repeats)
		}
	})
}

func TestEachFailureOfACameraHasANextStep(t *testing.T) {
	inStudio(t, []*encoder{{name: "silent"}}, func(s *studio) {
		c := s.start(s.spec("rtsp://studio/live/silent", "rtsps://studio/live/other"))
		time.Sleep(6 * second)

		for _, in := range c.Status().Inputs {
			if !strings.Contains(in.Advice, "ffplay") {
				t.Errorf("no next step: %+v", in)
			}
		}
	})
}

func TestSilentRemoteInputIsConnectedAgain(t *testing.T) {
	inStudio(t, []*encoder{{name: "SECRET"}}, func(s *studio) {
		c := s.start(s.spec("rtmp://studio/live/SECRET", "rtmp://studio/live/OTHERKEY"))
		time.Sleep(6 * second)
		s.expectInput(c, 0, channel.Down, "the server sends nothing")
		s.expectInput(c, 1, channel.Down, "*** is not found")
		s.send("SECRET")
		time.Sleep(2 * second)
		s.expect("SECRET")
		if shown := fmt.Sprint(c.Status(), s.log.String()); strings.Contains(shown, "SECRET") || strings.Contains(shown, "OTHERKEY") {
			t.Errorf("a key is shown: %s", shown)
		}
	})
}

// Whatever happens, the decoder finds one stream, and a channel with a slate never pauses for long.
func TestGeneratedShows(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			encoders := []*encoder{
				{name: "main", batch: srsBatch, bFrames: true},
				{name: "backup", openGOP: true, gop: 3 * second, sound: []string{"", mono44, stereo48}[seed%3]},
				{name: "third", noSound: true, batch: 200 * ms},
				{name: "slate", bFrames: true, noSound: seed%2 == 0},
			}
			inStudio(t, encoders, func(s *studio) {
				random := rand.New(rand.NewPCG(seed, 0))
				spec := s.spec("main", "backup", "third", "slate")
				c := s.start(spec)
				for range 25 {
					time.Sleep(time.Duration(200+random.IntN(4000)) * ms)
					name := encoders[random.IntN(3)].name
					switch random.IntN(8) {
					case 0:
						s.end(name)
					case 1:
						s.freeze(name)
					case 2:
						spec.Pin = append(s.spec("main", "backup", "slate").Inputs, channel.Input{})[random.IntN(4)]
						c.Update(spec)
					case 3:
						c = s.handOver(c, spec, 0)
					default:
						s.end(name)
						s.send(name)
					}
				}
				r := s.watch("")
				s.atMost("pause", r.pause, 4*second)
				if r.unpublishes > 0 || len(r.runs) < 3 {
					t.Errorf("%d ends, and the runs %q", r.unpublishes, r.order())
				}
			})
		})
	}
}
