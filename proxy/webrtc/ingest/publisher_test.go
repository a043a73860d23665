package ingest

import (
	"cmp"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"

	"srsx/proxy/transport/datagram"
	"srsx/proxy/webrtc/secure"
)

// startShow returns an encoder and its first origin. Call it in a synctest bubble.
func startShow(t *testing.T) (*encoder, *origin) {
	t.Helper()

	e := newEncoder(t)

	return e, e.connectFirst()
}

func TestFirstOriginGetsWhatCameBeforeItsHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEncoder(t)
		keys, send := e.keys, e.send
		e.keys, e.send = secure.Keys{}, nil
		e.play(100 * time.Millisecond) // overtakes the encoder's own handshake
		e.setKeys(keys, send)
		e.play(500 * time.Millisecond)

		o := e.connectFirst()
		e.play(time.Second)
		o.requireAll(e, 0)
	})
}

func TestLossIsRepairedBeforeTheOrigin(t *testing.T) {
	for name, repeat := range map[string]func(*encoder, *rtp.Packet){"as it was": (*encoder).deliver, "by RTX": (*encoder).repeatByRTX} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e, o := startShow(t)
				e.play(time.Second)
				e.loseOne(videoSSRC)
				e.play(700 * time.Millisecond)

				requests := heardOf[*rtcp.TransportLayerNack](e.heard)
				if len(requests) < 4 || len(requests) > 7 || requests[0].MediaSSRC != videoSSRC || requests[0].Nacks[0].PacketID != e.lost[0].SequenceNumber {
					t.Errorf("requests: %v; want a few for packet %d", requests, e.lost[0].SequenceNumber)
				}

				repeat(e, e.lost[0])
				repeat(e, e.lost[0])
				e.play(time.Second)
				o.requireAll(e, 0)

				for i, p := range o.got[1:] { // SRS would take more for an error
					if step := time.Duration(int32(tickOf(p)-tickOf(o.got[i]))) * tickTime; step.Abs() >= 250*time.Millisecond {
						t.Fatalf("a step of %v between two packets", step)
					}
				}
			})
		})
	}
}

func TestLostPictureIsGivenUpForAKeyFrame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, o := startShow(t)
		e.play(time.Second)
		e.loseOne(videoSSRC)
		e.play(repairTime + 500*time.Millisecond)

		if encoder, _ := e.Links(); o.gaps(vp8) != 1 || tickOf(o.got[len(o.got)-1]) != e.ticks-1 || encoder.Lost != 1 {
			t.Errorf("%d gaps, and the link is %+v; want one that the origin and the meter see, and live media", o.gaps(vp8), encoder)
		}

		e.wantsKey = true
		e.play(3 * time.Second)
		if requests := heardOf[*rtcp.PictureLossIndication](e.heard); len(requests) != 1 {
			t.Errorf("%d requests for a key frame; want 1", len(requests))
		}
	})
}

// Browsers repeat no sound. OBS does, although its offer does not say so.
func TestSoundWaitsOnlyForAnEncoderThatRepeatsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, o := startShow(t)
		e.play(time.Second)
		e.loseOne(soundSSRC)
		e.play(100 * time.Millisecond)
		if o.gaps(opus) != 1 {
			t.Fatal("the sound waits for a repair")
		}

		e.deliver(e.lost[0])
		e.loseOne(soundSSRC)
		e.play(100 * time.Millisecond)
		e.deliver(e.lost[1])
		e.play(100 * time.Millisecond)
		if o.gaps(opus) != 1 {
			t.Error("the sound has not waited for the second repair")
		}
	})
}

