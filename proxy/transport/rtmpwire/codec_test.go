package rtmpwire_test

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"slices"
	"strconv"
	"testing"

	"srsx/proxy/transport/rtmpwire"
	"srsx/test/kit/mediatest"
)

// decode feeds b in random pieces and returns the messages.
func decode(d *rtmpwire.Decoder, b []byte, random *rand.Rand) (all []rtmpwire.Message, err error) {
	replies := rtmpwire.NewEncoder(128)
	for len(b) > 0 && err == nil {
		n := min(len(b), 1+random.IntN(1<<random.IntN(14)))
		err = d.Decode(b[:n], &replies, func(m *rtmpwire.Message) error {
			m.Body = bytes.Clone(m.Body)
			all = append(all, *m)
			return nil
		})
		b = b[n:]
	}
	return all, err
}

// detach returns a decoder that takes over after a connection has read some messages of b.
func detach(b []byte, count, limit int) (d *rtmpwire.Decoder, read []rtmpwire.Message, rest []byte) {
	input := bytes.NewReader(b)
	conn := rtmpwire.NewConn(readOnly{reader: input}, 0)
	for range count {
		m, _ := conn.ReadMessage()
		own := *m
		own.Body = bytes.Clone(m.Body)
		read = append(read, own)
	}
	decoder, ahead := conn.Detach(limit)
	return &decoder, read, append(ahead, b[len(b)-input.Len():]...)
}

type readOnly struct {
	net.Conn
	reader io.Reader
}

func (c readOnly) Read(b []byte) (int, error) { return c.reader.Read(b) }

func newDecoder() *rtmpwire.Decoder {
	d, _, _ := detach(nil, 0, rtmpwire.MaxMessage)
	return d
}

// mixedChunks returns commands and media in interleaved chunks of changing size.
func mixedChunks() []byte {
	var c mediatest.Chunks
	command := func(name string) mediatest.Message {
		body := rtmpwire.AppendAMF0(nil, name, 1.0, nil, string(bytes.Repeat([]byte{'x'}, 300)))
		return mediatest.Message{CSID: 3, Type: rtmpwire.TypeCommand, StreamID: 1, Body: body}
	}
	video := mediatest.Message{CSID: 6, Type: rtmpwire.TypeVideo, StreamID: 1, Body: make([]byte, 5000)}
	audio := mediatest.Message{CSID: 400, Type: rtmpwire.TypeAudio, StreamID: 1, Body: make([]byte, 200)}
	c.Send(0, 0xffffff, video)
	c.Send(1, 40, video)
	rest := c.Start(0, 0, command("first"))
	v := c.Start(1, 40, video)
	for len(rest) > 0 {
		rest = c.Continue(3, rest)
		v = c.Continue(6, v)
	}
	c.SetChunkSize(20)
	for len(v) > 0 {
		v = c.Continue(6, v)
	}
	c.Start(0, 0, command("given up"))
	c.Send(0, 0, mediatest.Message{CSID: 2, Type: rtmpwire.TypeAbort, Body: []byte{0, 0, 0, 3}})
	c.Send(0, 0, audio)
	c.Send(0, 0, command("second"))
	c.SetChunkSize(60000)
	c.Send(0, 0, video)
	c.Send(0, 0, command("third"))
	return c.Bytes()
}

func isControl(m rtmpwire.Message) bool { return m.Type <= rtmpwire.TypePeerBandwidth }

func isSame(a, b rtmpwire.Message) bool {
	return a.Type == b.Type && a.Timestamp == b.Timestamp && a.StreamID == b.StreamID && bytes.Equal(a.Body, b.Body)
}

// Some messages are incomplete when another one has been read.
func TestDecoderTakesOverAfterAnyMessage(t *testing.T) {
	b := mixedChunks()
	want, _ := readAll(t, b)
	want = slices.DeleteFunc(want, isControl)
	for seed := range 200 {
		d, got, rest := detach(b, seed%len(want), rtmpwire.MaxMessage)
		after, err := decode(d, rest, rand.New(rand.NewPCG(uint64(seed), 0)))
		got = append(got, after...)
		if err != nil || !slices.EqualFunc(got, want, isSame) {
			t.Fatalf("seed %d: %d of %d messages, %v", seed, len(got), len(want), err)
		}
	}
}

