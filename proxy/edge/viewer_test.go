package edge_test

import (
	"errors"
	"io"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy/edge"
	"srsx/proxy/transport/listen"
	"srsx/test/kit/proxytest"
)

func message(kind uint8, at uint32, head ...byte) edge.Message {
	return edge.Message{Type: kind, Timestamp: at, Data: append(head, 0, 0, 0, 0)}
}

func TestLateViewerGetsWhatItNeeds(t *testing.T) {
	meta := edge.Message{Type: 18, Data: []byte("\x02\x00\x0aonMetaData\x05")}
	text := edge.Message{Type: 18, Timestamp: 50, Data: []byte("\x02\x00\x0aonTextData\x05")}
	avc := message(9, 0, 0x17, 0)
	aac := message(8, 0, 0xaf, 0)
	avcKey := message(9, 40, 0x17, 1)
	avcFrame := message(9, 80, 0x27, 1)
	avcEnd := message(9, 90, 0x17, 2)
	hevc := message(9, 0, 0x90, 'h', 'v', 'c', '1')
	hevcKey := message(9, 40, 0x91, 'h', 'v', 'c', '1')
	hevcKeyX := message(9, 40, 0x93, 'h', 'v', 'c', '1')
	hevcFrame := message(9, 80, 0xa3, 'h', 'v', 'c', '1')
	hevcEnd := message(9, 90, 0x92, 'h', 'v', 'c', '1')
	opus := message(8, 0, 0x90, 'O', 'p', 'u', 's')
	opusFrame := message(8, 45, 0x91, 'O', 'p', 'u', 's')
	second := func(packet, content byte) edge.Message {
		return message(9, 40, 0x96, packet, 'h', 'v', 'c', '1', 1, content)
	}
	colours := message(9, 0, 0x94, 'h', 'v', 'c', '1')
	sound := message(8, 45, 0xaf, 1)
	h263Key := message(9, 40, 0x12)
	h263Frame := message(9, 80, 0x22)
	for name, test := range map[string]struct{ sent, want []edge.Message }{
		"AVC and AAC": {
			[]edge.Message{meta, avc, aac, avcFrame, avcKey, sound, avcFrame}, []edge.Message{meta, avc, aac, avcKey, sound, avcFrame},
		},
		"the end of a sequence is no key frame": {
			[]edge.Message{avc, avcKey, avcFrame, avcEnd}, []edge.Message{avc, avcKey, avcFrame, avcEnd},
		},
		"HEVC and Opus": {
			[]edge.Message{hevc, opus, hevcFrame, hevcKey, opusFrame, hevcKeyX, hevcFrame, hevcEnd},
			[]edge.Message{hevc, opus, hevcKeyX, hevcFrame, hevcEnd},
		},
		"each of two tracks has its header": {
			[]edge.Message{hevc, second(0, 1), colours, second(0, 2), hevcKey, second(1, 3), hevcFrame},
			[]edge.Message{hevc, colours, second(0, 2), hevcKey, second(1, 3), hevcFrame},
		},
		"data that is no metadata stays where it was": {
			[]edge.Message{meta, avc, avcKey, text, avcFrame}, []edge.Message{meta, avc, avcKey, text, avcFrame},
		},
		"sound alone":               {[]edge.Message{meta, aac, sound, sound}, []edge.Message{meta, aac, sound}},
		"video without a header":    {[]edge.Message{h263Key, h263Frame, sound}, []edge.Message{h263Key, h263Frame, sound}},
		"nothing but what is short": {[]edge.Message{{Type: 9}, {Type: 8}, {Type: 18}, {Type: 9, Data: []byte{0x17}}}, nil},
		"changed headers":           {[]edge.Message{avc, avcKey, message(9, 0, 0x17, 0, 9), avcKey}, []edge.Message{message(9, 0, 0x17, 0, 9), avcKey}},
	} {
		t.Run(name, func(t *testing.T) {
			h := edge.NewHub(0)
			p, err := h.Publish("s")
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range test.sent {
				p.Write(m)
			}
			v := play(t, h)
			p.Close() // so that Next returns even without messages
			var got []edge.Message
			batch, err := v.Next(t.Context())
			for ; err == nil; batch, err = v.Next(t.Context()) {
				got = append(got, batch...)
			}
			same := func(a, b edge.Message) bool {
				return a.Type == b.Type && a.Timestamp == b.Timestamp && string(a.Data) == string(b.Data)
			}
			if !errors.Is(err, io.EOF) || !slices.EqualFunc(got, test.want, same) {
				t.Errorf("got %v, then %v; want %v", got, err, test.want)
			}
		})
	}
}

func TestViewerThatLaggedStillHasItsHeaders(t *testing.T) {
	h := edge.NewHub(0)
	p := publish(t, h)
	v := play(t, h) // its first Next comes late
	for n := range 2*group + 5 {
		p.Write(frame(n, 400<<10))
	}
	batch := next(t, v)
	for i, want := range head() {
		if string(batch[i].Data) != string(want.Data) {
			t.Fatalf("message %d is %q; want the header %q", i, batch[i].Data, want.Data)
		}
	}
	if first := batch[len(head())]; first.Data[0] != 0x17 {
		t.Errorf("then comes a frame of kind %#x; want a key frame", first.Data[0])
	}
}

