package fanout

import (
	"testing"
	"testing/synctest"

	"github.com/pion/rtcp"
)

func TestLateViewerStartsAtKeyFrameAndCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStream()
		from := &source{to: s, sequence: 65_530}
		from.send(60, key)
		from.send(45, key)
		late := watch(t, s)
		from.send(1, delta)
		if len(late.got) == 0 || frame(late.got[0]) != 60 {
			t.Fatalf("%d packets after the next frame; want the latest key frame first", len(late.got))
		}
		if first := late.got[0].Timestamp; from.stamp-first > 3*frameTicks {
			t.Errorf("the first picture is of %d ticks ago; want it to look new", from.stamp-first)
		}
		if n := len(late.got); n > 5*perFrame {
			t.Errorf("%d packets at once; want them paced", n)
		}
		from.send(30, delta)
		late.requireOrder()
		if last := late.got[len(late.got)-1]; frame(last) != from.frame-1 || last.Timestamp != from.stamp-frameTicks {
			t.Errorf("a second later at frame %d, time %d; want %d, %d", frame(last), last.Timestamp, from.frame-1, from.stamp-frameTicks)
		}
	})
}

func TestLostPacketsAreRepaired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStream()
		from := &source{to: s, sequence: 65_530}
		v := watch(t, s)
		from.send(20, key)
		first := v.got[0].SequenceNumber
		n := len(v.got)
		v.sendRTCP(&rtcp.TransportLayerNack{MediaSSRC: Video.ssrc(), Nacks: rtcp.NackPairsFromSequenceNumbers([]uint16{first + 3, first + 9, first - 1, first + 5000})})
		if again := v.got[n:]; len(again) != 2 || again[0].SequenceNumber != first+3 || again[1].SequenceNumber != first+9 {
			t.Errorf("%d packets for a NACK; want the two that there were", len(again))
		}
	})
}

// A retransmission from upstream reaches viewers that are already past it.
func TestLatePacketsArePassedOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStream()
		from := &source{to: s}
		v := watch(t, s)
		from.send(1, key)
		lost := from.packets(delta)
		s.Write(Video, "", lost[0])
		s.Write(Video, "", lost[2])
		from.send(1, delta)
		n := len(v.got)
		s.Write(Video, "", lost[1])
		s.Write(Video, "", lost[1])
		if len(v.got) != n+1 || v.got[n].SequenceNumber != v.got[0].SequenceNumber+perFrame+1 {
			t.Errorf("%d packets for one that came late, twice; want it once, under its number", len(v.got)-n)
		}
	})
}

// Two packets under one number would be encrypted with the same nonce (RFC 7714).
func TestGrownRingRefusesNumbersThatItHasForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStream()
		v := watch(t, s)
		(&source{to: s}).send(1, key)

		(&source{to: s, sequence: minRing, stamp: frameTicks}).send(1, delta) // takes the first frame's place in the ring
		sent := len(v.got)

		(&source{to: s, frame: 7}).send(1, delta) // has the first frame's numbers
		if len(v.got) != sent {
			t.Errorf("%d packets were sent under used numbers; want none", len(v.got)-sent)
		}
	})
}

func TestNewSourceContinuesSequenceAndTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStream()
		v := watch(t, s)
		(&source{to: s, sequence: 100, stamp: 1 << 31}).send(30, key)
		old := v.got[len(v.got)-1]
		s.Begin(sourceCodecs())
		next := &source{to: s, sequence: 40_000, stamp: 7, frame: 1000}
		next.send(5, delta)
		if last := v.got[len(v.got)-1]; frame(last) > 1000 {
			t.Errorf("frame %d of a new source; want none before its key frame", frame(last))
		}
		select {
		case <-s.KeyFrames():
		default:
			t.Error("no key frame was requested")
		}
		next.send(30, key)
		v.requireOrder()
		v.sendRTCP(&rtcp.TransportLayerNack{MediaSSRC: Video.ssrc(), Nacks: rtcp.NackPairsFromSequenceNumbers([]uint16{old.SequenceNumber})})
		if step := v.got[30*perFrame].Timestamp - old.Timestamp; step > 10*frameTicks {
			t.Errorf("time goes on after %d ticks; want what has passed", step)
		}
		if n := len(v.got); n != 60*perFrame {
			t.Errorf("%d packets; want all of both from a key frame on", n)
		}
	})
}

func TestViewerStartsAfterKeyFrameTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStream()
		v := watch(t, s)
		from := &source{to: s}
		from.send(30, delta)
		if len(v.got) > 0 {
			t.Errorf("%d packets before there was a key frame", len(v.got))
		}
		from.send(90, delta)
		if len(v.got) == 0 {
			t.Error("nothing for four seconds; want pictures after all")
		}
	})
}

func TestKeyFrameRequestsAreCoalesced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStream()
		a := watch(t, s)
		b := watch(t, s)
		(&source{to: s}).send(3, key)
		a.sendRTCP(&rtcp.PictureLossIndication{MediaSSRC: Video.ssrc()})
		b.sendRTCP(&rtcp.FullIntraRequest{MediaSSRC: Video.ssrc()})
		<-s.KeyFrames()
		select {
		case <-s.KeyFrames():
			t.Error("asked for twice")
		default:
		}
	})
}

// More viewers than one goroutine serves.
func TestManyViewersGetAllPackets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStream()
		var viewers []*testViewer
		for range 200 {
			viewers = append(viewers, watch(t, s))
		}
		(&source{to: s}).send(20, key)
		for i, v := range viewers {
			v.requireOrder()
			if len(v.got) != 20*perFrame {
				t.Fatalf("viewer %d got %d packets; want %d", i, len(v.got), 20*perFrame)
			}
		}
	})
}

func TestRetransmissionsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStream()
		v := watch(t, s)
		(&source{to: s}).send(10, key)
		sent := len(v.got)
		for range 5 {
			v.sendRTCP(&rtcp.TransportLayerNack{MediaSSRC: Video.ssrc(), Nacks: []rtcp.NackPair{{PacketID: v.got[0].SequenceNumber, LostPackets: 0xffff}}})
		}
		if again := len(v.got) - sent; again != sent {
			t.Errorf("%d packets were retransmitted; want %d", again, sent)
		}
	})
}

// For any input, viewers get well-formed packets and no sequence number is reused.
func FuzzSource(f *testing.F) {
	plain := &source{}
	var seed []byte
	for _, b := range append(plain.packets(key), plain.packets(delta)...) {
		seed = append(append(seed, byte(len(b))), b...)
	}
	f.Add(seed)
	f.Add([]byte{12, 0x80, vp8, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 3, 1, 2, 3})
	f.Fuzz(func(t *testing.T, b []byte) {
		s := newStream()
		v := watch(t, s)
		for len(b) > 1 {
			n := min(int(b[0]&0x7f), len(b)-1)
			if b[0]&0x80 != 0 && n == 0 {
				s.Begin(sourceCodecs())
			}
			s.Write(Video, "", b[1:1+n])
			b = b[1+n:]
		}
		if len(v.got) > 0 {
			first := v.got[0].SequenceNumber
			v.sendRTCP(&rtcp.TransportLayerNack{MediaSSRC: Video.ssrc(), Nacks: []rtcp.NackPair{{PacketID: first, LostPackets: 0xffff}}})
		}
	})
}
