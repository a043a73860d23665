package fanout

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"
)

func TestFastStreamIsRepairedAfterSeveralRoundTrips(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStream()
		v := watch(t, s)
		(&source{to: s, extra: 100}).send(int(2*time.Second/frameTime), key)
		v.requireOrder()

		sent := len(v.got)
		lost := make([]uint16, 1000)
		for i := range lost {
			lost[i] = v.got[i].SequenceNumber
		}
		v.sendRTCP(&rtcp.TransportLayerNack{MediaSSRC: Video.ssrc(), Nacks: rtcp.NackPairsFromSequenceNumbers(lost)})

		if again := len(v.got) - sent; again != len(lost) {
			t.Errorf("%d packets were retransmitted; want %d", again, len(lost))
		}
	})
}

func TestRingFollowsTheRate(t *testing.T) {
	for extra, want := range map[int]uint64{10: minRing, 1000: maxRing} {
		synctest.Test(t, func(t *testing.T) {
			s := newStream()
			(&source{to: s, extra: extra}).send(2*maxRing/extra, key)

			if got := s.layers()[0].size(); got != want {
				t.Errorf("with %d packets in a frame the ring holds %d; want %d", extra, got, want)
			}
		})
	}
}
