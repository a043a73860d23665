package wire_test

import (
	"bytes"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"testing"

	"srsx/proxy/rtmp/wire"
	"srsx/test/mediatest"
)

// follower follows from the first chunk of a connection.
func follower(filter func(*wire.Message) (bool, error)) *wire.Follower {
	near, far := net.Pipe()
	_ = near.Close()
	_ = far.Close()
	f, _ := wire.NewConn(near, 0).Follow(filter)
	return &f
}

// follow feeds b in random pieces, as a relay does, and returns the bytes that passed.
func follow(f *wire.Follower, b []byte, random *rand.Rand) (passed []byte, err error) {
	var held []byte
	for len(b) > 0 {
		n := min(len(b), 1+random.IntN(1<<random.IntN(12)))
		held = append(held, b[:n]...)
		b = b[n:]
		pass, err := f.Follow(held)
		passed = append(passed, held[:pass]...)
		held = held[pass:]
		if err != nil {
			return passed, err
		}
	}
	return passed, nil
}

// commands returns the commands among messages.
func commands(all []wire.Message) (bodies [][]byte) {
	for _, m := range all {
		if m.Type == wire.TypeCommand || m.Type == wire.TypeCommandAMF3 {
			bodies = append(bodies, m.Body)
		}
	}
	return bodies
}

// mixedChunks returns commands and media in interleaved chunks of changing size.
func mixedChunks() []byte {
	var c mediatest.Chunks
	command := func(name string) mediatest.Message {
		body := wire.AppendAMF0(nil, name, 1.0, nil, string(bytes.Repeat([]byte{'x'}, 300)))
		return mediatest.Message{CSID: 3, Type: wire.TypeCommand, StreamID: 1, Body: body}
	}
	video := mediatest.Message{CSID: 6, Type: wire.TypeVideo, StreamID: 1, Body: make([]byte, 5000)}
	audio := mediatest.Message{CSID: 400, Type: wire.TypeAudio, StreamID: 1, Body: make([]byte, 200)}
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
	c.Send(0, 0, mediatest.Message{CSID: 2, Type: wire.TypeAbort, Body: []byte{0, 0, 0, 3}})
	c.Send(0, 0, audio)
	c.Send(0, 0, command("second"))
	c.SetChunkSize(60000)
	c.Send(0, 0, video)
	c.Send(0, 0, command("third"))
	return c.Bytes()
}

func TestFollowerSeesTheCommandsAndChangesNothing(t *testing.T) {
	b := mixedChunks()
	for seed := range uint64(200) {
		var names []string
		f := follower(func(m *wire.Message) (bool, error) {
			names = append(names, wire.CommandName(m))
			return true, nil
		})
		passed, err := follow(f, b, rand.New(rand.NewPCG(seed, 0)))
		if err != nil || !bytes.Equal(passed, b) {
			t.Fatalf("seed %d: %d of %d bytes passed, %v", seed, len(passed), len(b), err)
		}
		if len(names) != 3 || names[0] != "first" || names[1] != "second" || names[2] != "third" {
			t.Fatalf("seed %d: saw %q", seed, names)
		}
		if media := f.Media(); media != 4*5000+200 {
			t.Errorf("seed %d: %d bytes of media; want 20200", seed, media)
		}
	}
}

func TestFollowerMasksRejectedCommands(t *testing.T) {
	b := mixedChunks()
	for seed := range uint64(200) {
		f := follower(func(m *wire.Message) (bool, error) { return wire.CommandName(m) != "second", nil })
		passed, err := follow(f, bytes.Clone(b), rand.New(rand.NewPCG(seed, 0)))
		want := bytes.Replace(b, []byte("second"), []byte("------"), 1)
		if err != nil || !bytes.Equal(passed, want) {
			t.Fatalf("seed %d: other bytes passed, or %v", seed, err)
		}
	}
}

// BenchmarkFollower follows a frame of 8 KB in chunks as encoders make them.
func BenchmarkFollower(b *testing.B) {
	for _, chunk := range []uint32{128, 4096, 60000} {
		b.Run(strconv.Itoa(int(chunk)), func(b *testing.B) {
			var c mediatest.Chunks
			c.SetChunkSize(chunk)
			start := len(c.Bytes())
			c.Send(0, 0, mediatest.Message{CSID: 6, Type: wire.TypeVideo, StreamID: 1, Body: make([]byte, 8<<10)})
			f := follower(func(*wire.Message) (bool, error) { return true, nil })
			if _, err := f.Follow(c.Bytes()); err != nil {
				b.Fatal(err)
			}
			frame := c.Bytes()[start:]
			b.SetBytes(int64(len(frame)))
			b.ReportAllocs()
			for b.Loop() {
				if pass, err := f.Follow(frame); pass != len(frame) || err != nil {
					b.Fatal(pass, err)
				}
			}
		})
	}
}

// A follower must agree with a reader on any input.
func FuzzFollower(f *testing.F) {
	f.Add(mixedChunks(), uint64(1))
	f.Add(slices.Concat([]byte{3, 0xff, 0xff, 0xff, 0, 0, 130, wire.TypeCommand, 0, 0, 0, 0, 1, 0, 0, 0}, make([]byte, 128), []byte{3<<6 | 3, 7, 7}), uint64(1))
	f.Fuzz(func(t *testing.T, b []byte, seed uint64) {
		var seen [][]byte
		follows := follower(func(m *wire.Message) (bool, error) {
			seen = append(seen, m.Body)
			return true, nil
		})
		passed, _ := follow(follows, b, rand.New(rand.NewPCG(seed, 0)))
		if !bytes.HasPrefix(b, passed) {
			t.Fatal("other bytes passed than came")
		}
		all, _ := readAll(t, b)
		read := commands(all)
		for i := range min(len(read), len(seen)) {
			if !bytes.Equal(read[i], seen[i]) {
				t.Fatalf("command %d is %q; a reader reads %q", i, seen[i], read[i])
			}
		}
		// Only a reader sees EOF. It may complete a last command where a follower still waits for
		// an extended timestamp.
		waits := len(passed) < len(b)
		if missed := len(read) - len(seen); missed > 1 || (missed == 1 && !waits) {
			t.Errorf("saw %d commands; a reader reads %d", len(seen), len(read))
		}
	})
}
