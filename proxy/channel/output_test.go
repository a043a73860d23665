package channel_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"srsx/proxy/channel"
	"srsx/proxy/transport/rtmpwire"
)

func output(t *testing.T, text string) channel.Address {
	t.Helper()
	address, err := channel.ParseOutput(text)
	if err != nil {
		t.Fatal(err)
	}
	return address
}

func (s *studio) withOutputs(hosts ...string) channel.Spec {
	spec := s.spec("main")
	for _, host := range hosts {
		spec.Outputs = append(spec.Outputs, output(s.t, "rtmp://"+host+"/live/SECRET?token=HIDDEN"))
	}
	return spec
}

func TestBadOutputsDelayNothingElse(t *testing.T) {
	inStudio(t, usual(), func(s *studio) {
		s.server("dead").refusal = errors.New("no stream SECRET?token=HIDDEN\x1b[2J")
		slow := s.server("slow")
		s.send("main")
		c := s.start(s.withOutputs("dead", "slow", "good"))
		time.Sleep(3 * second)
		s.do(func() { slow.stalled = true })
		time.Sleep(15 * second)
		s.do(func() { slow.stalled = false })
		time.Sleep(22 * second)

		s.atMost("pause at the origin", s.expect("main").pause, smooth)
		s.atMost("pause of the good output", s.watch("good").pause, smooth)
		s.expectEverySound("good")
		got := c.Status().Outputs
		if got[0].State != channel.Down || got[0].Reason != "no stream ***?***=*** [2J" || got[0].Failures < 7 || got[0].Failures > 10 {
			t.Errorf("dead output: %+v; want its reason without the keys, and 7 to 10 attempts", got[0])
		}
		if got[1].State != channel.Sending || got[1].Bytes > got[2].Bytes*9/10 {
			t.Errorf("slow output: %+v; want it to skip what it has missed of %d bytes", got[1], got[2].Bytes)
		}
		if shown := fmt.Sprint(c.Status(), s.log.String()); strings.Contains(shown, "SECRET") || strings.Contains(shown, "HIDDEN") {
			t.Errorf("a key is shown: %s", shown)
		}
	})
}

func TestReconnectRepeatsNothing(t *testing.T) {
	for _, e := range []encoder{{name: "main"}, {name: "main", noPicture: true}} {
		inStudio(t, []*encoder{&e}, func(s *studio) {
			s.send("main")
			s.start(s.withOutputs("cdn"))
			for _, host := range []string{"", "cdn"} {
				time.Sleep(2500 * ms)
				s.do(func() { s.servers[host].kicks++ })
				time.Sleep(4 * second)
				r := s.watch(host)
				s.atMost("pause", r.pause, gopTime)
				if r.publishes != 2 {
					t.Errorf("%q was published %d times; want 2", host, r.publishes)
				}
			}
		})
	}
}

func TestOutputsOfTheOnlyRunnerNeedNoOrigin(t *testing.T) {
	inStudio(t, usual(), func(s *studio) {
		s.runsOnlyHere = true
		s.server("").refusal = errors.New("no origin")
		s.send("main")
		s.start(s.withOutputs("cdn"))

		time.Sleep(2 * second)
		if r := s.watch("cdn"); r.order() != "main" {
			t.Errorf("the output got %q", r.order())
		}
	})
}

func TestOriginThatRefusesAfterItsAnswerIsNotOnAir(t *testing.T) {
	inStudio(t, append(usual(), &encoder{name: "show"}), func(s *studio) {
		s.answersEarly = true
		s.send("main")
		c := s.start(s.spec("main"))
		for range 4 {
			time.Sleep(4 * second)
			if got := c.Status(); got.State != channel.OffAir {
				t.Fatalf("status: %+v", got)
			}
			s.do(func() { s.servers[""].kicks++ })
		}

		time.Sleep(2 * second)
		if got := c.Status().Reason; !strings.Contains(got, "password") || strings.Count(s.log.String(), "not published") != 1 {
			t.Errorf("reason %q, log:\n%s", got, s.log.String())
		}

		s.send("show") // the origin serves the channel
		time.Sleep(second)
		if got := c.Status(); got.State != channel.OnAir {
			t.Errorf("status: %+v", got)
		}
	})
}

