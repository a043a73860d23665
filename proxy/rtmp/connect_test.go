package rtmp_test

import (
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"strconv"
	"testing"

	"github.com/bluenviron/gortmplib/pkg/amf0"
	"github.com/bluenviron/gortmplib/pkg/handshake"

	"srsx/proxy/rtmp"
	"srsx/proxy/transport/rtmpwire"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/routertest"
)

func TestOnlyEnhancedClientsGetTheListOfCodecs(t *testing.T) {
	t.Parallel()
	p := start(t, origintest.Script{}, nil)
	for offered, want := range map[string]bool{"flashVer": false, "fourCcList": true, "videoFourCcInfoMap": true, "capsEx": true} {
		c := p.dialWire(t)
		send(t, c, connectCommand(rtmpwire.Property{Name: offered, Value: 1.0}))
		properties, _ := receive(t, c, "_result").Object.(rtmpwire.Object)
		if got := properties.Get("fourCcList") != nil; got != want {
			t.Errorf("a client with %s gets %v", offered, properties)
		}
	}
}

// chunkWriter writes chunks by hand.
type chunkWriter struct {
	mediatest.Chunks

	conn net.Conn
}

func (s *chunkWriter) send(kind uint8, stream uint32, body []byte) {
	s.Send(0, 0, mediatest.Message{Type: kind, CSID: 3 + stream, StreamID: stream, Body: body})
	_, _ = s.WriteTo(s.conn) // the reading side reports a broken connection
}

// sizedOrigin announces a chunk size, and reports those that it gets up to the first frame.
func sizedOrigin(t *testing.T, size uint32) (addr string, sizes <-chan []uint32) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	result := make(chan []uint32, 1)
	go func() {
		defer close(result)
		conn, err := ln.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		_, _, _ = handshake.DoServer(conn, false) // the next read reports a failure
		out := &chunkWriter{conn: conn}
		in := mediatest.NewChunkReader(conn)
		got := []uint32{128}
		out.SetChunkSize(size)
		for m, err := in.Next(); err == nil; m, err = in.Next() {
			switch c, _ := m.Command(); {
			case m.Type == rtmpwire.TypeSetChunkSize:
				got = append(got, binary.BigEndian.Uint32(m.Body))
			case m.Type == rtmpwire.TypeVideo:
				result <- got
				return
			case c.Name == "publish":
				out.send(rtmpwire.TypeCommand, 1, amf("onStatus", 0.0, nil, amf0.Object{{Key: "code", Value: "NetStream.Publish.Start"}}))
			case c.Name != "":
				out.send(rtmpwire.TypeCommand, 0, amf("_result", c.Transaction, nil, 1.0))
			}
		}
	}()
	return ln.Addr().String(), result
}

// publishFrame publishes one frame in chunks of a size; 0: it echoes each size, as ffmpeg does.
func publishFrame(t *testing.T, p *peer, size uint32) {
	t.Helper()
	conn := p.dialTCP(t)
	if err := clientHandshake(conn); err != nil {
		t.Fatal(err)
	}
	out := &chunkWriter{conn: conn}
	in := mediatest.NewChunkReader(conn)
	theirs := uint32(128)
	if size > 0 {
		out.SetChunkSize(size)
	}
	ask := func(stream uint32, values ...any) (answer []byte) {
		out.send(rtmpwire.TypeCommand, stream, amf(values...))
		for {
			switch m, err := in.Next(); {
			case err != nil:
				t.Fatalf("answer to %s: %v", values[0], err)
			case m.Type == rtmpwire.TypeCommand:
				return m.Body
			case m.Type == rtmpwire.TypeSetChunkSize:
				theirs = binary.BigEndian.Uint32(m.Body)
				if size == 0 {
					out.SetChunkSize(theirs)
				}
			}
		}
	}
	if answer := ask(0, "connect", 1.0, amf0.Object{{Key: "tcUrl", Value: "rtmp://h/live"}}); len(answer) > int(theirs) {
		t.Errorf("the answer to connect has %d bytes in chunks of %d: go-oryx-lib needs one chunk", len(answer), theirs)
	}
	ask(0, "createStream", 2.0, nil)
	ask(1, "publish", 3.0, nil, "cam")
	out.send(rtmpwire.TypeVideo, 1, make([]byte, 10_000))
}

func TestChunkSizeNeverShrinksAtTheOrigin(t *testing.T) {
	t.Parallel()
	for _, atOrigin := range []uint32{128, 1024, 4096, 65536} {
		for _, atClient := range []uint32{0, 64, 128, 4096, 65536} {
			for _, peers := range []int{1, 2} {
				t.Run(fmt.Sprint("origin ", atOrigin, " client ", atClient, " peers ", peers), func(t *testing.T) {
					t.Parallel()
					addr, sizes := sizedOrigin(t, atOrigin)
					p := &peer{addr: addr}
					for i := range peers {
						p = startPeer(t, func(c *rtmp.Config) { c.NodeID = strconv.Itoa(i) }, routertest.StaticOrigin("o", p.addr, ""))
					}
					publishFrame(t, p, atClient)
					if got := <-sizes; len(got) == 0 || !slices.IsSorted(got) {
						t.Errorf("sizes before the first frame: %v; want none smaller than the one before", got)
					}
				})
			}
		}
	}
}
