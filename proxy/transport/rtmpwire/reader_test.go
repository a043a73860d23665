package rtmpwire_test

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"reflect"
	"runtime"
	"testing"
	"time"

	"github.com/bluenviron/gortmplib/pkg/bytecounter"
	"github.com/bluenviron/gortmplib/pkg/rawmessage"

	"srsx/proxy/transport/rtmpwire"
	"srsx/test/kit/mediatest"
)

func stamps(messages []rtmpwire.Message) []uint32 {
	list := make([]uint32, len(messages))
	for i, m := range messages {
		list[i] = m.Timestamp
	}
	return list
}

// A message that starts with format 3 has an extended timestamp of the same kind as the header
// before it: delta or absolute.
func TestRepeatedHeaderHasItsOwnExtendedTimestamp(t *testing.T) {
	var c mediatest.Chunks
	m := mediatest.Message{CSID: 4, Type: rtmpwire.TypeVideo, StreamID: 1, Body: make([]byte, 300)}
	c.Send(0, 0x1000000, m)
	c.Send(3, 0x1000040, m)
	c.Send(1, 0x2000000, m)
	c.Send(3, 0x2000000, m)
	c.Send(3, 0x1000001, m) // a peer that gives a new one
	c.Send(2, 10, m)
	c.Send(3, 10, m)
	got, err := readAll(t, c.Bytes())
	if !errors.Is(err, io.EOF) {
		t.Errorf("read = %v; want io.EOF", err)
	}
	want := []uint32{0x1000000, 0x1000040, 0x3000040, 0x5000040, 0x6000041, 0x600004b, 0x6000055}
	if !reflect.DeepEqual(stamps(got), want) {
		t.Errorf("timestamps = %#x; want %#x", stamps(got), want)
	}
}

// Changing a message must not affect later compressed headers.
func TestCallerMayChangeAMessage(t *testing.T) {
	var c mediatest.Chunks
	m := mediatest.Message{CSID: 4, Type: rtmpwire.TypeVideo, StreamID: 1, Body: []byte("one")}
	c.Send(0, 5, m)
	m.Body = []byte("two")
	c.Send(3, 5, m)
	r := rtmpwire.NewReader(bufio.NewReader(&c))
	first, err := r.Read()
	if err != nil {
		t.Fatal(err)
	}
	first.StreamID = 9
	first.Type = 9
	first.Timestamp = 9
	clear(first.Body)
	second, err := r.Read()
	if err != nil {
		t.Fatal(err)
	}
	if second.StreamID != 1 || second.Type != rtmpwire.TypeVideo || second.Timestamp != 10 || string(second.Body) != "two" {
		t.Errorf("second message = %+v; want it untouched by what was done to the first", second)
	}
}

func TestAbortDropsPartialMessage(t *testing.T) {
	var c mediatest.Chunks
	m := mediatest.Message{CSID: 4, Type: rtmpwire.TypeVideo, StreamID: 1, Body: make([]byte, 300)}
	c.Start(0, 5, m)
	c.Send(0, 0, mediatest.Message{CSID: 2, Type: rtmpwire.TypeAbort, Body: binary.BigEndian.AppendUint32(nil, 4)})
	c.Send(0, 0, mediatest.Message{CSID: 2, Type: rtmpwire.TypeAbort, Body: binary.BigEndian.AppendUint32(nil, 99)}) // nothing came there
	m.Body = []byte("whole")
	c.Send(1, 5, m)
	r := rtmpwire.NewReader(bufio.NewReader(&c))
	for range 2 {
		if m, err := r.Read(); err != nil || m.Type != rtmpwire.TypeAbort {
			t.Fatalf("read = %+v, %v; want the abort", m, err)
		}
	}
	got, err := r.Read()
	if err != nil || string(got.Body) != "whole" {
		t.Errorf("read = %+v, %v; want the message after the abort", got, err)
	}
}

