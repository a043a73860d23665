package loadtest

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
)

// Clients describes the sessions to open.
type Clients struct {
	Kind   Kind
	Addr   string // of the relay, host:port
	Count  int
	AtOnce int // concurrent connection attempts

	// Group is the key frame interval of a [Fan] while its viewers connect; 0: only key frames.
	Group time.Duration
}

// Sessions is a set of sessions through one relay.
type Sessions struct {
	// Took is each session's time from connect to first frame.
	Took []time.Duration

	driver *Driver
	kind   Kind
	all    []*session
	meter  meter
}

const firstFrameTimeout = 20 * time.Second

// Open opens sessions and waits for the first frame of each.
func (d *Driver) Open(tb testing.TB, c Clients) *Sessions {
	tb.Helper()
	all := &Sessions{driver: d, kind: c.Kind, all: make([]*session, c.Count), Took: make([]time.Duration, c.Count)}
	var next atomic.Int64
	var joining sync.WaitGroup
	for range min(c.AtOnce, c.Count) {
		joining.Go(func() {
			for i := int(next.Add(1)) - 1; i < c.Count && !tb.Failed(); i = int(next.Add(1)) - 1 {
				s, name := d.expect(c.Kind, &all.meter)
				all.all[i] = s
				if err := d.join(s, c.Addr, name); err != nil {
					tb.Errorf("client %d of %s: %v", i, c.Addr, err)
				}
				all.Took[i] = s.first.Sub(s.began)
			}
		})
	}
	joining.Wait()
	if tb.Failed() {
		tb.FailNow()
	}
	return all
}

// join connects a client, and waits for the first frame at the other end.
func (d *Driver) join(s *session, addr, name string) error {
	ctx, cancel := context.WithTimeout(context.Background(), firstFrameTimeout)
	defer cancel()
	connect := d.joinRTMP
	if s.kind == FLV {
		connect = d.joinFLV
	}
	if err := connect(ctx, s, addr, name); err != nil {
		return err
	}
	select {
	case <-s.warmedUp:
	case <-ctx.Done():
		return errors.New("no frame has arrived")
	}
	select {
	case <-s.arrived:
		return nil
	default:
		return errors.New("the relay has closed the connection")
	}
}

func (d *Driver) joinRTMP(ctx context.Context, s *session, addr, name string) error {
	var t tape
	c, err := mediatest.Dial(ctx, mediatest.Target{Addr: addr, App: "live", From: &t})
	if err != nil {
		return err
	}
	defer c.Close()
	if s.kind == Play {
		if err := c.Play(name); err != nil {
			return err
		}
		return d.receive(s, t.Conn, newRTMPDecoder(), t.afterHandshake())
	}
	if err := c.Publish(name); err != nil {
		return err
	}
	s.message = c.Stream
	return d.warmUp(s, t.Conn)
}

func (d *Driver) joinFLV(ctx context.Context, s *session, addr, name string) error {
	var t tape
	if _, err := t.DialContext(ctx, "tcp", addr); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = t.Close() })()
	if _, err := fmt.Fprintf(&t, "GET /live/%s.flv HTTP/1.1\r\nHost: %s\r\n\r\n", name, addr); err != nil {
		return err
	}
	in := bufio.NewReader(&t)
	answer, err := http.ReadResponse(in, nil) //nolint:bodyclose // the body lasts as long as the session
	if err != nil {
		return err
	}
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s.flv = %s", name, answer.Status)
	}
	buffered, err := in.Peek(in.Buffered())
	if err != nil {
		return err
	}
	return d.receive(s, t.Conn, &flvDecoder{chunked: len(answer.TransferEncoding) > 0}, buffered)
}

// Start sends on all sessions until stop is called. stop waits for frames in flight and returns how
// many did not arrive.
func (s *Sessions) Start(l Load) (stop func() (lost int)) {
	done := make(chan struct{})
	var sending sync.WaitGroup
	if l.PerSecond == 0 {
		const units = 4
		for _, one := range s.all {
			p := newPacket(s.kind, newFrame(l.Frame), units)
			sending.Go(func() {
				for !isClosed(done) && write(one.out, p.mark(one, time.Now())) == nil {
				}
			})
		}
	} else {
		sending.Go(func() { l.send(done, s.all, new(sync.Mutex)) })
	}
	return func() int {
		close(done)
		sending.Wait()
		return s.outstanding()
	}
}

// outstanding waits for frames in flight and returns how many did not arrive.
func (s *Sessions) outstanding() int {
	return s.meter.outstanding(func() (frames int) {
		for _, one := range s.all {
			frames += int(one.sent-one.next) + int(one.sentSounds-one.nextSound)
		}
		return frames
	})
}

// Take returns the tally and resets it.
func (s *Sessions) Take() Tally { return s.meter.take() }

// Close ends the sessions.
func (s *Sessions) Close() {
	for _, one := range s.all {
		s.driver.forget(one)
	}
}
