package rtmp

import (
	"bytes"
	"io"
	"net"
	"testing"

	"srsx/proxy/media/splice"
	"srsx/proxy/transport/rtmpwire"
	"srsx/test/kit/mediatest"
)

func TestRemoteTimeStartsAtZeroAndNeedsNoExtendedField(t *testing.T) {
	const start, hour = 1<<32 - 5000, 3_600_000 // the stream's time wraps too
	picture := "\x17\x01" + string(make([]byte, 300))

	var media []rtmpwire.Message
	var want []uint32
	add := func(kind uint8, body string, at int64, sent uint32) {
		media = append(media, messageOf(splice.Message{Type: kind, Timestamp: uint32(at), Data: []byte(body)}, 1))
		want = append(want, sent)
	}

	add(splice.Video, "\x17\x00header", start, 0)
	add(splice.Video, picture, start, 0)
	add(splice.Audio, "\xaf\x01early", start-10, 0)
	add(splice.Audio, "\xaf\x01sound", start+60, 60)
	add(splice.Data, "cue", start+60, 60)
	add(splice.Data, "metadata", 0, 0)
	add(splice.Video, "\x17\x00header", start+60, 0)
	for at := int64(40); at < 6*hour; at += hour {
		add(splice.Video, picture, start+at, uint32(at))
	}

	near, far := net.Pipe()
	go func() {
		_ = newMediaWriter(rtmpwire.NewConn(near, 0)).write(media) // a failure shows as missing messages
		_ = near.Close()
	}()

	wire, _ := io.ReadAll(far)
	if bytes.Contains(wire, []byte{0xff, 0xff, 0xff}) {
		t.Error("a chunk has an extended timestamp")
	}

	reader := mediatest.NewChunkReader(bytes.NewReader(wire))
	for i, at := range want {
		got, err := reader.Next()
		if err != nil || got.Timestamp != at || got.StreamID != 1 || !bytes.Equal(got.Body, media[i].Body) {
			t.Fatalf("message %d is %v, %v; want it whole at %d ms", i, got, err, at)
		}
	}
}
