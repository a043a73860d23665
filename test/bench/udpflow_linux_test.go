//go:build full

package bench

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// direction is where media goes.
type direction int

const (
	up   direction = iota // from publishers
	down                  // to players
)

func (d direction) String() string { return [...]string{"up", "down"}[d] }

// udpFlow holds the client's and the origin's state of one flow.
type udpFlow struct {
	id, originID uint32 // socket IDs, as in SRT
	socket       int    // the client's
	check        []byte // WebRTC: the STUN check that opens the path; otherwise nil
	ways         [2]sequence
	// peer is the origin's destination. It is set before the first arrival is counted.
	peer unix.RawSockaddrInet4
}

// sequence numbers the datagrams of one direction of a flow.
type sequence struct {
	sent uint64        // datagrams; only the current sender accesses it
	next atomic.Uint64 // number of the next datagram that is to arrive
}

func (f *udpFlow) isUp() bool { return f.ways[up].next.Load() > 0 && f.ways[down].next.Load() > 0 }

// Each datagram has a mark after the protocol header, which relays may rewrite: magic, flow
// ID, sequence number, send time in nanoseconds, and a checksum of these and the payload.
const (
	markAt  = 16
	markEnd = markAt + 28
	magic   = 0x73727378
)

func mark(b []byte, flow uint32, number uint64, at int64) {
	binary.BigEndian.PutUint32(b[markAt:], magic)
	binary.BigEndian.PutUint32(b[markAt+4:], flow)
	binary.BigEndian.PutUint64(b[markAt+8:], number)
	binary.BigEndian.PutUint64(b[markAt+16:], uint64(at))
	for i := markEnd; i < len(b); i++ {
		b[i] = byte(i * 7)
	}
	binary.BigEndian.PutUint32(b[markAt+24:], checksum(b))
}

// castagnoli is the CRC with hardware support.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(b []byte) uint32 {
	return crc32.Update(crc32.Checksum(b[markAt:markEnd-4], castagnoli), castagnoli, b[markEnd:])
}

// flowOf returns the flow of a datagram, if it is one of ours.
func flowOf(b []byte) (id uint32, ok bool) {
	if len(b) < markEnd || binary.BigEndian.Uint32(b[markAt:]) != magic {
		return 0, false
	}
	return binary.BigEndian.Uint32(b[markAt+4:]), true
}

// meter counts the datagrams that arrive at one end.
type meter struct {
	mu sync.Mutex
	tally
}

// tally holds the counts of one period.
type tally struct {
	got, lost int // datagrams
	bad       int // corrupted or misrouted
	late      []time.Duration
}

// maxSample limits the latency samples. A window produces fewer.
const maxSample = 1 << 18

// take returns the tally and resets it.
func (m *meter) take() tally {
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.tally
	m.tally = tally{}
	return t
}

// arrivedLocked counts a datagram. It ignores duplicates, and a reordered datagram stays
// lost.
func (m *meter) arrivedLocked(w *sequence, b []byte, now int64) {
	if checksum(b) != binary.BigEndian.Uint32(b[markAt+24:]) {
		m.bad++
		return
	}
	number := binary.BigEndian.Uint64(b[markAt+8:])
	expected := w.next.Load()
	if number < expected {
		return
	}
	m.lost += int(number - expected)
	m.got++
	if len(m.late) < maxSample {
		m.late = append(m.late, time.Duration(now-int64(binary.BigEndian.Uint64(b[markAt+16:]))))
	}
	w.next.Store(number + 1)
}

// udpOrigin is the origin of all relays of a row: one socket.
type udpOrigin struct {
	meter

	socket int
	addr   netip.AddrPort
	answer func(p []byte) []byte // replies to unmarked datagrams; may be nil
	done   chan struct{}
	flows  map[uint32]*udpFlow // guarded by mu
}

