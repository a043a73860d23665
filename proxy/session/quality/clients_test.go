package quality

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy"
	"srsx/proxy/meter"
	"srsx/proxy/session/outcome"
)

func (p *peer) clients() *outcome.Clients { return p.List(p.fleet.t.Context(), Filter{}).Clients }

func TestViewerWaitsOnlyWhileItsEncoderSends(t *testing.T) {
	for name, join := range map[string]func(*peer){
		"never starts": func(p *peer) { p.open("cam", "flv") },
		"stops":        func(p *peer) { p.watch("cam", "flv", 1).entry.Meter().MeasureViewer(fixedLink{}) },
		"no segment":   func(p *peer) { p.watch("cam", "hls", 1).entry.Meter().MeasureViewer(fixedLink{Stale: true}) },
		"gives up": func(p *peer) {
			pass(3 * time.Second)
			p.config.Outcomes.NoteEnd(outcome.Attempt{Request: &proxy.Request{Stream: named("cam")}, IsPublished: true, Lasted: 3 * time.Second})
		},
	} {
		for _, c := range []struct{ at, waiting int }{{0, 1}, {1, 1}, {0, 0}, {1, 0}} {
			synctest.Test(t, func(t *testing.T) {
				peers := newFleet(t, "peer1", "peer2").peers
				enc := peers[0].publish("cam", "rtmp")
				peers[c.at].watch("cam", "flv", 1)
				peers[c.at].open("not-begun", "flv")
				pass(20 * time.Second)

				enc.mu.Lock()
				enc.frozen = c.waiting == 0
				enc.mu.Unlock()

				join(peers[c.at])
				pass(14 * time.Second)

				if got := peers[1].clients(); got.Waiting != c.waiting || got.Served != 2 {
					t.Errorf("%s at peer %d: %+v; want %d waiting and 2 served", name, c.at, got, c.waiting)
				}
			})
		}
	}
}

func TestViewerThatHasAskedForNoMediaDoesNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFleet(t, "peer1").peers[0]
		p.publish("cam", "rtmp")
		p.open("cam", "rtsp").Meter().MeasureViewer(meter.AtRest{})
		pass(40 * time.Second)

		if got := p.clients(); got.Waiting != 0 || slices.Contains(p.verdictsHeard(), OriginSlow) {
			t.Errorf("%+v with the verdicts %v; want no failure", got, p.verdictsHeard())
		}
	})
}

type withoutOrigin struct{ *encoder }

func (withoutOrigin) Links() (encoder, origin meter.Link) { return encoder, meter.Link{Absent: true} }

func TestConnectedClientsWithoutAnOriginCountForAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFleet(t, "peer1").peers[0]
		enc := p.open("cam", "rtmp")
		enc.Meter().MeasurePublisher(new(meter.Publisher), withoutOrigin{&encoder{}})
		pass(14 * time.Second)

		if got := p.clients(); got.Waiting != 1 || !got.Bad {
			t.Errorf("%+v; want the encoder", got)
		}

		p.table.Remove(enc)
		pass(outcome.Memory + 2*time.Second)

		if got := p.clients(); got.Reason != "" {
			t.Errorf("a minute later: %+v; want no failure", got)
		}
	})
}

func TestFailuresOfTheOldProcessCountAfterAHotRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := newFleet(t, "peer1").peers[0]
		next := newFleet(t, "peer1").peers[0]
		cut := outcome.Attempt{Request: &proxy.Request{Stream: named("cam"), Publish: true}, Err: proxy.ErrOriginLost, HadMedia: true}
		next.config.Outcomes.NoteEnd(cut)

		old.Forward(next.Inherit)
		old.config.Outcomes.NoteEnd(cut)
		old.Flush()

		if got := next.config.Outcomes.Failures(); len(got) != 1 || got[0].Clients != 2 {
			t.Errorf("%+v; want one group of two encoders", got)
		}
	})
}
