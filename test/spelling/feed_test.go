//go:build full

package spelling

import (
	"bufio"
	"encoding/binary"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts/codecs"

	"srsx/test/kit/mediatest"
)

const (
	frameGap = 200 * time.Millisecond
	// burst is the number of frames that a publisher sends at once, so that the origin soon has segments.
	burst = 20
)

// H.264 parameter sets that origins can parse: baseline, 320x240.
var (
	sps = []byte{0x67, 0x42, 0xc0, 0x1e, 0xda, 0x05, 0x07, 0xe4}
	pps = []byte{0x68, 0xce, 0x3c, 0x80}
)

// frameWriter sends the frame with that number.
type frameWriter func(n int) error

// keyFrame has the marker twice, so that one is whole if a packet ends inside the other.
func keyFrame(marker string) []byte { return []byte("\x65\x88" + strings.Repeat(marker, 2)) }

func rtmpWriter(client *mediatest.Client, marker string) frameWriter {
	header := []byte{0x17, 0, 0, 0, 0, 1, 0x42, 0xc0, 0x1e, 0xff, 0xe1, 0, byte(len(sps))}
	header = append(header, sps...)
	header = append(header, 1, 0, byte(len(pps)))
	header = append(header, pps...)
	frame := binary.BigEndian.AppendUint32([]byte{0x17, 1, 0, 0, 0}, uint32(len(keyFrame(marker))))
	frame = append(frame, keyFrame(marker)...)
	return func(n int) error {
		tag := mediatest.Tag{Type: mediatest.TypeVideo, Timestamp: uint32(n) * uint32(frameGap.Milliseconds()), Data: frame}
		if n == 0 {
			tag.Data = header
		}
		return client.WriteTag(tag)
	}
}

func tsWriter(conn io.Writer, marker string) (frameWriter, error) {
	buffer := bufio.NewWriterSize(conn, 7*188) // one SRT packet
	track := &mpegts.Track{Codec: &codecs.H264{}}
	writer := &mpegts.Writer{W: buffer, Tracks: []*mpegts.Track{track}}
	write := func(n int) error {
		ticks := int64(n) * frameGap.Milliseconds() * 90
		err := writer.WriteH264(track, ticks, ticks, [][]byte{sps, pps, keyFrame(marker)})
		if err != nil {
			return err
		}
		return buffer.Flush()
	}
	return write, writer.Initialize()
}

func sendBurst(write frameWriter) error {
	for n := range burst {
		err := write(n)
		if err != nil {
			return err
		}
	}
	return nil
}

// feedRTMP publishes a stream straight at the origin until the test ends.
func (o *origin) feedRTMP(t *testing.T, s stream) {
	fields := s.address(rtmpPublish).fill(rtmpPublish.plain[0], "")
	client, err := startRTMP(t.Context(), call{to: o.Ports, from: keyHolder, fields: fields})
	if err != nil {
		t.Fatalf("publish %s at the origin: %v", s, err)
	}
	keepSending(t, s, rtmpWriter(client, s.marker()))
}

// feedSRT is feedRTMP by SRT.
func (o *origin) feedSRT(t *testing.T, s stream) {
	conn, err := startSRT(t.Context(), call{to: o.Ports, fields: s.address(srtPublish).fill(srtPublish.plain[0], "")})
	if err != nil {
		t.Fatalf("publish %s by SRT at the origin: %v", s, err)
	}
	write, err := tsWriter(conn, s.marker())
	if err != nil {
		t.Fatal(err)
	}
	keepSending(t, s, write)
}

// keepSending fails the test if the stream ends early, because no spelling could get its marker then.
func keepSending(t *testing.T, s stream, write frameWriter) {
	var sending sync.WaitGroup
	t.Cleanup(sending.Wait)
	sending.Go(func() {
		err := sendBurst(write)
		for n := burst; err == nil && t.Context().Err() == nil; n++ {
			time.Sleep(frameGap)
			err = write(n)
		}
		if t.Context().Err() == nil {
			t.Errorf("the live stream %s ended: %v", s.short(), err)
		}
	})
}
