package splice

import (
	"bytes"
	"slices"
	"testing"

	"srsx/proxy/media/ts"
)

// tsKeyFrameOf returns a key frame in MPEG-TS. Each packet carries up to size bytes (at most 182) after its
// stuffing (ISO/IEC 13818-1, 2.4.3.4). The kind is the second byte of the delimiter, which each origin chooses.
func tsKeyFrameOf(slice []byte, kind byte, size int) Message {
	header := []byte{0, 0, 1, 0xe0, 0, 0, 0x80, 0x80, 5, 0x21, 0, 1, 0, 1}
	pes := slices.Concat(header, []byte{0, 0, 0, 1, 9, kind}, []byte{0, 0, 0, 1, 0x65}, slice)

	var data []byte
	for part := range slices.Chunk(pes, size) {
		stuffing := bytes.Repeat([]byte{0xff}, ts.PacketSize-6-len(part))
		data = slices.Concat(data, []byte{0x47, 1, 0, 0x30, byte(len(stuffing) + 1), 0}, stuffing, part)
	}

	data[1] |= 0x40 // the first packet starts the unit

	return Message{Type: tsKeyFrame, Data: data}
}

func TestKeyFrameIsRecognizedHoweverAnOriginPacksIt(t *testing.T) {
	slice := bytes.Repeat([]byte("picture"), 200)
	want := signatureOf(tsKeyFrameOf(slice, 0xf0, 182), KeyFrame)

	other := slices.Clone(slice)
	other[len(other)/2]++

	for size := 32; size <= 182; size++ {
		if signatureOf(tsKeyFrameOf(slice, 0x10, size), KeyFrame) != want {
			t.Fatalf("in parts of %d bytes, the same key frame has another signature", size)
		}

		if signatureOf(tsKeyFrameOf(other, 0x10, size), KeyFrame) == want {
			t.Fatalf("in parts of %d bytes, another key frame has the same signature", size)
		}
	}
}
