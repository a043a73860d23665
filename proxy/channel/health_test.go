package channel_test

import (
	"fmt"
	"testing"
	"time"

	"srsx/proxy/channel"
	"srsx/proxy/media/splice"
)

// impairments are the ways in which the main encoder goes on sending, but not the show.
func impairments() map[string]func(*studio) {
	return map[string]func(*studio){
		"picture has stopped": func(s *studio) { s.lose("main", splice.Video) },
		"sound has stopped":   func(s *studio) { s.lose("main", splice.Audio) },
		"too slow":            func(s *studio) { s.do(func() { s.encoders["main"].thinFrom = 5000 }) },
	}
}

func TestBackupReplacesAnImpairedInput(t *testing.T) {
	for reason, impair := range impairments() {
		t.Run(reason, func(t *testing.T) {
			inStudio(t, usual(), func(s *studio) {
				s.send("main", "backup")
				spec := s.spec("main", "backup", "slate")
				c := s.start(spec)
				time.Sleep(5 * second)

				impair(s)
				time.Sleep(8 * second)
				s.expect("main backup")
				s.expectInput(c, 0, channel.Impaired, reason)
				s.expectWarning(c, 0, reason)

				c = s.handOver(c, spec, 0)
				time.Sleep(time.Minute)
				s.expectIn(2, "main backup")

				s.lose("main", 0)
				s.do(func() { s.encoders["main"].thinFrom = 0 })
				time.Sleep(10 * second)
				s.expectInput(c, 0, channel.OnAir, "")
			})
		})
	}
}

func TestImpairedInputWithoutABackup(t *testing.T) {
	for reason, impair := range impairments() {
		for _, inputs := range [][]string{{"main"}, {"main", "slate"}} {
			t.Run(fmt.Sprint(reason, inputs), func(t *testing.T) {
				inStudio(t, usual(), func(s *studio) {
					s.send("main")
					c := s.start(s.spec(inputs...))
					time.Sleep(5 * second)

					impair(s)
					time.Sleep(30 * second)
					if reason == "picture has stopped" && len(inputs) == 2 {
						s.expect("main slate")
						return
					}

					s.expectInput(c, 0, channel.OnAir, reason)
					if r := s.expect("main"); (r.silences > 1000) != (reason == "sound has stopped") {
						t.Errorf("%d frames of silence", r.silences)
					}
				})
			})
		}
	}
}

func TestEncoderThatReturnsWithOneTrackIsHealthy(t *testing.T) {
	for _, other := range []encoder{{name: "other", noSound: true}, {name: "other", noPicture: true}} {
		inStudio(t, append(usual(), &other), func(s *studio) {
			s.send("main", "backup")
			s.start(s.spec("main", "backup"))
			time.Sleep(3 * second)

			s.freeze("main")
			time.Sleep(4 * second)
			s.replace("main", "other")
			time.Sleep(10 * second)
			if got := s.watch("").order(); got != "main backup other" {
				t.Errorf("the origin got %q", got)
			}
		})
	}
}

// expectSteady checks that the main encoder stays on air during some steps, without a pause.
func (s *studio) expectSteady(c *channel.Channel, steps func()) {
	s.t.Helper()

	before := c.Status().Switches
	began := time.Now()
	steps()
	if got := c.Status(); got.Switches != before || got.Inputs[0].State != channel.OnAir {
		s.t.Errorf("%s is on air after %d more switches", got.Input, got.Switches-before)
	}

	var pause time.Duration
	s.do(func() {
		for _, a := range s.servers[""].got {
			if a.at.After(began) {
				pause = max(pause, a.at.Sub(began))
				began = a.at
			}
		}
	})
	s.atMost("pause", pause, srsBatch+smooth)
	s.watch("")
}

func TestInputInBatchesReplacesTheSlate(t *testing.T) {
	for _, batch := range []time.Duration{second, 2 * second, 10 * second} {
		for _, name := range []string{"main", "rtmp://studio/live/main"} {
			t.Run(fmt.Sprint(batch, name), func(t *testing.T) {
				inStudio(t, []*encoder{{name: "main", batch: batch}, {name: "slate"}}, func(s *studio) {
					s.send("main")
					spec := s.spec(name, "slate")
					c := s.start(spec)
					time.Sleep(3*batch + 3*second)
					s.expectSteady(c, func() { time.Sleep(130 * second) })
					s.expectInput(c, 0, channel.OnAir, "it arrives with gaps")

					before := s.watch("").order()
					s.handOver(c, spec, 0)
					time.Sleep(30 * second)
					if batch <= gopTime {
						s.expectIn(2, before)
					}
				})
			})
		}
	}
}

func TestStallsAreLearnedAndForgotten(t *testing.T) {
	inStudio(t, usual(), func(s *studio) {
		hiccups := func() {
			for range 3 {
				s.stall("main", 1500*ms)
				time.Sleep(8500 * ms)
			}
		}
		s.send("main")
		c := s.start(s.spec("main", "slate"))
		time.Sleep(3 * second)

		hiccups()
		s.expect("main slate main slate main")
		s.expectSteady(c, hiccups)

		time.Sleep(2 * time.Minute)
		s.freeze("main")
		time.Sleep(1100 * ms)
		s.expectInput(c, 0, channel.Down, "silent")
	})
}

func TestInputTimeoutReplacesTheLearning(t *testing.T) {
	inStudio(t, usual(), func(s *studio) {
		s.send("main")
		spec := s.spec("main", "slate")
		spec.InputTimeout = 4 * second
		s.start(spec)
		time.Sleep(3 * second)

		s.stall("main", 3*second)
		time.Sleep(3 * second)
		s.expect("main")

		s.freeze("main")
		time.Sleep(4200 * ms)
		s.expect("main slate")
	})
}

func TestSlidesStayOnAir(t *testing.T) {
	inStudio(t, []*encoder{{name: "main", gop: pictureTime * ms}, {name: "slate"}}, func(s *studio) {
		s.send("main")
		s.start(s.spec("main", "slate"))
		for i := range 30 {
			s.lose("main", 0)
			time.Sleep(50 * ms)
			s.lose("main", splice.Video)
			time.Sleep([]time.Duration{8 * second, second, 7 * second}[i%3] - time.Duration(i)*10*ms)
		}
		s.expect("main")
	})
}
