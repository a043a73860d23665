package edge_test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/transport/listen"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/tlstest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

// wrappedConn is a wrapper that no loop knows, which forces the goroutine output.
type wrappedConn struct{ net.Conn }

func (l wrappedConn) NetConn() net.Conn { return l.Conn }

// fixture is a hub, and connections to its viewers.
type fixture struct {
	*testing.T

	hub  *edge.Hub
	wrap func(net.Conn) net.Conn
	site *tlstest.Site // nil: no TLS

	pairing sync.Mutex
	ln      net.Listener
}

// contract runs a test against each output implementation.
func contract(t *testing.T, test func(s *fixture)) {
	t.Helper()
	run := func(name string, merge time.Duration, wrap func(net.Conn) net.Conn, site *tlstest.Site) {
		t.Run(name, func(t *testing.T) {
			ln, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer ln.Close()
			test(&fixture{T: t, hub: edge.NewHub(merge), wrap: wrap, site: site, ln: ln})
		})
	}
	plain := func(c net.Conn) net.Conn { return c }
	run("loops", 0, plain, nil)
	run("loops that merge", 20*time.Millisecond, plain, nil)
	run("loops with TLS", 0, plain, tlstest.NewSite(t))
	run("goroutines", 0, func(c net.Conn) net.Conn { return wrappedConn{c} }, nil)
}

// pair returns the two ends of a connection.
func (s *fixture) pair() (mine tlstest.Socket, theirs net.Conn) {
	s.Helper()
	s.pairing.Lock()
	defer s.pairing.Unlock()
	conn, err := net.Dial("tcp", s.ln.Addr().String())
	if err != nil {
		s.Fatal(err)
	}
	accepted, err := s.ln.Accept()
	if err != nil {
		s.Fatal(err)
	}
	_ = conn.SetDeadline(time.Now().Add(proxytest.Timeout))
	s.Cleanup(func() { _ = conn.Close() })
	if s.site != nil {
		mine, theirs = s.site.Encrypt(s, conn, accepted)
		return mine, s.wrap(theirs)
	}
	return conn.(*net.TCPConn), s.wrap(accepted) //nolint:errcheck // always TCP
}

// watcher is one end of a viewer's connection.
type watcher struct {
	tlstest.Socket

	stop  context.CancelCauseFunc
	ended chan error
}

var errStopped = errors.New("stopped")

// watch serves the stream "s" to a new connection. change is optional.
func (s *fixture) watch(change func(*edge.Output)) *watcher {
	s.Helper()
	v := s.hub.Play("s")
	w := &watcher{ended: make(chan error, 1)}
	out := edge.Output{Format: plain{}}
	w.Socket, out.Conn = s.pair()
	if change != nil {
		change(&out)
	}
	ctx, stop := context.WithCancelCause(context.Background())
	w.stop = stop
	v.Serve(ctx, out, func(err error) { w.ended <- err })
	s.Cleanup(func() { stop(errStopped) })
	return w
}

func (w *watcher) requireEnd(t *testing.T, want error) {
	t.Helper()
	select {
	case err := <-w.ended:
		if !errors.Is(err, want) {
			t.Errorf("ended with %v; want %v", err, want)
		}
	case <-time.After(proxytest.Timeout):
		t.Fatalf("has not ended within %s", proxytest.Timeout)
	}
}

// plain is a length-prefixed format.
type plain struct{ mark byte }

func (p plain) Append(b []byte, m edge.Message) []byte {
	b = binary.BigEndian.AppendUint32(append(b, p.mark, m.Type), m.Timestamp)
	return append(binary.BigEndian.AppendUint32(b, uint32(len(m.Data))), m.Data...)
}

func (p plain) read(r io.Reader) (m edge.Message, err error) {
	var head [10]byte
	_, err = io.ReadFull(r, head[:])
	if err != nil {
		return m, err
	}
	if head[0] != p.mark {
		return m, fmt.Errorf("a message begins with %x; want %x", head[0], p.mark)
	}
	m = edge.Message{Type: head[1], Timestamp: binary.BigEndian.Uint32(head[2:]), Data: make([]byte, binary.BigEndian.Uint32(head[6:]))}
	_, err = io.ReadFull(r, m.Data)
	return m, err
}

// ramp is the payload of test frames: bytes that count up.
var ramp = func() []byte {
	b := make([]byte, 128<<10)
	for i := range b {
		b[i] = byte(i)
	}
	return b
}()

// checksummedFrame is the n-th frame with a checksum at its end.
func checksummedFrame(n, size int) edge.Message {
	m := frame(n, size)
	copy(m.Data[2:], ramp[n%256:])
	binary.BigEndian.PutUint32(m.Data[size-4:], crc32.ChecksumIEEE(m.Data[:size-4]))
	return m
}

