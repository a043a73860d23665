package quality

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/proxy/media/describe"
	"srsx/proxy/session/sessions"
)

func requireVerdict(t *testing.T, r Report, want Verdict, text string) {
	t.Helper()
	if r.Verdict != want || r.Trouble != want.IsTrouble() || !strings.Contains(r.Text, text) {
		t.Fatalf("%s %q; want %s with %q", r.Verdict, r.Text, want, text)
	}
}

func TestStutterIsReportedOnceAndSeenAtEveryPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, "a", "b")
		a := f.peers[0]
		b := f.peers[1]
		enc := a.publish("cam", "rtmp")
		b.watch("cam", "flv", 1)
		pass(time.Minute + 250*ms)
		f.locked(func() {
			if f.questions > 0 {
				t.Errorf("%d questions about a healthy stream; want none", f.questions)
			}
		})
		enc.stutter(4)
		r := b.inspect("cam")
		requireVerdict(t, r, EncoderStalls, "4 pauses of up to 2.6 s in the last minute. Its network is fine (12 ms, no loss)")
		if r.Peer != "a" || *r.Encoder.Pauses != 4 || *r.Encoder.RoundTripMS != 12 || r.Origin.Name != "origin1" || r.Origin.Loss != nil {
			t.Errorf("report = %+v with legs %+v and %+v", r.Summary, r.Encoder, r.Origin)
		}

		pass(2 * time.Minute)
		r = b.inspect("cam")
		requireVerdict(t, r, OK, "Its verdict was encoder-stalls about")
		pauses := 0
		for _, p := range r.History.Points {
			pauses += p.Pauses
		}
		if second := r.History.Points[1]; pauses != 4 || math.Abs(float64(second.BitRate)-400e3) > 5e3 || math.Round(*second.FrameRate) != 10 {
			t.Errorf("history has %d pauses and the point %+v; want 4, at 400 kbit/s and 10 fps", pauses, second)
		}
		for _, p := range f.peers {
			if heard := p.verdictsHeard(); !slices.Equal(heard, []Verdict{EncoderStalls, OK}) {
				t.Errorf("%s heard %v; want the start and the end", p.config.Node, heard)
			}
		}
		if strings.Count(a.log.String(), "stream health changed") != 2 || b.log.String() != "" {
			t.Errorf("logs:\n%s\n%s\nwant two lines at the publisher's peer", a.log.String(), b.log.String())
		}

		pass(5 * time.Minute)
		r = b.inspect("cam")
		if len(r.History.Points) != historyLength || strings.Contains(r.Text, "Its verdict was") {
			t.Errorf("%d points and %q; want five minutes without the stutter", len(r.History.Points), r.Text)
		}
	})
}

func TestHistoryOutlastsOnlyAStreamThatHadTrouble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, "a")
		a := f.peers[0]
		bad := a.publish("bad", "rtmp")
		good := a.publish("good", "rtmp")
		pass(5 * time.Second)
		bad.stutter(2)
		a.table.Remove(bad.entry)
		a.table.Remove(good.entry)
		f.locked(func() { clear(f.published) })
		pass(time.Minute)
		r := a.inspect("bad")
		requireVerdict(t, r, Unmeasured, "The stream has ended. Its verdict was encoder-stalls")
		if _, err := a.Inspect(t.Context(), named("good")); r.Live || !errors.Is(err, lb.ErrNotFound) || a.List(t.Context(), Filter{}).Total != 0 {
			t.Errorf("live = %t, and for the good stream %v; want both ended and unlisted", r.Live, err)
		}
		pass(5 * time.Minute)
		if _, err := a.Inspect(t.Context(), named("bad")); !errors.Is(err, lb.ErrNotFound) {
			t.Errorf("after six minutes: %v; want it forgotten", err)
		}
	})
}

