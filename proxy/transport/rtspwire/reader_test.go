package rtspwire_test

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"srsx/proxy/transport/rtspwire"
)

const mixed = "\r\nANNOUNCE rtsp://h/RTSP/a$b RTSP/1.0\nCSeq: 1\r\n$\x01\x00\x02hicontent-length: 3\r\n\r\n$dp" +
	"stray$\x00\x00\x01\x80xRTSP/1.0 404 Not Found\r\n\r\nPOST /a HTTP/1.0\r\nContent-Length: 32767\r\n\r\n"

func readAll(from io.Reader) (all []string) {
	var r rtspwire.Reader
	for m, err := r.Read(from); err == nil; m, err = r.Read(from) {
		all = append(all, fmt.Sprintf("%s|%s|%d|%d|%s|%s", m.Method, m.Target, m.Status, m.Channel, m.Header.Get("CSeq"), m.Body))
	}

	return all
}

func TestRequestsAnswersAndFramesMayMix(t *testing.T) {
	want := []string{"||0|1||hi", "ANNOUNCE|rtsp://h/RTSP/a$b|0|0|1|$dp", "||0|0||\x80", "||404|0||", "POST|/a|0|0||"}
	if got := readAll(strings.NewReader(mixed)); !slices.Equal(got, want) {
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestMessagesAreBounded(t *testing.T) {
	text := "OPTIONS * RTSP/1.0\n" + strings.Repeat("A: "+strings.Repeat("a", 20_000)+"\n", 20) + "\n"

	m, err := new(rtspwire.Reader).Read(strings.NewReader(text))
	if size := len(strings.Join(m.Header["A"], "")); err != nil || size > 80<<10 {
		t.Errorf("kept %d bytes of a header: %v", size, err)
	}

	_, err = new(rtspwire.Reader).Read(strings.NewReader("ANNOUNCE * RTSP/1.0\nContent-Length: 99999999999999999999\n\n"))
	if !errors.Is(err, rtspwire.ErrTooLong) {
		t.Errorf("a long body gives %v", err)
	}
}

// No text is complete, so a reader that waits for more gets io.EOF.
func TestStrictReaderRefusesAtOnce(t *testing.T) {
	const start = "OPTIONS * RTSP/1.0\nCSeq: 3\n"

	for text, want := range map[string]error{
		start + strings.Repeat("a", 16<<10):                         io.EOF,
		start + strings.Repeat("a", 16<<10+1):                       rtspwire.ErrTooLong,
		start + strings.Repeat("A: 1\n", 63):                        io.EOF,
		start + strings.Repeat("A: 1\n", 64):                        rtspwire.ErrTooLong,
		start + strings.Repeat(strings.Repeat("a", 14_000)+"\n", 5): rtspwire.ErrTooLong,
		"\r\n\r\nstray\r\n" + start:                                 io.EOF,
		"stray\r\n\r\n":                                             rtspwire.ErrNotRTSP,
	} {
		r := rtspwire.Reader{IsStrict: true}

		m, err := r.Read(strings.NewReader(text))
		if !errors.Is(err, want) {
			t.Errorf("%d bytes from %.40q give %v; want %v", len(text), text, err, want)
		}
		if errors.Is(err, rtspwire.ErrTooLong) && m.Header.Get("CSeq") != "3" {
			t.Errorf("%d bytes from %.40q leave no CSeq for the answer", len(text), text)
		}
	}
}

func TestKeptInputOutlivesTheCallersBuffer(t *testing.T) {
	var r rtspwire.Reader
	var m rtspwire.Message

	buffer := []byte("TEARDOWN * RTSP/1.0\n\nPLAY * RTSP/1.0\n\n")
	r.Feed(buffer)
	_, _ = r.Next(&m)

	r.Keep()
	clear(buffer)

	if _, err := r.Next(&m); m.Method != "PLAY" {
		t.Errorf("got %q, %v; want the second request", m.Method, err)
	}
}

func TestNoValueStartsALine(t *testing.T) {
	if got := string(rtspwire.AppendText(nil, []string{"A: \xff\r\nB: 2\x00"}, "")); got != "A: \xffB: 2\r\n\r\n" {
		t.Errorf("got %q", got)
	}
}

func FuzzReadsMayEndAnywhere(f *testing.F) {
	f.Add(mixed)
	f.Add("x$0\x00\x00x")
	f.Fuzz(func(t *testing.T, text string) {
		whole := readAll(strings.NewReader(text))
		if split := readAll(iotest.OneByteReader(strings.NewReader(text))); !slices.Equal(whole, split) {
			t.Errorf("at once %q; byte by byte %q", whole, split)
		}
	})
}
