package rtmp_test

import (
	"context"
	"io"
	"net"
	"net/url"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/bluenviron/gortmplib"
	"github.com/bluenviron/gortmplib/pkg/amf0"
	"github.com/bluenviron/gortmplib/pkg/message"

	"srsx/test/kit/routertest"
)

// someMedia returns messages that gortmplib can both write and read.
func someMedia() []message.Message {
	const stream, video, audio = 0x1000000, 6, 4 // message stream 1 in gortmplib's byte order
	var list []message.Message
	for i := range 50 {
		at := time.Duration(i*40) * time.Millisecond
		payload := make([]byte, 1+i*400)
		payload[i*400] = byte(i)

		frame := message.VideoFrameTypeInterFrame
		if i == 0 {
			frame = message.VideoFrameTypeKeyFrame
		}

		hevc := &message.VideoExCodedFrames{
			ChunkStreamID: video, DTS: at, MessageStreamID: stream, FourCC: message.FourCCHEVC, FrameType: frame,
			PTSDelta: 80 * time.Millisecond, Payload: append([]byte{0, 0, 0, 1}, payload...),
		}
		opus := &message.AudioExCodedFrames{ChunkStreamID: audio, DTS: at, MessageStreamID: stream, FourCC: message.FourCCOpus, Payload: payload}
		list = append(list, &message.VideoExMultitrack{TrackID: 1, Wrapped: hevc}, opus,
			&message.VideoExMultitrack{TrackID: 2, Wrapped: &message.VideoExFramesX{
				ChunkStreamID: video, DTS: at, MessageStreamID: stream, FourCC: message.FourCCAV1, FrameType: frame,
				Payload: append([]byte{1}, payload...),
			}},
			&message.Video{
				ChunkStreamID: video, DTS: at, MessageStreamID: stream, Codec: message.CodecH264, FrameType: frame,
				PacketType: message.VideoPacketTypeAU, AU: append([]byte{0, 0, 0, 1}, payload...),
			},
			&message.DataAMF0{ChunkStreamID: 4, MessageStreamID: stream, Payload: amf0.Data{"onTextData", float64(i)}},
		)
	}
	return append(list, &message.VideoExSequenceEnd{ChunkStreamID: video, MessageStreamID: stream, FourCC: message.FourCCHEVC})
}

// readMedia reads as many messages as sent, and compares.
func readMedia(t *testing.T, read func() (message.Message, error), sent []message.Message) {
	t.Helper()
	for i, want := range sent {
		got, err := read()
		for err == nil && notMedia(got) {
			got, err = read()
		}
		if err != nil {
			t.Errorf("message %d of %d: %v", i, len(sent), err)
			return
		}
		if !reflect.DeepEqual(contentOf(got), contentOf(want)) {
			t.Errorf("message %d is %T %+v; want %T %+v", i, got, got, want, want)
			return
		}
	}
}

// contentOf leaves out the deprecated fields, which gortmplib sets only when it reads.
func contentOf(m message.Message) any {
	if v, isVideo := m.(*message.Video); isVideo {
		return []any{v.ChunkStreamID, v.DTS, v.MessageStreamID, v.Codec, v.FrameType, v.PacketType, v.PTSDelta, v.AU}
	}

	return m
}

func notMedia(m message.Message) bool {
	switch m.(type) {
	case *message.CommandAMF0, *message.SetChunkSize, *message.SetWindowAckSize, *message.SetPeerBandwidth,
		*message.UserControlStreamBegin, *message.Acknowledge:
		return true
	default:
		return false
	}
}

// gortmplib publishes to itself through a peer, and plays from itself.
func TestAnotherImplementationOnBothSides(t *testing.T) {
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	sent := someMedia()
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			_ = conn.SetDeadline(time.Now().Add(testTimeout))
			server := &gortmplib.ServerConn{RW: conn}
			if server.Initialize() != nil {
				_ = conn.Close() // a probe
				continue
			}

			err = server.AcceptConn()
			if err == nil {
				err = server.AcceptAction()
			}

			switch {
			case err != nil:
				t.Errorf("origin: accept: %v", err)
			case server.Publish:
				readMedia(t, server.Read, sent)
			default:
				writeMedia(t, server.Write, sent)
			}
			hangUp(conn)
		}
	})
	defer serving.Wait()
	defer ln.Close()
	p := startPeer(t, nil, routertest.StaticOrigin("o", ln.Addr().String(), ""))
	u := &url.URL{Scheme: "rtmp", Host: p.addr, Path: "/live/s"}
	for _, publish := range []bool{true, false} {
		c := &gortmplib.Client{URL: u, Publish: publish}
		if err := c.Initialize(context.Background()); err != nil {
			t.Fatalf("client, publish %v: %v", publish, err)
		}
		_ = c.NetConn().SetDeadline(time.Now().Add(testTimeout))
		if publish {
			writeMedia(t, c.Write, sent)
		} else {
			readMedia(t, c.Read, sent)
		}
		hangUp(c.NetConn())
		p.awaitNoSessions(t)
	}
}

// hangUp drains before it closes. A reset could lose the last write.
func hangUp(conn net.Conn) {
	_ = conn.(*net.TCPConn).CloseWrite() //nolint:errcheck // always TCP
	_, _ = io.Copy(io.Discard, conn)
	_ = conn.Close()
}

func writeMedia(t *testing.T, write func(message.Message) error, sent []message.Message) {
	t.Helper()
	for _, m := range sent {
		if err := write(m); err != nil {
			t.Errorf("write: %v", err)
			return
		}
	}
}