// nextFrame reads up to the next frame, and checks it.
func (p plain) nextFrame(r io.Reader) (number int, key bool, err error) {
	for {
		m, err := p.read(r)
		if err != nil {
			return 0, false, err
		}
		if m.Type != 9 || m.Data[1] == 0 {
			continue
		}
		body := m.Data[:len(m.Data)-4]
		if crc32.ChecksumIEEE(body) != binary.BigEndian.Uint32(m.Data[len(body):]) {
			return 0, false, fmt.Errorf("the frame of %d ms is corrupt", m.Timestamp)
		}
		return int(m.Timestamp / 40), m.Data[0] == 0x17, nil
	}
}

func TestEveryViewerGetsEveryFrame(t *testing.T) {
	contract(t, func(s *fixture) {
		const frames = 6 * group
		p := publish(s.T, s.hub)
		var watching sync.WaitGroup
		for i := range byte(50) {
			format := plain{i % 2} // some share one
			w := s.watch(func(o *edge.Output) { o.Format = format })
			watching.Go(func() {
				r := bufio.NewReaderSize(w, 64<<10)
				for want := range frames {
					if got, _, err := format.nextFrame(r); err != nil || got != want {
						s.Errorf("viewer %d got frame %d, %v; want %d", i, got, err, want)
						return
					}
				}
				if _, err := r.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
					s.Errorf("after the end comes %v; want io.EOF", err)
				}
				w.requireEnd(s.T, io.EOF)
			})
		}
		for n := range frames {
			p.Write(checksummedFrame(n, 3000))
			time.Sleep(time.Millisecond / 2)
		}
		p.Close()
		watching.Wait()
	})
}

func TestViewerHasHeadHeadersGroupAndTail(t *testing.T) {
	contract(t, func(s *fixture) {
		p := publish(s.T, s.hub)
		for n := range group + 10 {
			p.Write(checksummedFrame(n, 100))
		}
		var sent int
		w := s.watch(func(o *edge.Output) {
			o.Head = []byte("head")
			o.Trailer = func(error) []byte { return []byte("tail") }
			o.OnSent = func(n int) { sent += n }
		})
		p.Close()
		all, err := io.ReadAll(w)
		if err != nil {
			s.Fatal(err)
		}
		want := []byte("head")
		for _, m := range head() {
			want = plain{}.Append(want, m)
		}
		for n := group; n < group+10; n++ {
			want = plain{}.Append(want, checksummedFrame(n, 100))
		}
		want = append(want, "tail"...)
		w.requireEnd(s.T, io.EOF)
		if !bytes.Equal(all, want) || sent != len(want) {
			s.Errorf("got %d bytes of which %d were counted; want these %d: %q", len(all), sent, len(want), all)
		}
	})
}

// A stalled and a very slow viewer are disconnected, while a third gets every frame.
func TestSlowConnectionsDoNotAffectOthers(t *testing.T) {
	contract(t, func(s *fixture) {
		p := publish(s.T, s.hub)
		longTimeout := func(o *edge.Output) { o.WriteTimeout = proxytest.Timeout }
		idle := s.watch(func(o *edge.Output) { o.WriteTimeout = 300 * time.Millisecond })
		slow := s.watch(longTimeout)
		good := s.watch(longTimeout)
		_ = idle.SetReadBuffer(4096)
		_ = slow.SetReadBuffer(256 << 10)
		cut := 0
		for n := 0; cut < 2; n++ {
			p.Write(checksummedFrame(n, 256<<10))                   // too large to wait for a merge window
			_ = good.SetDeadline(time.Now().Add(proxytest.Timeout)) // for each frame
			if got, _, err := (plain{}).nextFrame(good); err != nil || got != n {
				s.Fatalf("the good viewer got frame %d, %v; want %d", got, err, n)
			}
			_ = slow.SetDeadline(time.Now().Add(proxytest.Timeout))
			_, _ = io.CopyN(io.Discard, slow, 48<<10) // fails once disconnected
			for _, w := range []*watcher{idle, slow} {
				select {
				case err := <-w.ended:
					cut++
					if !errors.Is(err, proxy.ErrSlow) {
						s.Errorf("ended with %v; want ErrSlow", err)
					}
				default:
				}
			}
		}
		p.Close()
		good.requireEnd(s.T, io.EOF)
	})
}

