package live

import (
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/gobwas/ws"

	"srsx/proxy/transport/http1"
)

// masked is a frame as clients send it.
func masked(opcode ws.OpCode, payload string) []byte {
	mask := [4]byte{1, 2, 3, 4}
	b := append([]byte{0x80 | byte(opcode), 0x80 | byte(len(payload))}, mask[:]...)
	for i := range payload {
		b = append(b, payload[i]^mask[i%4])
	}
	return b
}

func TestSplitPingsAreAnswered(t *testing.T) {
	sent := slices.Concat(masked(ws.OpPing, "one"), masked(ws.OpPong, "unsolicited"), masked(ws.OpPing, ""), masked(1, "text"), masked(ws.OpPing, "two"))
	const want = "\x8a\x03one\x8a\x00\x8a\x03two"
	for _, piece := range []int{1, 3, 7, len(sent)} {
		var p frameReader
		var got []byte
		for b := range slices.Chunk(slices.Clone(sent), piece) {
			answer, err := p.receive(b)
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, answer...)
		}
		if string(got) != want {
			t.Errorf("answers to pieces of %d = %q; want %q", piece, got, want)
		}
	}
}

func TestMessagesOfAnySizeAreDiscarded(t *testing.T) {
	sent := slices.Concat(
		[]byte{0x82, 0xfe, 1, 0, 1, 2, 3, 4}, make([]byte, 256),
		[]byte{0x02, 0xff, 0, 0, 0, 0, 0, 1, 0, 0, 1, 2, 3, 4}, make([]byte, 1<<16),
		masked(ws.OpPing, "between fragments"), masked(ws.OpContinuation, "end"), masked(ws.OpPing, "after"),
	)
	for _, piece := range []int{1, 5, 512, len(sent)} {
		var r frameReader
		var got []byte
		for b := range slices.Chunk(slices.Clone(sent), piece) {
			answer, err := r.receive(b)
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, answer...)
		}
		if want := "\x8a\x11between fragments\x8a\x05after"; string(got) != want {
			t.Errorf("answers to pieces of %d = %q; want %q", piece, got, want)
		}
	}
}

func TestCloseFrameAnswersWhatTheClientSent(t *testing.T) {
	for name, c := range map[string]struct {
		sent []byte
		code uint16
	}{
		"a close":                       {masked(ws.OpClose, "\x03\xe8bye"), 1000},
		"a close without a code":        {masked(ws.OpClose, ""), 1000},
		"a private code":                {masked(ws.OpClose, "\x0f\xa0"), 4000},
		"half a code":                   {masked(ws.OpClose, "\x03"), 1002},
		"a code that is never sent":     {masked(ws.OpClose, "\x03\xed"), 1002},
		"a reason that is no text":      {masked(ws.OpClose, "\x03\xe8\xff"), 1007},
		"no mask":                       {[]byte{0x89, 0}, 1002},
		"a reserved bit":                {[]byte{0xc1, 0x80}, 1002},
		"an unknown data opcode":        {masked(3, ""), 1002},
		"an unknown control opcode":     {masked(11, ""), 1002},
		"a fragmented ping":             {[]byte{0x09, 0x80}, 1002},
		"a long ping":                   {[]byte{0x89, 0xfe}, 1002},
		"a negative length":             {[]byte{0x82, 0xff, 0x80, 0, 0, 0, 0, 0, 0, 0, 1, 2, 3, 4}, 1002},
		"a continuation of nothing":     {masked(ws.OpContinuation, ""), 1002},
		"a message inside of a message": {append([]byte{0x01, 0x80, 1, 2, 3, 4}, masked(ws.OpText, "")...), 1002},
	} {
		_, err := new(frameReader).receive(c.sent)
		if got := binary.BigEndian.Uint16(closeFrame(err)[2:]); got != c.code {
			t.Errorf("%s: %v, code %d; want %d", name, err, got, c.code)
		}
	}
}

func TestCloseCodeSaysWhetherToRetry(t *testing.T) {
	for reason, want := range map[error]string{io.EOF: "\x88\x02\x03\xe9", http1.ErrTimeout: "\x88\x02\x03\xf5"} {
		if got := closeFrame(reason); string(got) != want {
			t.Errorf("closeFrame(%v) = %q; want %q", reason, got, want)
		}
	}
}

// The result must not depend on how the bytes are split, and the reader keeps at most one control frame.
func FuzzFrameReader(f *testing.F) {
	f.Add(slices.Concat(masked(ws.OpPing, "a"), []byte{0x82, 0xfe, 0, 1, 1, 2, 3, 4, 5}, masked(ws.OpClose, "\x03\xe8")))
	f.Fuzz(func(t *testing.T, sent []byte) {
		want, wantErr := new(frameReader).receive(sent)
		var r frameReader
		var got []byte
		var err error
		for i := 0; i < len(sent) && err == nil; i++ {
			var answer []byte
			answer, err = r.receive(sent[i : i+1])
			got = append(got, answer...)
			if len(r.partial) > 2+4+125 {
				t.Fatalf("keeps %d bytes", len(r.partial))
			}
		}
		if !errors.Is(err, wantErr) || (err == nil && !slices.Equal(got, want)) {
			t.Errorf("byte by byte: %q, %v; at once: %q, %v", got, err, want, wantErr)
		}
	})
}