// Neither endless headers nor an endless group may grow without bound.
func TestPublisherCannotFillMemory(t *testing.T) {
	for name, write := range map[string]func(n int) edge.Message{
		"headers": func(int) edge.Message {
			return edge.Message{Type: 9, Data: append([]byte{0x17, 0}, make([]byte, 64<<10)...)}
		},
		"a group without end": func(int) edge.Message {
			return edge.Message{Type: 9, Data: append([]byte{byte(0x27), 1}, make([]byte, 64<<10)...)}
		},
		"frames of one time": func(n int) edge.Message { m := frame(n, 64<<10); m.Timestamp = 0; return m },
	} {
		t.Run(name, func(t *testing.T) {
			h := edge.NewHub(0)
			p := publish(t, h)
			p.Write(frame(0, 100))
			v := play(t, h)
			before := proxytest.Measure(t)
			for n := range 750 { // twice the bound
				p.Write(write(n))
			}
			const bound = 16<<20 + 8<<20 // bytes: the group, and the viewer's queue
			if now := proxytest.Measure(t); now.Heap > before.Heap+bound {
				t.Errorf("holds %d bytes", now.Heap-before.Heap)
			}
			runtime.KeepAlive(v)
			runtime.KeepAlive(p)
		})
	}
}

// Writes dominate the cost, so most video frames go in pairs. The last frame of a write is never
// delayed, which makes more than half of all frames.
func TestMergeWindowBatchesFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := edge.NewHub(63 * time.Millisecond) // as -edge-merge has it
		p := publish(t, h)
		v := play(t, h)
		writes := 0
		go func() {
			for {
				if _, err := v.Next(t.Context()); err != nil {
					return
				}
				writes++
			}
		}()
		const pictures = 600
		for n := range pictures {
			p.Write(frame(n, 100))
			synctest.Wait()
			before := writes
			time.Sleep(time.Second / 60)
			p.Write(edge.Message{Type: 8, Data: []byte{0xaf, 1}})
			time.Sleep(time.Second / 60)
			synctest.Wait()
			if writes != before {
				t.Fatalf("something went without a picture after picture %d", n)
			}
		}
		if writes <= pictures/2 || writes > pictures*54/100 {
			t.Errorf("%d writes for %d pictures; want 1.9 in each", writes, pictures)
		}
	})
}

func TestEndedViewerDoesNotGetTheNextPublisher(t *testing.T) {
	h := edge.NewHub(0)
	p := publish(t, h)
	v := play(t, h)
	next(t, v)
	p.Close()
	publish(t, h).Write(frame(0, 100))
	if batch, err := v.Next(t.Context()); !errors.Is(err, io.EOF) {
		t.Errorf("Next = %d messages, %v; want io.EOF", len(batch), err)
	}
	p.Write(frame(1, 100)) // dropped: p is closed
	if got := next(t, play(t, h)); len(got) != len(head())+1 {
		t.Errorf("a new viewer gets %d messages; want the %d of the new publisher", len(got), len(head())+1)
	}
}

// A stream with a low bitrate never reaches the byte limit.
func TestLagIsBoundedByTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := edge.NewHub(0)
		p := publish(t, h)
		v := play(t, h)
		next(t, v)
		for n := range 12 * 25 {
			p.Write(frame(n, 10))
			time.Sleep(40 * time.Millisecond)
		}
		first := next(t, v)[0]
		if first.Data[0] != 0x17 || first.Timestamp < 7000 {
			t.Errorf("after 12 s the viewer goes on at %d, kind %#x; want a key frame of the last seconds", first.Timestamp, first.Data[0])
		}
		p.Close()
	})
}

// TCP resumes up to twice as late as the network.
func TestViewerOutlivesAnOutage(t *testing.T) {
	for name, test := range map[string]struct {
		frameSize int
		skips     bool
	}{
		"4 Mbit/s":  {20_000, false},
		"25 Mbit/s": {125_000, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := edge.NewHub(0)
			h.MaxLag = listen.WriteTimeout
			p := publish(t, h)
			defer p.Close()
			v := play(t, h)
			p.Write(frame(0, test.frameSize))
			next(t, v)

			const frames = 28 * 25
			for n := range frames {
				p.Write(frame(1+n, test.frameSize))
				time.Sleep(40 * time.Millisecond)
			}

			if got := len(next(t, v)); (got < frames) != test.skips {
				t.Errorf("%s: the viewer goes on with %d of %d frames", name, got, frames)
			}
		})
	}
}

// At 25 Mbit/s, a GOP of 4 s is most of the byte limit, and TCP needs seconds to get fast on a long link.
func TestCachedGroupIsNotCountedAsLag(t *testing.T) {
	const frameSize = 500_000 // a group has 12.5 MB

	for name, test := range map[string]struct {
		cachedFrames, laterFrames int
		skips                     bool
	}{
		"15 MB since it came":                            {group, 30, false},
		"20 MB since it came":                            {group, 40, true},
		"first viewer, who waits for the origin's cache": {0, group + 30, false},
	} {
		t.Run(name, func(t *testing.T) {
			h := edge.NewHub(0)
			h.MaxLag = time.Hour
			p := publish(t, h)
			for n := range test.cachedFrames {
				p.Write(frame(n, frameSize))
			}

			v := play(t, h)
			for n := range test.laterFrames {
				p.Write(frame(test.cachedFrames+n, frameSize))
			}

			first := next(t, v)[len(head())]
			if skipped := first.Timestamp > 0; skipped != test.skips {
				t.Errorf("the viewer starts at %d ms; want a skip: %t", first.Timestamp, test.skips)
			}
		})
	}
}
