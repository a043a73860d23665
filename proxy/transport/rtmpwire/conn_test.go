package rtmpwire_test

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy/transport/rtmpwire"
)

// pair returns both ends of a connection in memory.
func pair(t *testing.T, writeTimeout time.Duration) (a, b *rtmpwire.Conn) {
	t.Helper()
	x, y := net.Pipe()
	t.Cleanup(func() {
		_ = x.Close()
		_ = y.Close()
	})
	return rtmpwire.NewConn(x, writeTimeout), rtmpwire.NewConn(y, writeTimeout)
}

func TestStopReadingIsFinal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := pair(t, 0)
		for _, undo := range []time.Time{{}, time.Now().Add(time.Hour)} {
			c.StopReading(time.Now().Add(time.Second))
			c.StopReading(time.Now().Add(time.Minute)) // later than the other: no effect
			_ = c.SetReadDeadline(undo)
			_ = c.SetDeadline(undo)
			began := time.Now()
			if _, err := c.ReadMessage(); !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("read = %v; want the deadline", err)
			}
			if waited := time.Since(began); waited > time.Second {
				t.Errorf("read waited %s; want no more than a second", waited)
			}
		}
	})
}

func TestStopReadingWakesAReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := pair(t, 0)
		time.AfterFunc(time.Minute, func() { c.StopReading(time.Now()) })
		if _, err := c.ReadMessage(); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("read = %v; want the deadline", err)
		}
	})
}

// watchedConn calls a function before each read.
type watchedConn struct {
	net.Conn
	before func()
}

func (c watchedConn) Read(b []byte) (int, error) {
	c.before()
	return c.Conn.Read(b)
}

func TestPingsAreAnsweredAndWindowsAcknowledged(t *testing.T) {
	a, b := pair(t, time.Second)
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			if _, err := a.ReadMessage(); err != nil {
				return
			}
		}
	})
	defer serving.Wait()
	defer a.Close()
	u32 := func(n uint32) []byte { return binary.BigEndian.AppendUint32(nil, n) }
	var sending sync.WaitGroup
	sending.Go(func() {
		_ = b.Send(
			&rtmpwire.Message{Type: rtmpwire.TypeWindowAckSize, CSID: 2, Body: u32(10000)},
			&rtmpwire.Message{Type: rtmpwire.TypeUserControl, CSID: 2, Body: append([]byte{0, rtmpwire.EventPing}, u32(77)...)},
			&rtmpwire.Message{Type: rtmpwire.TypeVideo, CSID: 6, StreamID: 1, Body: make([]byte, 20000)},
		)
	})
	defer sending.Wait()
	r := rtmpwire.NewReader(bufio.NewReader(b.Conn))
	var ponged, acked bool
	for !ponged || !acked {
		m, err := r.Read()
		if err != nil {
			t.Fatal(err)
		}
		switch m.Type {
		case rtmpwire.TypeUserControl:
			ponged = m.Body[1] == rtmpwire.EventPong && binary.BigEndian.Uint32(m.Body[2:]) == 77
		case rtmpwire.TypeAck:
			acked = binary.BigEndian.Uint32(m.Body) >= 5000
		}
	}
}

// A client that pings without reading must not block the reader for ever.
func TestFailedPongEndsTheRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := pair(t, time.Second)
		go func() {
			_ = b.Send(&rtmpwire.Message{Type: rtmpwire.TypeUserControl, CSID: 2, Body: []byte{0, rtmpwire.EventPing, 0, 0, 0, 1}})
		}()
		_, err := a.ReadMessage()
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("read = %v; want the deadline", err)
		}
	})
}