func TestEncoderGetsFeedbackOnCongestion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, _ := startShow(t)
		e.lose = func(p *rtp.Packet) bool { return p.SSRC == videoSSRC && p.SequenceNumber%4 == 1 }
		e.play(500 * time.Millisecond)
		e.Receive(e.theirKeys.EncryptRTCP(&rtcp.SenderReport{SSRC: videoSSRC, NTPTime: 7 << 16}), nil)
		e.play(500 * time.Millisecond)

		arrivals := heardOf[*rtcp.TransportLayerCC](e.heard)
		reported := 0
		for _, report := range arrivals {
			reported += len(report.RecvDeltas)
		}
		if want := int(e.arrivals) - len(e.lost); len(arrivals) < 9 || reported < want-2*perFrame || reported > want {
			t.Errorf("%d reports on %d arrivals; want ten on about %d", len(arrivals), reported, want)
		}

		video := heardOf[*rtcp.ReceiverReport](e.heard)[0].Reports[0]
		if video.SSRC != videoSSRC || video.FractionLost < 60 || video.FractionLost > 68 || video.LastSenderReport != 7 || video.Delay != 1<<15 {
			t.Errorf("report = %+v; want a quarter lost, half a second after the encoder's report", video)
		}
	})
}

func TestFurtherOriginStartsWithAKeyFrame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, first := startShow(t)
		e.play(time.Second)
		next := e.connect()
		next.Prepare()
		e.play(400 * time.Millisecond)
		if len(next.got) > 0 || next.isReady || len(heardOf[*rtcp.PictureLossIndication](e.heard)) != 1 {
			t.Fatalf("%d packets before a key frame, and feedback %v; want none, and one request", len(next.got), e.heard)
		}

		e.wantsKey = true
		from := e.ticks
		e.play(time.Second)
		next.requireAll(e, from)
		first.requireAll(e, 0)
		if !next.isReady || first.keyFrames != 2 {
			t.Errorf("ready: %t, and %d key frames reported; want true and 2", next.isReady, first.keyFrames)
		}

		// Players come to it over the next seconds, and need key frames until the first origin is left.
		for i, want := range []int{2, 0, 3} {
			e.heard = nil
			first.isLeaving = i == 2
			e.play(3 * time.Second)
			if got := len(heardOf[*rtcp.PictureLossIndication](e.heard)); got != want {
				t.Errorf("%d requests for key frames in period %d; want %d", got, i, want)
			}
		}
	})
}

// MediaMTX waits 2 s for the tracks, and the next key frame may come later.
func TestFurtherOriginWithFullICEGetsItsTracksAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, _ := startShow(t)
		e.play(time.Second)
		next := e.connect()
		next.needsTracksAtOnce = true
		next.Prepare()

		e.play(time.Second)
		if len(next.track(vp8)) == 0 || len(next.track(opus)) == 0 || next.isReady {
			t.Errorf("%d packets of pictures and %d of sound; ready: %t", len(next.track(vp8)), len(next.track(opus)), next.isReady)
		}

		e.wantsKey = true
		e.play(2 * tickTime)
		if !next.isReady {
			t.Error("not ready after a key frame")
		}
	})
}

func TestFurtherOriginWithFullICELearnsOfAPictureThatPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, _ := startShow(t)
		e.play(time.Second)
		e.lose = func(p *rtp.Packet) bool { return p.SSRC == videoSSRC }
		e.play(2 * keepTime)

		next := e.connect()
		next.needsTracksAtOnce = true
		next.Prepare()
		e.play(2 * time.Second)

		if !slices.Equal(next.empty, []uint8{vp8}) || len(next.track(opus)) == 0 {
			t.Errorf("empty packets of the types %v, and %d of sound; want both tracks announced", next.empty, len(next.track(opus)))
		}
	})
}

func TestOriginAfterACrashRepeatsNothing(t *testing.T) {
	for _, needsTracksAtOnce := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			e, _ := startShow(t)
			e.play(time.Second)
			e.links = nil
			lostAt := e.ticks
			e.play(200 * time.Millisecond)

			next := e.connect()
			next.needsTracksAtOnce = needsTracksAtOnce
			next.Switch()
			for _, want := range []int{1, 2, 2} {
				e.play(140 * time.Millisecond)
				if needsTracksAtOnce && (len(next.got) != want || next.got[0].PayloadType != vp8) {
					t.Errorf("%d packets at first; want %d, of which the first is a picture's", len(next.got), want)
				}
			}

			e.play(180 * time.Millisecond)
			keyAt := e.ticks
			e.wantsKey = true
			e.play(time.Second)

			sound, picture := tickOf(next.track(opus)[0]), tickOf(next.track(vp8)[0])
			want := keyAt
			if needsTracksAtOnce {
				want = sound
			}
			if sound < lostAt || sound > lostAt+10 || picture != want || next.gaps(vp8)+next.gaps(opus) > 0 {
				t.Errorf("sound from tick %d and pictures from %d; want about %d, and %d", sound, picture, lostAt, want)
			}
		})
	}
}

func TestKeyFrameBetweenTwoOriginsIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, _ := startShow(t)
		e.play(time.Second)
		e.links = nil
		e.play(200 * time.Millisecond)
		from := e.ticks
		e.wantsKey = true
		e.play(time.Second)

		next := e.connect()
		next.Switch()
		e.play(time.Second)
		next.requireAll(e, from)
	})
}

func TestMediaWaitsForAnOriginThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, o := startShow(t)
		for i := range 12 * time.Second / checkInterval {
			e.play(checkInterval)
			if !o.check(i > 6) {
				t.Fatal("the link ends, although the router has found its origin failing")
			}
		}
		if _, link := e.Links(); time.Duration(len(o.track(opus)))*tickTime > 2*time.Second || link.Unanswered < 10*time.Second {
			t.Errorf("%d packets of sound were sent, and the link is %+v", len(o.track(opus)), link)
		}

		o.Answered()
		time.Sleep(checkInterval) // so that much is due at once
		e.play(5 * time.Second)
		o.requireAll(e, 0)
		if !slices.IsSortedFunc(o.got, func(a, b rtp.Packet) int { return cmp.Compare(tickOf(a), tickOf(b)) }) {
			t.Error("one track has caught up before the other")
		}

		for range lastChecks {
			o.check(false)
		}
		if o.check(false) {
			t.Error("the link goes on at a healthy origin that answers no check")
		}
	})
}

// SRS may have dropped the session when it comes back.
func TestNextLinkContinuesWhereAnOriginHasStoppedReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, o := startShow(t)
		e.play(time.Second)
		o.check(true)
		e.play(200 * time.Millisecond)

		from := e.ticks
		for range 6 {
			e.wantsKey = true
			e.play(2 * time.Second)
			o.check(true)
		}

		e.links = nil
		e.play(200 * time.Millisecond)
		next := e.connect()
		next.Switch()
		e.play(5 * time.Second)
		next.requireAll(e, from)
	})
}

func TestOriginGetsTheEncodersClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, _ := startShow(t)
		const start = 1000 << 32 // the time of timestamp 0
		time.Sleep(tickTime)
		e.Receive(e.theirKeys.EncryptRTCP(&rtcp.SenderReport{SSRC: soundSSRC, NTPTime: start}), nil)
		e.Receive(e.theirKeys.EncryptRTCP(&rtcp.SenderReport{SSRC: videoSSRC, NTPTime: start + 5<<32, RTPTime: 5 * 90_000}), nil)
		e.play(3 * time.Second)

		next := e.connect()
		next.Prepare()
		e.wantsKey = true
		e.play(time.Second)

		for payloadType, clock := range map[uint8]uint64{opus: 48_000, vp8: 90_000} {
			first := next.track(payloadType)[0]
			reports := slices.DeleteFunc(heardOf[*rtcp.SenderReport](next.reports), func(r *rtcp.SenderReport) bool { return r.SSRC != first.SSRC })
			if len(reports) != 2 || reports[0].RTPTime >= reports[1].RTPTime || reports[1].RTPTime >= first.Timestamp {
				t.Fatalf("reports = %v; want two from before timestamp %d", reports, first.Timestamp)
			}

			for _, r := range reports {
				if want := start + uint64(r.RTPTime)<<32/clock; r.NTPTime != want {
					t.Errorf("timestamp %d at %d; want %d", r.RTPTime, r.NTPTime, want)
				}
			}
		}
	})
}

func TestOriginsFeedbackIsServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, o := startShow(t)
		e.play(time.Second)
		wanted := o.track(vp8)[10]
		sent := len(o.got)

		o.tell(&rtcp.TransportLayerNack{MediaSSRC: wanted.SSRC, Nacks: []rtcp.NackPair{{PacketID: wanted.SequenceNumber}, {PacketID: wanted.SequenceNumber + 500}}})
		if len(o.got) != sent+1 || o.got[sent].SequenceNumber != wanted.SequenceNumber {
			t.Errorf("%d packets are repeated; want the one that was sent", len(o.got)-sent)
		}

		for range 100 {
			o.tell(&rtcp.PictureLossIndication{MediaSSRC: wanted.SSRC})
			o.tell(&rtcp.TransportLayerNack{MediaSSRC: wanted.SSRC, Nacks: []rtcp.NackPair{{PacketID: wanted.SequenceNumber, LostPackets: 0xffff}}})
		}
		e.play(tickTime)
		if requests := len(heardOf[*rtcp.PictureLossIndication](e.heard)); requests != 1 || len(o.got) > 2*sent {
			t.Errorf("%d requests for a key frame, and %d packets after %d; want 1, and at most twice as many", requests, len(o.got), sent)
		}
	})
}

func TestOnlyOneReaderQueuesPackets(t *testing.T) {
	var buffer sendBuffer
	first, second := new(datagram.Sender), new(datagram.Sender)

	if buffer.queueOf(nil) != nil || buffer.queueOf(first) != first || buffer.queueOf(second) != nil || buffer.queueOf(first) != first {
		t.Error("the buffer does not belong to the first reader alone")
	}
}

func TestStoreIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, o := startShow(t)
		e.play(10 * time.Second)
		if kept := time.Duration(len(e.tracks[1].slots)) * tickTime; kept > keepTime+2*tickTime { // both ends count, and it trims one packet later
			t.Errorf("%v of sound are kept at rest", kept)
		}

		o.unanswered = lastChecks
		for range 2 * maxPictures / perFrame {
			e.sendPicture()
		}
		if kept := len(e.tracks[0].slots); kept != maxPictures {
			t.Errorf("%d packets are kept for an origin that hangs; want %d", kept, maxPictures)
		}

		e.sequences[videoSSRC] += 30_000
		e.play(time.Second)
		o.Answered()
		e.play(time.Second)
		if o.gaps(vp8) != 1 || tickOf(o.got[len(o.got)-1]) != e.ticks-1 {
			t.Errorf("%d gaps; want one, and live media", o.gaps(vp8))
		}
	})
}

// FuzzPackets sends authentic packets of any content, from the encoder and from the origin.
func FuzzPackets(f *testing.F) {
	for _, head := range [][]byte{{0x80, vp8}, {0xa0, vp8}, {0x90, rtx}, {0x80, rtx}, {0x80, opus}, {0x80, 102}, {0x80, 200}, {0x81, 205}, {0x81, 206}} {
		for _, number := range []byte{0, 6, 0x7f, 0xff} {
			f.Add(slices.Concat(head, []byte{number, number, 0, 0, 0, 9, 0, 0, 0, videoSSRC}, slices.Repeat([]byte{number}, 16)), number%2 == 0)
		}
	}

	f.Fuzz(func(t *testing.T, plain []byte, isFirst bool) {
		synctest.Test(t, func(t *testing.T) {
			e, o := startShow(t)
			if !isFirst {
				e.play(4 * tickTime)
			}

			for _, encrypt := range []func(*secure.Keys) ([]byte, error){
				func(k *secure.Keys) ([]byte, error) { return k.Out.EncryptRTP(nil, plain, nil) },
				func(k *secure.Keys) ([]byte, error) { return k.Out.EncryptRTCP(nil, plain, nil) },
				func(*secure.Keys) ([]byte, error) { return slices.Clone(plain), nil },
			} {
				if len(plain) <= 2000 { // the relay drops longer ones
					fromEncoder, _ := encrypt(&e.theirKeys)
					e.Receive(fromEncoder, nil)
					fromOrigin, _ := encrypt(&o.theirKeys)
					o.Receive(fromOrigin, nil)
				}
			}

			e.play(4 * tickTime)
			time.Sleep(2 * keepTime)
			e.play(4 * tickTime)
		})
	})
}