func TestLimitHoldsAsSoonAsALengthIsAnnounced(t *testing.T) {
	var c mediatest.Chunks
	c.Send(0, 0, mediatest.Message{CSID: 4, Type: rtmpwire.TypeCommand, Body: make([]byte, 1000)})
	c.Start(0, 0, mediatest.Message{CSID: 4, Type: rtmpwire.TypeCommand, Body: make([]byte, 1001)})
	r := rtmpwire.NewReader(bufio.NewReader(&c))
	r.SetLimit(1000)
	if _, err := r.Read(); err != nil {
		t.Errorf("a message of the limit: %v", err)
	}
	if _, err := r.Read(); !errors.Is(err, rtmpwire.ErrMessageSize) {
		t.Errorf("a message above the limit: %v; want ErrMessageSize", err)
	}
}

// Large messages on all chunk streams must not leave a buffer each.
func TestReaderKeepsOneBuffer(t *testing.T) {
	const size = 200 << 10
	var c mediatest.Chunks
	c.SetChunkSize(1 << 20)
	for csid := uint32(3); csid < 66; csid++ {
		c.Send(0, 0, mediatest.Message{CSID: csid, Type: rtmpwire.TypeVideo, StreamID: 1, Body: make([]byte, size)})
	}
	input := bytes.NewReader(c.Bytes())
	r := rtmpwire.NewReader(bufio.NewReader(input))
	runtime.GC()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for read := 0; ; read++ {
		_, err := r.Read()
		if err != nil {
			if read != 64 {
				t.Fatalf("%d messages, then %v", read, err)
			}
			break
		}
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	if held := int64(after.HeapAlloc) - int64(before.HeapAlloc); held > 2*size {
		t.Errorf("the reader holds %d bytes after 63 messages of %d", held, size)
	}
	runtime.KeepAlive(r)
	runtime.KeepAlive(&c)
}

// gortmplib reads what we write, and we read what it writes, in the chunk
// streams that it knows.
func TestChunksAgreeWithAnotherImplementation(t *testing.T) {
	var sent []rtmpwire.Message
	for i := range 200 {
		sent = append(sent, rtmpwire.Message{
			CSID: uint32(3 + i%60), Type: rtmpwire.TypeVideo, StreamID: 1, Timestamp: uint32(i * 0x51eb851), Body: bytes.Repeat([]byte{byte(i)}, i*i),
		})
	}
	ours := bytes.NewReader(encode(sent))
	var theirs bytes.Buffer
	counted := bytecounter.NewReadWriter(&theirs)

	writer := &rawmessage.Writer{BW: counted, BCW: counted.Writer}
	writer.Initialize()

	reader := &rawmessage.Reader{BR: ours, BCR: bytecounter.NewReader(ours)}
	reader.Initialize()

	for i, want := range sent {
		m, err := reader.Read()
		if err != nil {
			t.Fatalf("they read message %d of ours: %v", i, err)
		}
		if uint32(m.Timestamp/time.Millisecond) != want.Timestamp || !bytes.Equal(m.Body, want.Body) || uint32(m.ChunkStreamID) != want.CSID {
			t.Fatalf("they read message %d as %d bytes at %v; want %d at %d", i, len(m.Body), m.Timestamp, len(want.Body), want.Timestamp)
		}
		if err := writer.Write(m); err != nil {
			t.Fatal(err)
		}
	}
	got, err := readAll(t, theirs.Bytes())
	if len(got) != len(sent) {
		t.Fatalf("we read %d messages of theirs, then %v; want %d", len(got), err, len(sent))
	}
	for i, want := range sent {
		if got[i].Timestamp != want.Timestamp || !bytes.Equal(got[i].Body, want.Body) || got[i].CSID != want.CSID {
			t.Fatalf("we read message %d as %d bytes at %d; want %d at %d", i, len(got[i].Body), got[i].Timestamp, len(want.Body), want.Timestamp)
		}
	}
}