func TestSlowViewersCountAgainstTheWholeAudience(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, "a", "b", "c")
		a := f.peers[0]
		for _, name := range []string{"small", "crowded"} {
			a.publish(name, "rtmp")
			a.watch(name, "flv", 1)
		}
		for range 20 {
			f.peers[2].watch("crowded", "hls", 1)
		}
		pass(5 * time.Second)
		slow := f.peers[1].watch("small", "flv", 0.5)
		f.peers[1].watch("crowded", "flv", 0.5)
		pass(10 * time.Second)

		r := f.peers[2].inspect("small")
		requireVerdict(t, r, ViewersSlow, "1 of 2 viewers does not keep up, at b.")
		worst := r.WorstViewers[0]
		if worst.ID != strconv.FormatUint(slow.entry.ID, 10) || !worst.Behind || *worst.LagMS < 4000 || *worst.Speed > 0.6 || r.WorstViewers[1].Behind {
			t.Errorf("worst = %+v at speed %v; want the slow viewer at half speed", worst, *worst.Speed)
		}
		r = a.inspect("crowded")
		requireVerdict(t, r, OK, "Of 22 viewers, only 1 fell behind.")
		want := []Audience{{Peer: "a", Protocol: "flv", Viewers: 1, Behind: 0}, {Peer: "b", Protocol: "flv", Viewers: 1, Behind: 1}, {Peer: "c", Protocol: "hls", Viewers: 20, Behind: 0}}
		if !slices.Equal(r.Audience, want) || len(r.WorstViewers) != worstViewers {
			t.Errorf("audience = %v with %d worst; want %v", r.Audience, len(r.WorstViewers), want)
		}
		l := a.List(t.Context(), Filter{})
		if l.Streams[0].Display != "live/small" || l.Counts[OK] != 1 || l.Streams[1].Media.String() != "H.264" {
			t.Errorf("list = %+v; want trouble first", l)
		}
		if l := a.List(t.Context(), Filter{Trouble: true}); l.Total != 1 || l.Counts[OK] != 1 {
			t.Errorf("trouble = %+v; want one stream, and the counts of all", l)
		}

		f.peers[1].table.Remove(slow.entry)
		pass(40 * time.Second)
		if heard := f.peers[2].verdictsHeard(); !slices.Equal(heard, []Verdict{ViewersSlow, OK}) {
			t.Errorf("heard %v; want the start and the end for one stream", heard)
		}
	})
}

func TestEdgeBlamesTheOriginOnlyIfTheEncoderIsSteady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, "a", "edge")
		edge := f.peers[1]
		enc := f.peers[0].publish("cam", "rtmp")
		pull := edge.publish("cam", "pull")
		foreign := edge.publish("foreign", "pull")
		pass(15 * time.Second)
		go foreign.stutter(2)
		pull.stutter(2)
		requireVerdict(t, edge.inspect("cam"), OriginSlow, "the encoder sends steadily, but the peer edge")
		requireVerdict(t, edge.inspect("foreign"), CannotTell, "inspect the stream where it is published")
		pass(time.Minute)
		f.locked(func() { edge.events = nil })
		go enc.stutter(2)
		pull.stutter(2)
		pass(time.Minute)
		if heard := edge.verdictsHeard(); !slices.Equal(heard, []Verdict{EncoderStalls, OK}) {
			t.Errorf("heard %v; want only the encoder blamed", heard)
		}
	})
}

func TestNewPullDoesNotHideTheOutageOfAnEdge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, "a", "edge")
		edge := f.peers[1]
		f.peers[0].publish("cam", "rtmp")
		pull := edge.publish("cam", "pull")
		edge.watch("cam", "flv", 1)
		pass(15700 * ms)

		go pull.stutter(1)
		pass(2400 * ms)
		edge.table.Remove(pull.entry)
		edge.publish("cam", "pull")
		pass(5 * time.Second)

		r := edge.inspect("cam")
		requireVerdict(t, r, OriginSlow, "the line to an edge")
		if r.Peers[0].Upstream != nil || r.Peers[1].Upstream == nil {
			t.Errorf("peers = %+v; want a leg for the edge's pull", r.Peers)
		}

		pass(time.Minute)
		requireVerdict(t, edge.inspect("cam"), OK, "healthy")
	})
}

func TestLateTimerAtAViewersPeerIsItsOverload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, "a", "b")
		b := f.peers[1]
		f.peers[0].publish("cam", "rtmp")
		b.watch("cam", "flv", 1)
		pass(5500 * ms)
		b.step(t.Context(), moment{now: time.Now(), elapsed: time.Second, late: 2 * time.Second})
		pass(2 * time.Second)
		r := b.inspect("cam")
		requireVerdict(t, r, PeerOverloaded, "The peer b is overloaded")
		if want := []Peer{{Name: "a"}, {Name: "b", DelayMS: 2000, Overloaded: true}}; !slices.Equal(r.Peers, want) {
			t.Errorf("peers = %v; want %v", r.Peers, want)
		}
	})
}

func TestAnswerSaysWhatItLacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, "a", "b")
		a := f.peers[0]
		b := f.peers[1]
		a.publish("cam", "rtmp")
		pass(3 * time.Second)
		f.locked(func() { a.silent = true })
		requireVerdict(t, b.inspect("cam"), CannotTell, "a did not answer")
		if l := b.List(t.Context(), Filter{}); !slices.Equal(l.Silent, []string{"a"}) {
			t.Errorf("silent = %v; want a", l.Silent)
		}
	})
}

func TestAdviceLeavesTheVerdictAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newFleet(t, "a").peers[0]
		enc := a.publish("cam", "rtmp")
		expect := func(want ...string) {
			t.Helper()
			pass(3 * time.Second)
			r := a.inspect("cam")
			var codes []string
			for _, advice := range r.Advice {
				codes = append(codes, advice.Code)
			}
			if r.Verdict != OK || !slices.Equal(codes, want) {
				t.Errorf("%s with advice %v; want ok with %v", r.Verdict, codes, want)
			}
		}
		expect()
		enc.mu.Lock()
		enc.media.Tracks = []describe.Track{{Kind: describe.Video, KeyFrameInterval: 10, BFrames: true}}
		enc.mu.Unlock()
		expect("key-frame-interval")
		a.watch("cam", "whep", 1)
		expect("key-frame-interval", "b-frames")
	})
}