// A paused viewer skips whole groups, never a part of a message.
func TestPausedViewerResumesAtAKeyFrame(t *testing.T) {
	contract(t, func(s *fixture) {
		p := publish(s.T, s.hub)
		w := s.watch(nil)
		_ = w.SetReadBuffer(64 << 10)
		p.Write(checksummedFrame(0, 100<<10))
		last, _, err := plain{}.nextFrame(w) // only an output that has started can fall behind
		if err != nil {
			s.Fatal(err)
		}
		const frames = 11*group + 5
		for n := 1; n < frames; n++ { // 28 MB, of which the sockets take some
			p.Write(checksummedFrame(n, 100<<10))
			time.Sleep(time.Millisecond)
		}
		p.Close()
		jumps := 0
		for {
			n, key, err := plain{}.nextFrame(w)
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				s.Fatal(err)
			}
			if n != last+1 {
				jumps++
				if !key || n < last {
					s.Errorf("frame %d follows %d; want a key frame after a gap", n, last)
				}
			}
			last = n
		}
		if jumps == 0 || last != frames-1 {
			s.Errorf("%d gaps, and the last frame is %d; want some, and %d", jumps, last, frames-1)
		}
	})
}

func TestOutputReportsWhyItEnded(t *testing.T) {
	contract(t, func(s *fixture) {
		publish(s.T, s.hub)
		errRejected := errors.New("rejected")
		gone := s.watch(nil)
		stopped := s.watch(nil)
		refused := s.watch(func(o *edge.Output) {
			o.OnRead = func(b []byte) ([]byte, error) {
				if string(b) == "no" {
					return nil, errRejected
				}
				return nil, nil
			}
		})
		_ = gone.Close()
		gone.requireEnd(s.T, nil)
		stopped.stop(errStopped)
		stopped.requireEnd(s.T, errStopped)
		if _, err := io.WriteString(refused, "no"); err != nil {
			s.Fatal(err)
		}
		refused.requireEnd(s.T, errRejected)
		if _, err := io.Copy(io.Discard, stopped); err != nil {
			s.Errorf("the stopped viewer reads %v; want the end", err)
		}
	})
}

func TestRepliesNeverSplitAMessage(t *testing.T) {
	contract(t, func(s *fixture) {
		const frames, answerType = 100, 77
		p := publish(s.T, s.hub)
		w := s.watch(func(o *edge.Output) {
			if conn, ok := listen.TCPConn(o.Conn); ok {
				_ = conn.SetWriteBuffer(16 << 10) // so that messages go out in parts
			}
			o.OnRead = func(b []byte) ([]byte, error) {
				return plain{}.Append(nil, edge.Message{Type: answerType, Data: b}), nil
			}
		})
		_ = w.SetReadBuffer(64 << 10)
		for n := range frames {
			p.Write(checksummedFrame(n, 30<<10))
			if _, err := io.WriteString(w, "ping"); err != nil {
				s.Fatal(err)
			}
		}
		answers := 0
		next := 0
		for answers == 0 || next < frames {
			m, err := plain{}.read(w)
			switch {
			case err != nil:
				s.Fatalf("after %d frames and %d answers: %v", next, answers, err)
			case m.Type == answerType:
				answers++
			case m.Type == 9 && m.Data[1] != 0:
				if int(m.Timestamp/40) != next {
					s.Fatalf("frame %d follows %d", m.Timestamp/40, next-1)
				}
				next++
			}
		}
		p.Close()
		w.requireEnd(s.T, io.EOF)
	})
}

func TestClosedViewersDoNotLeak(t *testing.T) { closedViewersDoNotLeak(t, 200) }

func closedViewersDoNotLeak(t *testing.T, viewers int) {
	t.Helper()
	const atOnce = 10
	contract(t, func(s *fixture) {
		p := publish(s.T, s.hub)
		p.Write(checksummedFrame(0, 10_000))
		before := proxytest.Measure(s.T)
		var coming sync.WaitGroup
		for range atOnce {
			coming.Go(func() {
				for range viewers / atOnce {
					w := s.watch(nil)
					_, _ = w.Read(make([]byte, 1))
					_ = w.Close()
					w.requireEnd(s.T, nil)
				}
			})
		}
		coming.Wait()
		before.Require(s.T)
		p.Write(checksummedFrame(1, 100))
	})
}

func TestBatchIsFlushedWithoutAVideoFrame(t *testing.T) {
	h := edge.NewHub(50 * time.Millisecond)
	p := publish(t, h)
	p.Write(frame(0, 100))
	v := play(t, h)
	p.Write(frame(1, 100))
	p.Write(edge.Message{Type: 8, Data: []byte{0xaf, 1}})
	for got := 0; got < len(head())+3; {
		got += len(next(t, v))
	}
}
