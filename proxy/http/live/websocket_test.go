package live

import (
	"errors"
	"io"
	"slices"
	"testing"

	"srsx/proxy/transport/http1"
)

// masked is a frame as clients send it.
func masked(opcode byte, payload string) []byte {
	mask := [4]byte{1, 2, 3, 4}
	b := append([]byte{0x80 | opcode, 0x80 | byte(len(payload))}, mask[:]...)
	for i := range payload {
		b = append(b, payload[i]^mask[i%4])
	}
	return b
}

func TestSplitPingsAreAnswered(t *testing.T) {
	sent := slices.Concat(masked(opPing, "one"), masked(opPong, "unsolicited"), masked(opPing, ""), masked(1, "text"), masked(opPing, "two"))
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
	for name, c := range map[string]struct {
		b    []byte
		want error
	}{
		"a close":                {masked(opClose, "\x03\xe8"), errClosed},
		"a frame without a mask": {[]byte{0x89, 0, 0, 0, 0, 0}, errWebSocket},
		"a long frame":           {[]byte{0x82, 0xfe, 1, 0, 0, 0}, errWebSocket},
	} {
		if _, err := new(frameReader).receive(c.b); !errors.Is(err, c.want) {
			t.Errorf("%s = %v; want %v", name, err, c.want)
		}
	}
}

func TestCloseCodeSaysWhetherToRetry(t *testing.T) {
	for reason, want := range map[error]string{io.EOF: "\x88\x02\x03\xe9", errClosed: "\x88\x02\x03\xe9", http1.ErrTimeout: "\x88\x02\x03\xf5"} {
		if got := closeFrame(reason); string(got) != want {
			t.Errorf("closeFrame(%v) = %q; want %q", reason, got, want)
		}
	}
}
