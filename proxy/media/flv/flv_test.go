package flv

import (
	"bytes"
	"reflect"
	"testing"

	"srsx/proxy/media/splice"
)

// The bytes are written by hand from annex E.
const (
	header = "FLV\x01\x05\x00\x00\x00\x09\x00\x00\x00\x00"
	tag    = "\x09\x00\x00\x03\x02\x03\x04\x01\x00\x00\x00abc\x00\x00\x00\x0e"
)

var message = splice.Message{Type: splice.Video, Timestamp: 0x01020304, Data: []byte("abc")}

func TestWritesTheBytesOfTheSpecification(t *testing.T) {
	got := AppendTag(AppendHeader(nil, Audio|Video), message)
	if string(got) != header+tag || len(got) != HeaderSize+TagSize(message) {
		t.Errorf("wrote %q; want %q", got, header+tag)
	}
	later := message
	later.Timestamp = 0xf1f2f3f4
	SetTime(got[HeaderSize:], later.Timestamp)
	if want := AppendTag([]byte(header), later); !bytes.Equal(got, want) {
		t.Errorf("SetTime gives %q; want %q", got, want)
	}
}

func TestSplitWaitsForWholeMessages(t *testing.T) {
	var s Splitter
	for _, part := range []struct {
		bytes string
		want  splice.Message
	}{{header, splice.Message{Type: Preamble}}, {tag, message}} {
		for n := range len(part.bytes) {
			_, size, err := s.Split([]byte(part.bytes[:n]))
			if size != 0 || err != nil {
				t.Fatalf("%d bytes of %q give size %d, %v", n, part.bytes, size, err)
			}
		}
		m, size, err := s.Split([]byte(part.bytes + tag))
		if !reflect.DeepEqual(m, part.want) || size != len(part.bytes) || err != nil {
			t.Fatalf("%q gives %+v of size %d, %v", part.bytes, m, size, err)
		}
	}
	if s.Tracks() != Audio|Video {
		t.Errorf("tracks = %d; want audio and video", s.Tracks())
	}
}

func TestSplitRefusesOtherFormats(t *testing.T) {
	for _, body := range []string{"<", "FLV\x02", "FLV\x01\x05\x00\x00\x00\x0a\x00\x00\x00\x00", header + "\x49" + tag[1:]} {
		var s Splitter
		_, size, err := s.Split([]byte(body))
		if size > 0 {
			_, _, err = s.Split([]byte(body[size:]))
		}
		if err == nil {
			t.Errorf("%q is accepted", body)
		}
	}
}

func TestIsWholeWantsTagsAfterTheHeader(t *testing.T) {
	var s Splitter
	if s.IsWhole([]byte(header)) {
		t.Error("the header counts as a tag")
	}
	_, _, err := s.Split([]byte(header))
	if err != nil {
		t.Fatal(err)
	}
	for tags, want := range map[string]bool{tag: true, tag + tag: true, tag + tag[:12]: false, tag + header: false} {
		if s.IsWhole([]byte(tags)) != want {
			t.Errorf("IsWhole(%q) is not %v", tags, want)
		}
	}
}
