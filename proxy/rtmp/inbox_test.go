package rtmp

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"srsx/proxy/transport/relay"
	"srsx/proxy/transport/rtmpwire"
)

// pipeToInbox returns an inbox and upstream's end of its connection.
func pipeToInbox(ctx context.Context, t *testing.T) (*inbox, *rtmpwire.Conn) {
	t.Helper()

	near, far := net.Pipe()
	in := startInbox(ctx, relay.New(0), rtmpwire.NewConn(near, 0))
	t.Cleanup(in.close)
	return in, rtmpwire.NewConn(far, 0)
}

// sendAll sends messages until upstream blocks, and returns how many that were. It closes after the last one.
func sendAll(upstream *rtmpwire.Conn, count int, message func(i int) *rtmpwire.Message) int {
	var sent atomic.Int32
	go func() {
		defer upstream.Close()
		for i := 0; i < count && upstream.Send(message(i)) == nil; i++ {
			sent.Add(1)
		}
	}()

	synctest.Wait()
	return int(sent.Load())
}

func TestInboxWaitsForItsReaderAndLosesNothing(t *testing.T) {
	const count, size = 200, 10_000
	picture := func(i int) *rtmpwire.Message {
		return &rtmpwire.Message{Type: rtmpwire.TypeVideo, CSID: rtmpwire.CSIDVideo, Body: bytes.Repeat([]byte{byte(i)}, size)}
	}

	synctest.Test(t, func(t *testing.T) {
		in, upstream := pipeToInbox(t.Context(), t)
		if held := size * sendAll(upstream, count, picture); held > 2*congestion {
			t.Errorf("the inbox holds %d bytes; want about %d", held, congestion)
		}

		for i := range count {
			m, err := in.read()
			if err != nil || !bytes.Equal(m.Body, picture(i).Body) {
				t.Fatalf("picture %d is missing or changed: %v", i, err)
			}
		}
		if _, err := in.read(); !errors.Is(err, io.EOF) {
			t.Errorf("after the last picture: %v; want EOF", err)
		}
	})
}

func TestInboxBoundsItsUnsentReplies(t *testing.T) {
	const count = congestion / 10 // a reply has 18 bytes
	ping := func(int) *rtmpwire.Message { return rtmpwire.Event(rtmpwire.EventPing, 0) }

	synctest.Test(t, func(t *testing.T) {
		_, upstream := pipeToInbox(t.Context(), t)
		if sendAll(upstream, count, ping) == count {
			t.Error("the inbox has read all pings, although upstream takes no reply")
		}
	})
}

func TestInboxEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), probeInterval)
		defer cancel()

		in, _ := pipeToInbox(ctx, t)
		if _, err := in.read(); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("read = %v; want the context's error", err)
		}
	})
}