func TestOutputsWaitForTheOrigin(t *testing.T) {
	inStudio(t, usual(), func(s *studio) {
		s.send("main")
		first := s.start(s.spec("main"))
		time.Sleep(2 * second)
		rival := s.start(s.withOutputs("cdn"))
		time.Sleep(5 * second)
		got := rival.Status()
		if got.Reason != "it is not published: stream is busy" || got.Outputs[0].State != channel.Waiting || s.watch("cdn").publishes > 0 {
			t.Errorf("status of the second peer: %+v", got)
		}
		first.Stop()
		time.Sleep(2 * second)
		if r := s.watch("cdn"); r.order() != "main" {
			t.Errorf("the output got %q", r.order())
		}
	})
}

func TestOutputsChangeWithoutABreak(t *testing.T) {
	inStudio(t, usual(), func(s *studio) {
		s.send("main")
		c := s.start(s.withOutputs("old", "kept"))
		time.Sleep(3 * second)
		c.Update(s.withOutputs("kept", "new"))
		time.Sleep(3 * second)
		for host, want := range map[string]string{"": "main 1 0", "old": "main 1 1", "kept": "main 1 0", "new": "main 1 0"} {
			r := s.watch(host)
			if got := fmt.Sprint(r.order(), " ", r.publishes, r.unpublishes); got != want {
				t.Errorf("%q: runs, publications and ends are %q; want %q", host, got, want)
			}
		}
		s.do(func() { s.servers["kept"].stalled = true })
		time.Sleep(second)
		began := time.Now()
		c.Stop()
		s.atMost("stop with a stalled output", time.Since(began), 2*second+smooth)
	})
}

func TestEachConnectionOfAnOutputStartsWithMetadata(t *testing.T) {
	inStudio(t, []*encoder{{name: "main", noSound: true}}, func(s *studio) {
		spec := s.withOutputs("cdn")
		spec.AddSilence = true
		cdn := s.server("cdn")
		s.send("main")
		c := s.start(spec)

		time.Sleep(5 * second)
		s.do(func() { cdn.kicks++ })
		time.Sleep(5 * second)
		c.Stop()

		if len(cdn.starts) != 2 {
			t.Fatalf("%d connections; want 2", len(cdn.starts))
		}
		for _, first := range cdn.starts {
			const want = "[onMetaData [{videocodecid 7} {audiocodecid 10} {audiosamplerate 48000} {stereo true}]]"
			if got, err := rtmpwire.DecodeAMF0(cdn.got[first].Data); fmt.Sprint(got) != want {
				t.Errorf("a connection starts with %v, %v; want %s", got, err, want)
			}
		}
	})
}

func TestOutputWithoutSoundWarnsUntilSilenceIsAdded(t *testing.T) {
	inStudio(t, []*encoder{{name: "main", noSound: true}}, func(s *studio) {
		s.send("main")
		c := s.start(s.spec("main"))
		time.Sleep(4 * second)
		s.expectWarning(c, 0)

		spec := s.withOutputs("cdn")
		c.Update(spec)
		time.Sleep(3 * second)
		s.expectWarning(c, 0, "no sound track", "add_silence")

		spec.AddSilence = true
		c.Update(spec)
		time.Sleep(8 * second)
		s.expectWarning(c, 0)
		if r := s.watch("cdn"); r.silences < 200 || r.publishes != 2 {
			t.Errorf("%d frames of silence in %d publications; want over 4 s, in the second of 2", r.silences, r.publishes)
		}
	})
}

func TestChannelIsPublishedOnlyWhenTheOriginServesIt(t *testing.T) {
	inStudio(t, append(usual(), &encoder{name: "show"}), func(s *studio) {
		s.answersEarly = true
		s.send("main")
		c := s.start(s.spec("main"))

		began := time.Now()
		time.AfterFunc(3*second, func() { s.send("show") })
		err := c.Published(s.t.Context())
		if waited := time.Since(began); err != nil || waited < 3*second || waited > 4*second {
			t.Errorf("%v after %s; want 3 s", err, waited)
		}
	})
}
