package channel_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"srsx/proxy/channel"
	"srsx/proxy/media/splice"
)

// handOver returns the successor. The mark takes some time to reach it.
func (s *studio) handOver(old *channel.Channel, spec channel.Spec, travel time.Duration) *channel.Channel {
	s.t.Helper()
	next := s.standby(spec)
	err := next.Ready(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), 4*second)
	defer cancel()
	mark := old.Release(ctx)
	time.Sleep(travel)
	next.TakeOver(mark)
	return next
}

func TestSuccessorGoesOnWithTheNextFrame(t *testing.T) {
	for name, e := range map[string]encoder{
		"plain": {}, "batches": {batch: srsBatch, bFrames: true}, "short GOP": {gop: 200 * ms}, "sound": {noPicture: true, batch: srsBatch},
	} {
		t.Run(name, func(t *testing.T) {
			e.name = "main"
			inStudio(t, []*encoder{&e, {name: "slate"}}, func(s *studio) {
				s.send("main")
				spec := s.spec("missing", "main", "slate")
				spec.Outputs = []channel.Address{output(t, "rtmp://cdn/live/KEY1")}
				c := s.start(spec)
				for i := range 5 {
					time.Sleep(3*second + time.Duration(i*130)*ms)
					c = s.handOver(c, spec, time.Duration(i*40)*ms)
				}
				time.Sleep(second)
				for _, host := range []string{"", "cdn"} {
					r := s.watch(host)
					s.atMost("pause", r.pause, 160*ms+smooth)
					if r.order() != "main" || r.publishes != 6 || r.unpublishes != 0 {
						t.Errorf("%q got %q in %d publications with %d ends", host, r.order(), r.publishes, r.unpublishes)
					}
					s.expectEverySound(host)
				}
			})
		})
	}
}

// expectEverySound checks that no frame of sound is missing, and that all have one shift.
func (s *studio) expectEverySound(host string) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	var last arrival
	for _, a := range s.servers[host].got {
		_, at, isFrame := a.label()
		if a.Type != splice.Audio || !isFrame {
			continue
		}
		_, lastAt, hasLast := last.label()
		if hasLast && (at != lastAt+soundTime || a.Timestamp != last.Timestamp+soundTime) {
			s.t.Errorf("sound of %d ms at %d follows that of %d ms at %d", at, a.Timestamp, lastAt, last.Timestamp)
		}
		last = a
	}
}

func TestSuccessorKeepsTheInput(t *testing.T) {
	inStudio(t, usual(), func(s *studio) {
		s.send("main", "backup")
		spec := s.spec("missing", "main", "backup")
		c := s.start(spec)
		time.Sleep(3 * second)
		s.freeze("main")
		time.Sleep(4 * second)
		s.send("main")
		c = s.handOver(c, spec, 0)
		time.Sleep(second)
		s.expectInput(c, 2, channel.OnAir, "")
		time.Sleep(7 * second)
		if got := s.watch("").order(); got != "main backup main" {
			t.Errorf("the origin got %q", got)
		}
	})
}

func TestSuccessorContinuesAFileInAnotherListOfInputs(t *testing.T) {
	inStudio(t, usual(), func(s *studio) {
		c := s.start(s.spec("slate"))
		time.Sleep(5 * second)

		s.handOver(c, s.spec("missing", "slate"), 0)
		time.Sleep(3 * second)
		s.atMost("pause", s.expectIn(2, "slate").pause, smooth)
		s.expectEverySound("")
	})
}

func TestReplacementOfALostPeerRepeatsNothing(t *testing.T) {
	for _, e := range []encoder{{}, {batch: 120 * ms}, {batch: srsBatch}, {gop: time.Minute}} {
		for crash := 2 * second; crash < 2*second+gopTime; crash += 150 * ms {
			main := e
			main.name = "main"
			inStudio(t, []*encoder{&main, {name: "slate"}}, func(s *studio) {
				s.send("main")
				time.Sleep(crash + 1100*ms)

				began := time.Now()
				s.standby(s.spec("main", "slate")).ReplaceLost()
				time.Sleep(2 * second)

				first := s.expect("main").runs[0]
				s.atMost("wait", first.at.Sub(began), 1500*ms+smooth)
				if from := time.Duration(first.from) * ms; from <= crash && e.gop == 0 {
					t.Errorf("batches of %s: after a crash at %s, the stream goes on at %s", e.batch, crash, from)
				}
			})
		}
	}
}

func TestChannelsClockWraps(t *testing.T) {
	inStudio(t, usual(), func(s *studio) {
		s.send("main")
		s.standby(s.spec("main", "slate")).TakeOver(fmt.Appendf(nil, `{"input":0,"time":%d}`, 1<<32-3000))
		time.Sleep(5 * second)
		s.end("main")
		time.Sleep(2 * second)
		s.expect("main slate")
	})
}

func TestUnusableMarkStartsTheChannel(t *testing.T) {
	for _, mark := range []string{"", "{", "null", `{"input":7}`, `{"input":-1}`, `{"input":0,"frame":1}`} {
		inStudio(t, usual(), func(s *studio) {
			s.send("main")
			s.standby(s.spec("main")).TakeOver([]byte(mark))
			time.Sleep(3 * second)
			s.expect("main")
		})
	}
}

func TestReleaseDoesNotOutlastItsContext(t *testing.T) {
	inStudio(t, []*encoder{{name: "main", gop: time.Minute}}, func(s *studio) {
		s.send("main")
		c := s.start(s.spec("main"))
		time.Sleep(second)
		ctx, cancel := context.WithTimeout(s.t.Context(), second)
		defer cancel()
		began := time.Now()
		mark := c.Release(ctx)
		s.atMost("release", time.Since(began), second)
		if mark == nil || c.Status().State != channel.Stopped {
			t.Errorf("mark %q, status %+v", mark, c.Status())
		}
	})
}

func TestStandbyPublishesNothingAndStopEndsTheStream(t *testing.T) {
	inStudio(t, usual(), func(s *studio) {
		s.send("main")
		c := s.standby(s.spec("main", "slate"))
		time.Sleep(5 * second)
		if r := s.watch(""); r.publishes != 0 || c.Status().State != channel.Standby {
			t.Fatalf("%d publications in the state %s", r.publishes, c.Status().State)
		}
		c.TakeOver(nil)
		began := time.Now()
		err := c.Published(s.t.Context())
		s.atMost("time until it is published", time.Since(began), smooth)
		s.expect("main")
		c.Stop()
		if r := s.watch(""); err != nil || r.unpublishes != 1 || !errors.Is(c.Published(s.t.Context()), channel.ErrStopped) {
			t.Errorf("%v, %d ends", err, r.unpublishes)
		}
	})
}
