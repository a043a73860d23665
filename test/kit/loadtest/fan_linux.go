package loadtest

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Fan is one stream with many viewers.
type Fan struct {
	// Took is, for each viewer, the time from its connect to the arrival of its first
	// frame, while the stream flows.
	Took []time.Duration

	driver  *Driver
	source  *session // without a client
	viewers []*session
	meter   meter
	wake    func() // stops keepAlive
}

// Fan connects viewers of one stream to a relay that pulls it from the driver over RTMP.
func (d *Driver) Fan(tb testing.TB, c Clients) *Fan {
	tb.Helper()
	f := &Fan{driver: d, viewers: make([]*session, c.Count), Took: make([]time.Duration, c.Count)}
	source, name := d.expect(Play, nil)
	f.source = source
	join := func(i int) {
		s := newSession(c.Kind, source.stream, &f.meter)
		f.viewers[i] = s
		if err := d.joinLate(s, c.Addr, name); err != nil {
			tb.Errorf("viewer %d of %s: %v", i, c.Addr, err)
			return
		}
		f.Took[i] = s.first.Sub(s.began)
	}
	join(0) // makes the relay pull the stream
	close(source.arrived)
	if tb.Failed() {
		tb.FailNow()
	}
	<-source.warmedUp
	f.keepAlive()
	// With more viewers, lower the frame rate so that the relay has time to accept them. SRS treats
	// a gap of more than 250 ms as a clock jump.
	l := Load{Frame: warmupSize, PerSecond: max(5, 30*100/max(100, c.Count))}
	l.Group = int(c.Group.Seconds() * float64(l.PerSecond))
	stop := f.Start(l)
	var next atomic.Int64
	var joining sync.WaitGroup
	for range c.AtOnce {
		joining.Go(func() {
			for i := int(next.Add(1)); i < c.Count && !tb.Failed(); i = int(next.Add(1)) {
				join(i)
			}
		})
	}
	joining.Wait()
	if lost := stop(); lost > 0 {
		tb.Errorf("%d frames were lost while viewers connected to %s", lost, c.Addr)
	}
	if tb.Failed() {
		tb.FailNow()
	}
	return f
}

// keepAlive sends a frame every second until f.wake is called. SRS reconnects when a stream is idle
// for 5 s.
func (f *Fan) keepAlive() {
	wake := make(chan struct{})
	awake := make(chan struct{})
	f.wake = func() {
		close(wake)
		<-awake
	}
	p := rtmpPacket(newFrame(warmupSize), 1)
	f.driver.running.Go(func() {
		defer close(awake)
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for {
			select {
			case <-wake:
				return
			case <-f.driver.done:
				return
			case <-tick.C:
				_ = write(f.source.out, p.mark(f.source, time.Now())) // a failed write counts as a lost frame
			}
		}
	})
}

// joinLate connects a viewer to a running stream.
func (d *Driver) joinLate(s *session, addr, name string) error {
	s.late = true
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
	case <-s.arrived:
		return nil
	case <-ctx.Done():
		return errors.New("no frame has arrived")
	}
}

// Start sends the stream until stop is called. stop returns the number of lost frames.
func (f *Fan) Start(l Load) (stop func() (lost int)) {
	f.wake()
	done := make(chan struct{})
	var writing sync.Mutex
	var sending sync.WaitGroup
	sending.Go(func() { l.send(done, []*session{f.source}, &writing) })

	return func() int {
		defer f.keepAlive()
		defer sending.Wait()
		defer close(done) // keep sending until then: some relays hold back the last frames
		writing.Lock()
		last := f.source.sent
		writing.Unlock()
		return f.outstanding(last)
	}
}

// outstanding waits for the first sent frames and returns how many did not arrive.
func (f *Fan) outstanding(sent uint64) int {
	return f.meter.outstanding(func() (frames int) {
		for _, viewer := range f.viewers {
			if viewer != nil && viewer.next > 0 && viewer.next < sent {
				frames += int(sent - viewer.next)
			}
		}
		return frames
	})
}

// Take returns the tally and resets it.
func (f *Fan) Take() Tally { return f.meter.take() }

// Close ends the stream and its viewers.
func (f *Fan) Close() {
	f.wake()
	f.driver.forget(f.source)
	for _, viewer := range f.viewers {
		f.driver.reader.end(viewer)
	}
}
