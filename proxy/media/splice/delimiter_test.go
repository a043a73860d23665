package splice

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"
)

func pictureWithUnits(sizes ...int) Message {
	data := []byte{0x17, 1, 0, 0, 0}
	for _, size := range sizes {
		data = binary.BigEndian.AppendUint32(data, uint32(size))
		data = append(data, bytes.Repeat([]byte{0x65}, size)...)
	}
	return Message{Type: Video, Data: data}
}

func TestOnlyAPictureThatLooksLikeAnnexBGetsADelimiter(t *testing.T) {
	for size, want := range map[int]bool{255: false, 256: true, 400: true, 511: true, 512: false, 1 << 16: false} {
		m := pictureWithUnits(size, 30)
		delimited := slices.Concat(m.Data[:5], []byte{0, 0, 0, 2, 9, 0xf0}, m.Data[5:])
		got := Unambiguous(m)
		if bytes.Equal(got, delimited) != want || bytes.Equal(got, m.Data) == want {
			t.Errorf("a first unit of %d bytes gives % x; want a delimiter: %t", size, got[:12], want)
		}
	}
	annexB := Message{Type: Video, Data: append([]byte{0x17, 1, 0, 0, 0, 0, 0, 1}, bytes.Repeat([]byte{0x65}, 900)...)}
	if !bytes.Equal(Unambiguous(annexB), annexB.Data) {
		t.Error("a picture in annex B was changed")
	}
}

func TestAddedUnitsDoNotHideAPictureFromTheOtherFeed(t *testing.T) {
	plain := pictureWithUnits(400)
	withSets := slices.Concat(plain.Data[:avcHeaderSize], []byte("\x00\x00\x00\x02\x67S\x00\x00\x00\x02\x68P"), plain.Data[avcHeaderSize:])
	for name, data := range map[string][]byte{"a delimiter": Unambiguous(plain), "parameter sets": withSets} {
		if signatureOf(Message{Type: Video, Data: data}, KeyFrame) != signatureOf(plain, KeyFrame) {
			t.Errorf("with %s, the signature differs", name)
		}
	}

	other := pictureWithUnits(400)
	other.Data[20]++
	if signatureOf(other, KeyFrame) == signatureOf(plain, KeyFrame) {
		t.Error("another picture has the same signature")
	}
}
