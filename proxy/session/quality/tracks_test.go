package quality

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy/meter"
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
	wanders := func(stamp time.Duration) time.Duration { // another rate every 3 s
		return time.Duration(30+rand.NewPCG(1, uint64(stamp/(3*time.Second))).Uint64()%200) * ms
	}

	for name, c := range map[string]struct {
		scene scene
		want  Verdict
		text  string
	}{
		"frozen picture":       {scene{video: changes(40*ms, time.Hour), audio: sound}, EncoderStalls, "no picture for"},
		"lost sound":           {scene{video: every(40 * ms), audio: changes(23*ms, time.Hour)}, EncoderStalls, "no sound for"},
		"drops on a full link": {scene{video: skips(40*ms, faultAt), audio: sound}.during(fullLink), EncoderNetwork, "of its usual 25"},
		"drops from the start": {scene{video: skips(40*ms, 0), audio: sound}.during(fullLink), EncoderNetwork, "pictures are missing"},
		"drops on a free link": {scene{video: skips(40*ms, faultAt), audio: sound}, EncoderStalls, "of its usual 25"},
		"half of the rate":     {scene{video: changes(40*ms, 80*ms), audio: sound}, EncoderStalls, "of its usual 25"},
		"the same, no sound":   {scene{video: changes(40*ms, 80*ms)}, EncoderStalls, "of its usual 25"},
		"lost sound of TS":     {scene{video: every(40 * ms), audio: changes(350*ms, time.Hour)}, EncoderStalls, "no sound for"},

		"rare slides":        {scene{video: every(30 * time.Second), audio: sound}, OK, ""},
		"screen at rest":     {scene{video: changes(40*ms, time.Second), audio: sound}, OK, ""},
		"screen that varies": {scene{video: screen, audio: sound}, OK, ""},
		"rate that wanders":  {scene{video: wanders, audio: sound}, OK, ""},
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

func TestEarlierHiccupDoesNotHideAFrozenPicture(t *testing.T) {
	video := func(stamp time.Duration) time.Duration {
		return max(map[time.Duration]time.Duration{faultAt: 8 * time.Second, 3 * time.Minute: time.Hour}[stamp], 40*ms)
	}

	var last Finding
	scene{video: video, audio: every(23 * ms)}.play(4*time.Minute, 10*ms, func(_ time.Duration, st *status) { last = st.Finding })

	if !strings.Contains(last.Text, "no picture for") {
		t.Errorf("finding = %+v; want the frozen picture", last)
	}
}

func TestLossyNetworkIsNotCalledFine(t *testing.T) {
	e := evidence{window: window{{packets: 1000, lost: 33}}}
	if f := e.stalls("a pause"); f.Verdict != CannotTell || !strings.Contains(f.Text, "3.3 % loss") {
		t.Errorf("finding = %+v; want no blame on the encoder", f)
	}
}

func TestSegmentsBehindALostOneAreNotLost(t *testing.T) {
	for _, c := range []struct {
		packets, outOfOrder uint16 // a second
		roundTrip           time.Duration
		text                string
		want                Verdict
	}{
		{500, 42, 133 * ms, "0.1 % loss", OK},
		{100, 19, 62 * ms, "3.3 % loss", EncoderNetwork},
	} {
		second := sample{elapsed: 1000, pictures: 25, packets: c.packets, lost: c.outOfOrder}
		e := &evidence{window: slices.Repeat(window{second}, windowSize), roundTrip: c.roundTrip}

		if got := judge(e).Verdict; got != c.want || !strings.Contains(e.describeLink(), c.text) {
			t.Errorf("%+v: %s%s", c, got, e.describeLink())
		}
	}
}

func TestQueueKeepsItsLengthWhileTheEncoderIsHeldBack(t *testing.T) {
	var src source

	for _, bytes := range []int64{3e6, 0, 1000, 1000} {
		src.add(&SourceReading{Elapsed: time.Second, Flow: meter.Flow{Bytes: bytes}, Encoder: meter.Link{Blocked: true}, Origin: meter.Link{Backlog: 3e6}})
	}

	if got := src.window().totals().originQueue; got != time.Second {
		t.Errorf("%s of media wait; want the second that has come", got)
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
	for _, names := range [][]string{{"alone"}, {"peer1", "peer2", "peer3", "peer4"}} {
		synctest.Test(t, func(t *testing.T) {
			peers := newFleet(t, names...).peers
			pass(500 * ms)

			for i, want := range []Verdict{OK, OK, CannotTell, CannotTell} {
				p := peers[i%len(peers)]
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

			peers[0].publish("cam", "rtmp")
			pass(90 * time.Second)

			if r := peers[0].inspect("cam"); r.Verdict != OK {
				t.Errorf("%q; want ok once the encoder stays", r.Text)
			}
		})
	}
}

// fixedLink is a viewer whose link does not change.
type fixedLink meter.Link

func (l fixedLink) ViewerLink() (meter.Link, time.Duration) { return meter.Link(l), 0 }

func TestOnlyMediaCountsAsDelivered(t *testing.T) {
	for name, c := range map[string]struct {
		kind  string
		link  fixedLink
		bytes int64 // a second
		want  Verdict
	}{
		"only keepalives": {"whep", fixedLink{Datagrams: true}, 100, OriginSlow},
		"stuck playlist":  {"hls", fixedLink{Resting: true, Stale: true}, 300, OriginSlow},
		"only the header": {"flv", fixedLink{}, 0, OriginSlow},
		"paused":          {"flv", fixedLink{Resting: true}, 0, OK},
	} {
		synctest.Test(t, func(t *testing.T) {
			peers := newFleet(t, "peer1", "peer2").peers
			peers[0].publish("cam", "rtmp")

			e := peers[1].open("cam", c.kind)
			e.Count(0, 1)
			e.Meter().MeasureViewer(c.link)

			for range 25 {
				e.Count(0, c.bytes)
				pass(time.Second)
			}

			if r := peers[0].inspect("cam"); r.Verdict != c.want {
				t.Errorf("%s: %s %q; want %s", name, r.Verdict, r.Text, c.want)
			}
		})
	}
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
