package loadtest

import (
	"slices"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
)

const testFrame = 1000 // bytes

// received feeds all to a session, piece bytes at a time.
func received(tb testing.TB, d decoder, all []byte, piece int) Tally {
	tb.Helper()
	s := newSession(Play, 7, &meter{})
	s.decoder = d
	buffer := make([]byte, 128<<10)
	for b := range slices.Chunk(all, piece) {
		before := copy(buffer, s.rest)
		n := copy(buffer[before:], b)
		if err := s.decode(buffer[:before+n], before); err != nil {
			tb.Fatalf("in pieces of %d: %v", piece, err)
		}
	}
	return s.meter.take()
}

// sent returns frames in wire format.
func sent(p *packet, frames int) (all []byte) {
	s := newSession(Play, 7, &meter{})
	for range frames {
		all = append(all, p.mark(s, time.Now())...)
	}
	return all
}

// rechunked splits RTMP messages as a relay may: into 128-byte chunks with short headers,
// interleaved with other messages.
func rechunked(all []byte, size int) []byte {
	var c mediatest.Chunks
	for i, unit := range slices.Collect(slices.Chunk(all, size)) {
		m := mediatest.Message{CSID: 7, Type: typeVideo, StreamID: 1, Body: unit[len(unit)-testFrame:]}
		format := byte(min(i, 1))
		rest := c.Start(format, 33, m)
		for len(rest) > 0 {
			c.Send(0, 0, mediatest.Message{CSID: 4, Type: mediatest.TypeData, StreamID: 1, Body: []byte{2, 0, 0}})
			rest = c.Continue(7, rest)
		}
	}
	return c.Bytes()
}

func TestDecodersHandleAnyFragmentation(t *testing.T) {
	const frames = 12
	rtmp := rtmpPacket(newFrame(testFrame), 1)
	flv := flvPacket(newFrame(testFrame), 1)
	plain := sent(rtmp, frames)
	var start mediatest.Chunks
	start.SetChunkSize(60000)
	chunked := "d\r\n" + flvStart + "\r\n" + string(sent(flv, frames)) + "0\r\n\r\n"
	for name, c := range map[string]struct {
		decoder func() decoder
		all     []byte
	}{
		"one chunk a frame": {func() decoder { return newRTMPDecoder() }, append(start.Bytes(), plain...)},
		"small chunks":      {func() decoder { return newRTMPDecoder() }, rechunked(plain, len(rtmp.bytes))},
		"chunked FLV":       {func() decoder { return &flvDecoder{chunked: true} }, []byte(chunked)},
	} {
		for _, piece := range []int{1, 7, 333, 1 << 16} {
			got := received(t, c.decoder(), c.all, piece)
			if got.Frames != frames || got.Bytes != frames*testFrame || got.Lost+got.Bad > 0 {
				t.Errorf("%s in pieces of %d = %d frames, %d bytes, %d lost, %d bad; want %d whole ones",
					name, piece, got.Frames, got.Bytes, got.Lost, got.Bad, frames)
			}
		}
	}
}

func TestLostAndCorruptFramesAreCounted(t *testing.T) {
	p := rtmpPacket(newFrame(100), 1) // a frame in the chunk size that holds before any other
	all := sent(p, 10)
	size := len(p.bytes)
	for name, c := range map[string]struct {
		corrupt   func(b []byte) []byte
		lost, bad int
	}{
		"nothing":       {func(b []byte) []byte { return b }, 0, 0},
		"two left out":  {func(b []byte) []byte { return slices.Delete(b, 3*size, 5*size) }, 2, 0},
		"a byte is off": {func(b []byte) []byte { b[4*size+50]++; return b }, 1, 1},
		"twice":         {func(b []byte) []byte { return slices.Insert(b, 4*size, b[3*size:4*size]...) }, 0, 1},
		"of another stream": {func(b []byte) []byte {
			other := newSession(Play, 8, &meter{})
			return slices.Insert(b, 4*size, p.mark(other, time.Now())...)
		}, 0, 1},
	} {
		got := received(t, newRTMPDecoder(), c.corrupt(slices.Clone(all)), 1000)
		if got.Lost != c.lost || got.Bad != c.bad {
			t.Errorf("%s = %d lost, %d bad; want %d, %d", name, got.Lost, got.Bad, c.lost, c.bad)
		}
	}
}