// startUDPOrigin runs an origin until the test ends.
func startUDPOrigin(tb testing.TB, answer func([]byte) []byte) *udpOrigin {
	tb.Helper()
	o := &udpOrigin{answer: answer, done: make(chan struct{}), flows: make(map[uint32]*udpFlow)}
	var err error
	o.socket, err = udpSocket(netip.MustParseAddrPort("127.0.0.1:0"), netip.AddrPort{})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = unix.Close(o.socket) })
	bound, err := unix.Getsockname(o.socket)
	if err != nil {
		tb.Fatal(err)
	}
	at, ok := bound.(*unix.SockaddrInet4)
	if !ok {
		tb.Fatalf("bound to %v", bound)
	}
	o.addr = netip.AddrPortFrom(netip.AddrFrom4(at.Addr), uint16(at.Port))
	err = setReadTimeout(o.socket, unix.Timeval{Usec: 100_000})
	if err != nil { // to see that the test ends
		tb.Fatal(err)
	}
	var reading sync.WaitGroup
	reading.Go(o.read)
	tb.Cleanup(func() {
		close(o.done)
		reading.Wait()
	})
	return o
}

func (o *udpOrigin) add(flows []*udpFlow) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, f := range flows {
		o.flows[f.id] = f
	}
}

func (o *udpOrigin) read() {
	set := newMmsg(64)
	answers := newMmsg(1)
	for !isClosed(o.done) {
		n, err := set.receive(o.socket, unix.MSG_WAITFORONE)
		if err != nil {
			continue // timeout or ICMP error
		}
		now := time.Now().UnixNano()
		o.mu.Lock()
		for i := range n {
			b := set.received(i)
			if id, ok := flowOf(b); !ok {
				o.reply(answers, b, &set.peers[i])
			} else if f := o.flows[id]; f != nil {
				if f.ways[up].next.Load() == 0 {
					f.peer = set.peers[i]
				}
				o.arrivedLocked(&f.ways[up], b, now)
			}
		}
		o.mu.Unlock()
	}
}

func (o *udpOrigin) reply(set *mmsg, b []byte, to *unix.RawSockaddrInet4) {
	if o.answer == nil {
		return
	}
	if reply := o.answer(b); reply != nil {
		set.vectors[0].SetLen(copy(set.buffers[0], reply))
		set.address(0, to)
		set.send(o.socket, 0, 1)
	}
}

func isClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}

// clients is the receiving end of all clients of a relay.
type clients struct {
	meter

	epoll int
	flows map[int32]*udpFlow // by socket
}

// startClients reads the sockets of flows until the test ends.
func startClients(tb testing.TB, flows []*udpFlow) *clients {
	tb.Helper()
	c := &clients{flows: make(map[int32]*udpFlow)}
	var err error
	c.epoll, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = unix.Close(c.epoll) })
	for _, f := range flows {
		c.flows[int32(f.socket)] = f
		err = watch(c.epoll, f.socket)
		if err != nil {
			tb.Fatal(err)
		}
	}
	var reading sync.WaitGroup
	done := make(chan struct{})
	reading.Go(func() { c.read(done) })
	tb.Cleanup(func() {
		close(done)
		reading.Wait()
	})
	return c
}

func (c *clients) read(done <-chan struct{}) {
	set := newMmsg(16)
	ready := make([]unix.EpollEvent, 256)
	const poll = 100 // ms, to see that the test ends
	for !isClosed(done) {
		n, err := unix.EpollWait(c.epoll, ready, poll)
		if err != nil && !errors.Is(err, unix.EINTR) {
			return
		}
		for _, event := range ready[:max(n, 0)] {
			c.readFrom(event.Fd, set)
		}
	}
}

func (c *clients) readFrom(fd int32, set *mmsg) {
	n, err := set.receive(int(fd), unix.MSG_DONTWAIT)
	if err != nil {
		return
	}
	now := time.Now().UnixNano()
	f := c.flows[fd]
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range n {
		switch id, ok := flowOf(set.received(i)); {
		case !ok: // an answer to a check
		case id != f.id:
			c.bad++
		default:
			c.arrivedLocked(&f.ways[down], set.received(i), now)
		}
	}
}
