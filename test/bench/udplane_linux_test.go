//go:build full

package bench

import (
	"fmt"
	"net/netip"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

const (
	warmup    = 200 * time.Millisecond
	drainTime = 100 * time.Millisecond
	// joiners is the number of clients that connect concurrently.
	joiners = 32
)

// lane is a UDP relay with its clients and origin.
type lane struct {
	row     udpRow
	relay   string
	pid     int // 0: direct connection
	origin  *udpOrigin
	clients *clients
	flows   []*udpFlow
}

// reading is one measurement of a lane.
type reading struct {
	tally

	used time.Duration // the relay's CPU time
	sent int           // datagrams, including lost ones
}

// openLane connects the lane's clients to a relay, using join if it is not nil.
func openLane(tb testing.TB, l *lane, at netip.AddrPort, join func(f *udpFlow, stream string) error) {
	tb.Helper()
	first := uint32(len(l.origin.flows)) + 1 // IDs are unique across the origin's lanes
	for i := range l.row.flows {
		socket, err := udpSocket(netip.AddrPort{}, at)
		if err != nil {
			tb.Fatal(err)
		}
		tb.Cleanup(func() { _ = unix.Close(socket) })
		id := first + uint32(i)
		l.flows = append(l.flows, &udpFlow{id: id, originID: originID(id), socket: socket})
	}
	if join != nil {
		l.join(tb, join)
	}
	l.origin.add(l.flows)
	l.clients = startClients(tb, l.flows)
	l.awaitFlows(tb)
}

// originID is the id that the origin gives its end of a flow.
func originID(client uint32) uint32 { return client | 1<<29 }

func (l *lane) join(tb testing.TB, join func(f *udpFlow, stream string) error) {
	tb.Helper()
	var joining sync.WaitGroup
	for from := range joiners {
		joining.Go(func() {
			for i := from; i < len(l.flows); i += joiners {
				if err := join(l.flows[i], fmt.Sprintf("s%05d", i)); err != nil {
					tb.Errorf("%s, client %d: %v", l.relay, i, err)
					return
				}
			}
		})
	}
	joining.Wait()
	if tb.Failed() {
		tb.FailNow()
	}
}

// awaitFlows waits until each flow has delivered a datagram in both directions.
func (l *lane) awaitFlows(tb testing.TB) {
	tb.Helper()
	set := newMmsg(1)
	missing := len(l.flows)
	for deadline := time.Now().Add(15 * time.Second); missing > 0; time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			tb.Fatalf("%s: no datagrams on %d of %d flows", l.relay, missing, len(l.flows))
		}
		missing = 0
		for i, f := range l.flows {
			if f.isUp() {
				continue
			}
			missing++
			if f.check != nil {
				_, _ = unix.Write(f.socket, f.check)
			}
			l.send(set, f, up, 1)
			if f.ways[up].next.Load() > 0 {
				l.send(set, f, down, 1)
			}
			pace(i)
		}
	}
	time.Sleep(drainTime)
}

// send sends datagrams of a flow in one call.
func (l *lane) send(set *mmsg, f *udpFlow, d direction, datagrams int) {
	socket := f.socket
	id := f.originID
	to := (*unix.RawSockaddrInet4)(nil)
	if d == down {
		socket = l.origin.socket
		id = f.id
		to = &f.peer
	}
	w := &f.ways[d]
	now := time.Now().UnixNano()
	for i := range datagrams {
		b := set.buffers[i][:l.row.kind.size]
		l.row.kind.header(b, id, w.sent)
		if d != l.row.to {
			l.row.kind.feedback(b)
		}
		mark(b, f.id, w.sent, now)
		w.sent++
		set.vectors[i].SetLen(len(b))
		set.address(i, to)
	}
	set.send(socket, 0, datagrams)
}

// measure sends on all flows and counts the arrivals in a window.
func (l *lane) measure(tb testing.TB, window time.Duration) (r reading) {
	tb.Helper()
	before := l.keepAlive()
	done := make(chan struct{})
	var sending sync.WaitGroup
	sending.Go(func() { l.stream(done) })
	time.Sleep(warmup)
	from := l.end().take()
	used := l.cpuTime(tb)
	time.Sleep(window)
	r.tally = l.end().take()
	r.used = l.cpuTime(tb) - used
	close(done)
	sending.Wait()
	time.Sleep(drainTime)
	r.sent = l.sent() - before
	after := l.end().take()
	r.lost += from.lost + after.lost + l.outstanding()
	r.bad += from.bad + after.bad
	return r
}

// end returns the receiver's meter.
func (l *lane) end() *meter {
	if l.row.to == up {
		return &l.origin.meter
	}
	return &l.clients.meter
}

func (l *lane) sent() (datagrams int) {
	for _, f := range l.flows {
		datagrams += int(f.ways[l.row.to].sent)
	}
	return datagrams
}

// outstanding counts the datagrams sent after each flow's last arrival.
func (l *lane) outstanding() (datagrams int) {
	for _, f := range l.flows {
		w := &f.ways[l.row.to]
		datagrams += int(w.sent - w.next.Load())
	}
	return datagrams
}

// keepAlive sends a datagram both ways on each flow, to avoid the 30 s idle timeout. It
// resets the losses and returns the number of datagrams sent before.
func (l *lane) keepAlive() (before int) {
	for _, f := range l.flows {
		for d := range f.ways {
			f.ways[d].sent = f.ways[d].next.Load()
		}
	}
	l.end().take()
	before = l.sent()
	set := newMmsg(1)
	for i, f := range l.flows {
		for d := range f.ways {
			l.send(set, f, direction(d), 1)
		}
		pace(i)
	}
	return before
}

// pace slows a loop over flows, to avoid a burst.
func pace(i int) {
	if i%16 == 0 {
		time.Sleep(time.Millisecond)
	}
}

// stream sends the frames of all flows, evenly spread in time, until done is
// closed.
func (l *lane) stream(done <-chan struct{}) {
	set := newMmsg(datagramsPerFrame)
	step := time.Second / time.Duration(udpFrameRate*len(l.flows))
	due := time.Now()
	for i := 0; !isClosed(done); i = (i + 1) % len(l.flows) {
		for wait := time.Until(due); wait > 0; wait = time.Until(due) { // again after a signal
			// time.Sleep is too coarse: several frames are due per millisecond.
			sleep := unix.NsecToTimespec(wait.Nanoseconds())
			_ = unix.Nanosleep(&sleep, nil)
		}
		l.send(set, l.flows[i], l.row.to, datagramsPerFrame)
		due = due.Add(step)
	}
}

// cpuTime returns the relay's CPU time.
func (l *lane) cpuTime(tb testing.TB) time.Duration {
	tb.Helper()
	if l.pid == 0 {
		return 0
	}
	return cpuTime(tb, l.pid)
}