func TestDecoderRefusesLargeMessagesAtTheirHeader(t *testing.T) {
	const header = 12 // bytes
	for kind, limit := range map[uint8]int{rtmpwire.TypeVideo: 1 << 20, rtmpwire.TypeCommand: rtmpwire.MaxMessage} {
		d, _, _ := detach(nil, 0, limit)
		b := (&rtmpwire.Message{CSID: 3, Type: kind, Body: make([]byte, 1<<20+1)}).AppendChunks(nil, 128)
		if err := d.Decode(b[:header], nil, nil); !errors.Is(err, rtmpwire.ErrMessageSize) {
			t.Errorf("type %d: %v; want %v", kind, err, rtmpwire.ErrMessageSize)
		}
	}
}

// A frame that waits for its last chunk must not keep the buffer of a larger one.
func TestIncompleteMessagesHoldLittleMemory(t *testing.T) {
	frame := func(size int) []byte {
		return (&rtmpwire.Message{CSID: 6, Type: rtmpwire.TypeVideo, Body: make([]byte, size)}).AppendChunks(nil, 128)
	}
	input := append(frame(200<<10), frame(2 << 10)[:1000]...)
	decoders := make([]*rtmpwire.Decoder, 500)
	heap := func() int {
		runtime.GC()
		runtime.GC() // empties the pools
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	before := heap()
	for i := range decoders {
		decoders[i] = newDecoder()
		if err := decoders[i].Decode(input, nil, func(*rtmpwire.Message) error { return nil }); err != nil {
			t.Fatal(err)
		}
	}
	if each := (heap() - before) / len(decoders); each > 8<<10 {
		t.Errorf("a decoder holds %d bytes; want little more than its 1,000", each)
	}
	runtime.KeepAlive(decoders)
}

// A decoder must agree with a reader on any input.
func FuzzDecoder(f *testing.F) {
	f.Add(mixedChunks(), uint64(1))
	f.Add(slices.Concat([]byte{3, 0xff, 0xff, 0xff, 0, 0, 130, rtmpwire.TypeCommand, 0, 0, 0, 0, 1, 0, 0, 0}, make([]byte, 128), []byte{3<<6 | 3, 7, 7}), uint64(1))
	f.Fuzz(func(t *testing.T, b []byte, seed uint64) {
		d := newDecoder()
		got, _ := decode(d, b, rand.New(rand.NewPCG(seed, 0)))
		want, _ := readAll(t, b)
		got = slices.DeleteFunc(got, isControl)
		want = slices.DeleteFunc(want, isControl)
		if n := min(len(got), len(want)); !slices.EqualFunc(got[:n], want[:n], isSame) {
			t.Error("a reader reads other messages")
		}
	})
}

// BenchmarkCodec carries a frame of 8 KB, in chunks as encoders make them.
func BenchmarkCodec(b *testing.B) {
	for _, chunk := range []int{128, 4096, 60000} {
		b.Run(strconv.Itoa(chunk), func(b *testing.B) {
			d := newDecoder()
			out := rtmpwire.NewEncoder(rtmpwire.LargeChunkSize)
			var size mediatest.Chunks
			size.SetChunkSize(uint32(chunk))
			_ = d.Decode(size.Bytes(), &out, nil)
			frame := (&rtmpwire.Message{CSID: 6, Type: rtmpwire.TypeVideo, Body: make([]byte, 8<<10)}).AppendChunks(nil, chunk)
			b.ReportAllocs()
			for b.Loop() {
				if err := d.Decode(frame, &out, func(m *rtmpwire.Message) error { out.Queue(m); return nil }); err != nil {
					b.Fatal(err)
				}
				out.Flush(func([]byte) {})
			}
		})
	}
}
