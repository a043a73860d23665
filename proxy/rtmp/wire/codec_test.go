package wire_test

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"srsx/proxy/rtmp/wire"
)

// decode feeds b in random pieces and returns the messages.
func decode(d *wire.Decoder, b []byte, random *rand.Rand) (all []wire.Message, err error) {
	replies := wire.NewEncoder(128)
	for len(b) > 0 && err == nil {
		n := min(len(b), 1+random.IntN(1<<random.IntN(14)))
		err = d.Decode(b[:n], &replies, func(m *wire.Message) error {
			m.Body = bytes.Clone(m.Body)
			all = append(all, *m)
			return nil
		})
		b = b[n:]
	}
	return all, err
}

func passAll(*wire.Message) (bool, error) { return true, nil }

func isControl(m wire.Message) bool { return m.Type <= wire.TypePeerBandwidth }

func isSame(a, b wire.Message) bool {
	return a.Type == b.Type && a.Timestamp == b.Timestamp && a.StreamID == b.StreamID && bytes.Equal(a.Body, b.Body)
}

func TestDecoderTakesOverAtAnyByte(t *testing.T) {
	b := mixedChunks()
	want, _ := readAll(t, b)
	want = slices.DeleteFunc(want, isControl)
	for cut := 0; cut < len(b); cut += 13 {
		random := rand.New(rand.NewPCG(uint64(cut), 0))
		f := follower(passAll)
		f.HoldMedia()
		passed, _ := f.Follow(b[:cut])
		if _, err := readAll(t, b[:passed]); errors.Is(err, io.ErrUnexpectedEOF) {
			t.Fatalf("cut at %d: a torn message passed", cut)
		}
		f.Finish()
		more, _ := f.Follow(b[passed:])
		got, _ := readAll(t, b[:passed+more])
		d, rest := f.Decoder(b[passed+more:])
		after, err := decode(d, rest, random)
		got = slices.DeleteFunc(append(got, after...), isControl)
		if err != nil || !slices.EqualFunc(got, want, isSame) {
			t.Fatalf("cut at %d: %d of %d messages, %v", cut, len(got), len(want), err)
		}

		f = follower(passAll) // the receiver has died
		passed, _ = f.Follow(b[:cut])
		d, rest = f.Decoder(b[passed:])
		after, err = decode(d, rest, random)
		if err != nil || len(after) == 0 {
			t.Fatalf("abrupt cut at %d: %d messages, %v", cut, len(after), err)
		}
		for _, m := range after {
			if !slices.ContainsFunc(want, func(sent wire.Message) bool { return isSame(m, sent) }) {
				t.Fatalf("abrupt cut at %d: a torn message of %d bytes", cut, len(m.Body))
			}
		}
	}
}

// A decoder must agree with a reader on any input.
func FuzzDecoder(f *testing.F) {
	f.Add(mixedChunks(), uint64(1))
	f.Fuzz(func(t *testing.T, b []byte, seed uint64) {
		d, _ := follower(nil).Decoder(nil)
		got, _ := decode(d, b, rand.New(rand.NewPCG(seed, 0)))
		want, _ := readAll(t, b)
		got = slices.DeleteFunc(got, isControl)
		want = slices.DeleteFunc(want, isControl)
		if n := min(len(got), len(want)); !slices.EqualFunc(got[:n], want[:n], isSame) {
			t.Error("a reader reads other messages")
		}
	})
}

// BenchmarkCodec is BenchmarkFollower for a session that has changed origins.
func BenchmarkCodec(b *testing.B) {
	for _, chunk := range []int{128, 4096, 60000} {
		b.Run(strconv.Itoa(chunk), func(b *testing.B) {
			d, _ := follower(nil).Decoder(nil)
			in := wire.NewEncoder(chunk)
			out := wire.NewEncoder(wire.LargeChunkSize)
			in.Flush(func(size []byte) { _ = d.Decode(size, &out, nil) })
			frame := (&wire.Message{CSID: 6, Type: wire.TypeVideo, Body: make([]byte, 8<<10)}).AppendChunks(nil, chunk)
			b.ReportAllocs()
			for b.Loop() {
				if err := d.Decode(frame, &out, func(m *wire.Message) error { out.Queue(m); return nil }); err != nil {
					b.Fatal(err)
				}
				out.Flush(func([]byte) {})
			}
		})
	}
}