// hotRestart returns the successor of a peer, which goes on measuring its sessions.
func hotRestart(t *testing.T, old *peer, entries ...*sessions.Entry) *peer {
	t.Helper()

	next := newFleet(t, "a").peers[0]
	for _, e := range entries {
		if err := next.table.Add(&sessions.Entry{ID: e.ID, Request: e.Request, Started: e.Started}); err != nil {
			t.Fatal(err)
		}
	}

	old.Forward(func(r Readings) { next.Inherit(overWire(t, r)) })

	return next
}

func TestSuccessorJudgesTheStreamsOfItsPredecessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := newFleet(t, "a").peers[0]
		enc := old.publish("cam", "rtmp")
		pass(5 * time.Second)
		slow := old.watch("cam", "flv", 0.5)
		next := hotRestart(t, old, enc.entry, slow.entry)
		pass(10 * time.Second)
		r := next.inspect("cam")
		requireVerdict(t, r, ViewersSlow, "The only viewer")
		if r.Media.String() != "H.264" || r.BitRate < 390_000 {
			t.Errorf("media %q at %d bit/s; want the predecessor's", r.Media, r.BitRate)
		}
		enc.stutter(2)
		if heard := next.verdictsHeard(); !slices.Equal(heard, []Verdict{ViewersSlow, EncoderStalls}) || old.log.String() != "" {
			t.Errorf("heard %v, and the old process logged %q", heard, old.log.String())
		}
	})
}

func TestSuccessorSeesASilenceThatBeganBeforeIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := newFleet(t, "a").peers[0]
		enc := old.publish("cam", "rtmp")
		pass(5 * time.Second)

		enc.mu.Lock()
		enc.media.Tracks = append(enc.media.Tracks, describe.Track{Kind: describe.Audio})
		enc.frozen = true
		enc.mu.Unlock()
		pass(time.Second)

		next := hotRestart(t, old, enc.entry)
		pass(7 * time.Second)

		requireVerdict(t, next.inspect("cam"), EncoderStalls, "encoder")
	})
}

func TestMetricsCountEachStreamOnceAndNameOnlyChosenOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, "a", "b")
		a := f.peers[0]
		b := f.peers[1]
		enc := a.publish("cam", "rtmp")
		a.publish("other", "rtmp")
		b.watch("cam", "flv", 1)
		pass(5 * time.Second)
		enc.stutter(2)
		if got := len(a.metrics()); got != len(verdicts)+1 {
			t.Errorf("%d series by default; want one for each verdict, and the served clients", got)
		}
		for _, p := range f.peers {
			p.SelectSeries(func(s lb.Stream) bool { return s.Name == "cam" })
		}
		for p, want := range map[*peer]string{
			a: "srsx_clients_served{}=2 " +
				"srsx_stream_health{live/cam,encoder-stalls}=1 srsx_stream_pauses_total{live/cam}=2 srsx_streams_by_health{encoder-stalls}=1 srsx_streams_by_health{ok}=1",
			b: "srsx_clients_served{}=1 srsx_stream_viewers{live/cam}=1",
		} {
			if got := gather(t, p); got != want {
				t.Errorf("%s has %s; want %s", p.config.Node, got, want)
			}
		}
	})
}

// gather lists the counts that are not 0.
func gather(t *testing.T, p *peer) string {
	t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.CollectorFunc(p.Collect))
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var found []string
	for _, family := range families {
		for _, m := range family.GetMetric() {
			var labels []string
			for _, l := range m.GetLabel() {
				labels = append(labels, l.GetValue())
			}
			value := m.GetGauge().GetValue() + m.GetCounter().GetValue()
			if value != 0 && !strings.Contains(family.GetName(), "second") {
				found = append(found, fmt.Sprintf("%s{%s}=%g", family.GetName(), strings.Join(labels, ","), value))
			}
		}
	}
	return strings.Join(found, " ")
}

func TestFloodOfChangesIsSummedUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newFleet(t, "a").peers[0]
		for i := range maxChanges + 7 {
			a.open(strconv.Itoa(i), "rtmp")
		}
		pass(1500 * ms)
		a.step(t.Context(), moment{now: time.Now(), late: 2 * time.Second})
		if log := a.log.String(); strings.Count(log, "\n") != maxChanges+1 || !strings.Contains(log, `"streams":7`) {
			t.Errorf("log:\n%s\nwant %d lines and a count of the rest", log, maxChanges)
		}
	})
}
