package quality

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy/session/sessions"
)

// changes gives a track another step from the time of the fault.
func changes(before, after time.Duration) func(time.Duration) time.Duration {
	return func(stamp time.Duration) time.Duration {
		if stamp < faultAt {
			return before
		}

		return after
	}
}

func TestTracksAreJudgedAgainstTheirPast(t *testing.T) {
	sound := every(23 * ms)
	fullLink := func(_ time.Duration, r *SourceReading) { r.Flow.Partial = 900 * ms }
	screen := func(stamp time.Duration) time.Duration { // rests for longer and longer
		if stamp%(20*time.Second) > 18*time.Second-min(stamp/5, 12*time.Second) {
			return 100 * ms
		}

		return 40 * ms
	}
	clipAmongSlides := func(stamp time.Duration) time.Duration {
		if stamp >= 45*time.Second && stamp < 2*time.Minute {
			return 40 * ms
		}

		return 45 * time.Second
	}

	for name, c := range map[string]struct {
		scene scene
		want  Verdict
		text  string
	}{
		"frozen picture":       {scene{video: changes(40*ms, time.Hour), audio: sound}, EncoderStalls, "no picture for"},
		"lost sound":           {scene{video: every(40 * ms), audio: changes(23*ms, time.Hour)}, EncoderStalls, "no sound for"},
		"drops on a full link": {scene{video: skips(40*ms, faultAt), audio: sound}.during(fullLink), EncoderNetwork, "of its usual 25"},

		"rare slides":        {scene{video: every(30 * time.Second), audio: sound}, OK, ""},
		"screen at rest":     {scene{video: changes(40*ms, time.Second), audio: sound}, OK, ""},
		"screen that varies": {scene{video: screen, audio: sound}, OK, ""},
		"half of the rate":   {scene{video: changes(40*ms, 80*ms), audio: sound}, OK, ""},
		"clip among slides":  {scene{video: clipAmongSlides, audio: sound}, OK, ""},
		"first rest":         {scene{video: changes(40*ms, 25*time.Second), audio: sound}, OK, ""},
		"higher rate":        {scene{video: changes(40*ms, 20*ms), audio: sound}, OK, ""},
	} {
		t.Run(name, func(t *testing.T) {
			delay := 12 * time.Second
			if c.want == EncoderStalls {
				delay = (stopsAfter + 2) * time.Second
			}

			for _, phase := range phases {
				c.scene.play(3*time.Minute, phase, func(at time.Duration, st *status) {
					isDue := at > faultAt+delay
					if isDue && (st.Verdict != c.want || !strings.Contains(st.Text, c.text)) {
						t.Fatalf("at %v: %s %q; want %s %q", at, st.Verdict, st.Text, c.want, c.text)
					}
				})
			}
		})
	}
}

func TestLossyNetworkIsNotCalledFine(t *testing.T) {
	e := evidence{window: window{{packets: 1000, lost: 33}}}
	if f := e.stalls("a pause"); f.Verdict != CannotTell || !strings.Contains(f.Text, "3.3 % loss") {
		t.Errorf("finding = %+v; want no blame on the encoder", f)
	}
}

func TestEachOriginIsBlamedForItsOwnTime(t *testing.T) {
	src := &source{entry: &sessions.Entry{}}

	for _, c := range []struct {
		origin lb.OriginID
		wait   time.Duration
		blamed string
	}{{"old", time.Second, "old"}, {"new", 0, "old"}, {"new", time.Second, "new"}} {
		src.entry.SetOrigin(lb.Origin{ID: c.origin})
		for range 5 {
			r := SourceReading{Elapsed: time.Second}
			r.Origin.Unanswered = c.wait
			src.followOrigin()
			src.add(&r)
		}

		if f := src.judge("peer1", minute{}); !strings.Contains(f.Text, c.blamed+" is slow") {
			t.Errorf("%+v: %q", c, f.Text)
		}
	}
}

func TestEncoderThatKeepsReconnectingIsNotHealthy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFleet(t, "peer1").peers[0]
		pass(500 * ms)

		for _, want := range []Verdict{OK, OK, CannotTell, CannotTell} {
			enc := p.publish("cam", "rtmp")
			for range 10 {
				pass(time.Second)
				if r := p.inspect("cam"); r.Verdict != want {
					t.Fatalf("%s %q; want %s", r.Verdict, r.Text, want)
				}
			}

			p.table.Remove(enc.entry)
			pass(4 * time.Second)
		}

		p.publish("cam", "rtmp")
		pass(90 * time.Second)

		if r := p.inspect("cam"); r.Verdict != OK {
			t.Errorf("%q; want ok once the encoder stays", r.Text)
		}
	})
}

func TestCrowdDoesNotHideAProtocolThatFails(t *testing.T) {
	for want, join := range map[Verdict]func(*peer){
		OriginSlow:  func(p *peer) { p.open("cam", "srt") },
		ViewersSlow: func(p *peer) { p.watch("cam", "srt", 0.5) },
	} {
		for at := range 2 {
			synctest.Test(t, func(t *testing.T) {
				peers := newFleet(t, "peer1", "peer2").peers
				peers[0].publish("cam", "rtmp")
				for range 50 {
					peers[0].watch("cam", "flv", 1)
				}

				for range minCrowd {
					join(peers[at])
				}

				pass(20 * time.Second)

				if r := peers[0].inspect("cam"); r.Verdict != want || !strings.Contains(r.Text, "by srt") {
					t.Errorf("viewers at peer %d: %s %q; want %s", at, r.Verdict, r.Text, want)
				}
			})
		}
	}
}