func TestCommandsAreReadWithinBounds(t *testing.T) {
	large := rtmpwire.Command{Name: "publish", Args: []any{string(make([]byte, rtmpwire.MaxCommand))}}.Message(3)
	if _, err := rtmpwire.ParseCommand(large); !errors.Is(err, rtmpwire.ErrCommandSize) {
		t.Errorf("a command of %d bytes: %v; want ErrCommandSize", len(large.Body), err)
	}
	if name := rtmpwire.CommandName(large); name != "publish" {
		t.Errorf("its name = %q; want publish", name)
	}
	for name, m := range map[string]*rtmpwire.Message{
		"media":          {Type: rtmpwire.TypeVideo, Body: []byte{2, 0, 1, 'a'}},
		"empty":          {Type: rtmpwire.TypeCommand},
		"empty AMF3":     {Type: rtmpwire.TypeCommandAMF3},
		"no text":        {Type: rtmpwire.TypeCommand, Body: []byte{0, 1, 2, 3, 4, 5, 6, 7, 8}},
		"object":         {Type: rtmpwire.TypeCommand, Body: []byte{3, 0, 0, 9}},
		"text cut short": {Type: rtmpwire.TypeCommand, Body: []byte{2, 0, 9, 'a'}},
	} {
		if got := rtmpwire.CommandName(m); got != "" {
			t.Errorf("name of %s = %q; want none", name, got)
		}
	}
}

func FuzzCommand(f *testing.F) {
	f.Add(byte(rtmpwire.TypeCommand), rtmpwire.Command{Name: "play", Transaction: 3, Args: []any{"s", -2000.0}}.Message(3).Body)
	f.Add(byte(rtmpwire.TypeCommandAMF3), rtmpwire.Command{Name: "publish", Args: []any{"s", "live"}, AMF3: true}.Message(3).Body)
	f.Add(byte(rtmpwire.TypeCommand), rtmpwire.AppendAMF0(nil, "onStatus", 0.0, nil, rtmpwire.ECMAArray{{Name: "code", Value: "x"}}))
	f.Add(byte(rtmpwire.TypeCommand), []byte{5, 0})
	f.Add(byte(rtmpwire.TypeCommand), []byte("\x0c\x00\x00\x00\x04play"))
	f.Fuzz(func(t *testing.T, kind byte, body []byte) {
		m := &rtmpwire.Message{Type: kind, StreamID: 1, Body: body}
		command, err := rtmpwire.ParseCommand(m)
		if err != nil {
			return
		}
		if name := rtmpwire.CommandName(m); name != command.Name {
			t.Fatalf("CommandName = %q; ParseCommand says %q", name, command.Name)
		}
		_ = command.Text(0)
		_ = command.Number(0)
		_ = command.Info(0)
		again, err := rtmpwire.ParseCommand(command.Message(3))
		if err != nil || again.Name != command.Name || len(again.Args) != len(command.Args) || again.AMF3 != command.AMF3 {
			t.Fatalf("%+v became %+v, %v", command, again, err)
		}
	})
}

func TestAwaitedBytesAreReadAhead(t *testing.T) {
	const timeout = 50 * time.Millisecond
	for _, sent := range []time.Duration{10 * time.Millisecond, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			a, b := pair(t, 0)
			time.AfterFunc(sent, func() { _ = b.Send(&rtmpwire.Message{Type: rtmpwire.TypeAudio, CSID: 4, Body: []byte{0xaf}}) })
			began := time.Now()
			a.Await(timeout)
			if waited := time.Since(began); waited != min(sent, timeout) {
				t.Errorf("sent after %s: waited %s", sent, waited)
			}
			buffered := true
			a.Conn = watchedConn{a.Conn, func() { buffered = false }}
			if _, err := a.ReadMessage(); err != nil || buffered != (sent < timeout) {
				t.Errorf("sent after %s: buffered %v, %v", sent, buffered, err)
			}
		})
	}
}

// A slow reader gets a large message. After a stalled write, nothing may follow the broken chunk.
func TestWriteTimeoutMeasuresProgressAndIsFinal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := pair(t, time.Second)
		frame := &rtmpwire.Message{Type: rtmpwire.TypeVideo, CSID: 6, Body: make([]byte, 1<<20)}
		plain := b.Conn
		b.Conn = watchedConn{plain, func() { time.Sleep(10 * time.Millisecond) }}
		go func() { _, _ = b.ReadMessage() }()
		if err := a.Send(frame); err != nil {
			t.Errorf("Send to a slow reader = %v", err)
		}
		if err := a.Send(frame); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("Send to a stalled reader = %v; want a timeout", err)
		}
		go func() { _, _ = io.Copy(io.Discard, plain) }()
		if a.Send(frame) == nil {
			t.Error("Send succeeded after a failed write")
		}
	})
}
