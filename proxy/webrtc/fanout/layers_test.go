package fanout

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"
)

// simulcast is a source that sends its video in three sizes.
type simulcast struct{ layers []*source }

// Frame numbers identify the layer. These are the first ones.
const small, middle, large = 0, 1 << 20, 2 << 20

func newSimulcast(s *Stream) simulcast {
	return simulcast{[]*source{
		{to: s, layer: "q", frame: small, sequence: 7, stamp: 1 << 30},
		{to: s, layer: "h", frame: middle, sequence: 40_000},
		{to: s, layer: "f", frame: large, sequence: 65_000, stamp: 99},
	}}
}

// send sends frames in real time, with key frames on request. Larger layers have more packets.
func (m simulcast) send(frames int) {
	for range frames {
		kind := byte(delta)
		select {
		case <-m.layers[0].to.KeyFrames():
			kind = key
		default:
			if m.layers[0].frame == small {
				kind = key
			}
		}
		for size, layer := range m.layers {
			layer.extra = 2 * size
			for _, b := range layer.packets(kind) {
				layer.to.Write(Video, layer.layer, b)
			}
		}
		time.Sleep(frameTime)
	}
}

// requireLayer checks the layer of the last packet.
func (a *testViewer) requireLayer(first uint32) {
	a.t.Helper()
	a.requireOrder()
	if len(a.got) == 0 {
		a.t.Fatal("no packets received")
	}
	if got := frame(a.got[len(a.got)-1]) >> 20 << 20; got != first {
		a.t.Errorf("the viewer gets layer %d; want %d", got>>20, first>>20)
	}
}

// reports sends one receiver report per second, with a loss of lost/256.
func (a *testViewer) reports(from simulcast, seconds int, lost uint8) {
	a.t.Helper()
	for range seconds {
		from.send(30)
		a.sendRTCP(&rtcp.ReceiverReport{Reports: []rtcp.ReceptionReport{{SSRC: Video.ssrc(), FractionLost: lost}}})
	}
}

func TestViewerGetsTheLayerThatItsPathCarries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStream()
		from := newSimulcast(s)
		from.send(30)
		v := watch(t, s)
		other := watch(t, s)
		v.reports(from, 3, 0)
		v.requireLayer(large)
		v.reports(from, 2, 100)
		v.requireLayer(middle)
		v.reports(from, 1, 0) // this report spans both layers
		v.reports(from, 2, 100)
		v.requireLayer(small)
		v.reports(from, 12, 0)
		v.requireLayer(middle)
		v.reports(from, 12, 0)
		v.requireLayer(large)
		other.requireLayer(large)
		if n := frame(other.got[len(other.got)-1]) - frame(other.got[0]); n < 32*30 {
			t.Errorf("the other viewer has seen %d frames; want all", n)
		}
	})
}

func TestViewerGetsTheLayerThatItAsksFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStream()
		from := newSimulcast(s)
		from.send(30)
		v := watch(t, s)
		fallback := watch(t, s)
		v.selector.requested = "q"
		fallback.selector.requested = "none of these"
		v.reports(from, 15, 0)
		v.requireLayer(small)
		fallback.requireLayer(large)
	})
}

// A publisher that runs short of bandwidth stops sending its larger layers.
func TestLayerThatEndsIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStream()
		from := newSimulcast(s)
		v := watch(t, s)
		from.send(60)
		v.requireLayer(large)
		from.layers = from.layers[:2]
		from.send(90)
		v.requireLayer(middle)
		s.Begin(sourceCodecs())
		plain := &source{to: s}
		plain.send(30, key)
		v.requireLayer(0)
	})
}
