package srt

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	gosrt "github.com/datarhei/gosrt"

	"srsx/proxy/gate/permits"
	"srsx/proxy/inet"
	"srsx/proxy/srt/wire"
)

func readAll(b *receiveBuffer) (all []byte) {
	p := make([]byte, 7) // splits payloads
	for n := b.read(p); n > 0; n = b.read(p) {
		all = append(all, p[:n]...)
	}
	return all
}

// The line has a round trip of 300 ms, loses 3 % each way, and is down for a second. The stream has 25 Mbit/s.
func TestPullRepairsALongLine(t *testing.T) {
	const roundTrip, perTick, ticks, sequences = 300 * time.Millisecond, 24, 2000, 1 << 31
	random := rand.New(rand.NewPCG(1, 2))
	next := uint32(sequences - 1000)
	buffer := receiveBuffer{first: next}
	arriving := make(map[int][]uint32) // by tick
	var sent, got []byte

	for tick := range ticks {
		now := time.Unix(1, 0).Add(time.Duration(tick) * ackInterval)
		passes := func() bool { return random.Float64() > 0.03 && tick/100 != 5 }
		for range perTick {
			arriving[tick] = append(arriving[tick], next)
			sent = binary.BigEndian.AppendUint32(sent, next)
			next = (next + 1) % sequences
		}
		for _, n := range arriving[tick] {
			if passes() {
				buffer.add(n, binary.BigEndian.AppendUint32(nil, n), now)
			}
		}

		buffer.expire(now.Add(-repairTime(roundTrip)))
		got = append(got, readAll(&buffer)...)
		nak := wire.Nak(0, 0, buffer.request(now, roundTrip/2))
		if !passes() {
			continue
		}

		due := tick + int(roundTrip/ackInterval)
		for first, last := range wire.Losses(nak) {
			for i := range uint32(wire.Distance(first, last) + 1) {
				arriving[due] = append(arriving[due], (first+i)%sequences)
			}
		}
	}

	if isWhole := bytes.HasPrefix(sent, got); !isWhole || len(got) < len(sent)*95/100 {
		t.Errorf("read %d of %d bytes; without a gap: %t", len(got), len(sent), isWhole)
	}
}

func TestPullGivesUpWhatCannotBeRepaired(t *testing.T) {
	now := time.Now()
	var buffer receiveBuffer
	want := func(step, text string) {
		t.Helper()
		if got := string(readAll(&buffer)); got != text {
			t.Errorf("%s: read %q; want %q", step, got, text)
		}
	}

	buffer.add(0, []byte("a"), now)
	buffer.add(2, []byte("c"), now)
	buffer.add(4, []byte("e"), now.Add(time.Second))
	buffer.add(receiveWindow, []byte("x"), now)
	want("two gaps", "a")

	if link := (&pullConn{buffer: buffer}).Link(); link.Packets != 5 || link.Lost != 2 {
		t.Errorf("link = %+v; want 2 of 5 packets lost", link)
	}

	buffer.expire(now)
	buffer.add(1, []byte("b"), now)
	want("the first has expired", "c")

	dropped, _ := wire.ParseDrop(wire.Drop(0, 0, 0, 1<<20))
	buffer.drop(dropped.First, dropped.Last)
	want("the sender has dropped the second", "e")

	buffer.add(1<<20, []byte("z"), now)
	want("a jump", "z")
}

// startLossyLine relays one caller to a listener. It loses the first copy of each step of the caller's
// handshake, and one in ten of the first 40 data packets.
func startLossyLine(t *testing.T, listener netip.AddrPort) netip.AddrPort {
	t.Helper()
	conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}

	seen := make(map[wire.Kind]int)
	data := 0
	loses := func(p []byte) bool {
		if !wire.IsControl(p) {
			data++
			return data < 40 && data%10 == 1
		}
		h, notHandshake := wire.ParseHandshake(p)
		seen[h.Kind]++
		return notHandshake == nil && seen[h.Kind] == 1
	}

	var relaying sync.WaitGroup
	relaying.Go(func() {
		var client netip.AddrPort
		p := make([]byte, defaultMTU)
		for {
			n, from, closed := conn.ReadFromUDPAddrPort(p)
			if closed != nil {
				return
			}
			to := client
			if from != listener {
				client = from
				to = listener
			}
			if !loses(p[:n]) {
				_, _ = conn.WriteToUDPAddrPort(p[:n], to)
			}
		}
	})
	t.Cleanup(relaying.Wait)
	t.Cleanup(func() { _ = conn.Close() })
	return inet.AddrPortOf(conn.LocalAddr())
}

func TestPullRepeatsLostHandshakesAndRequestsLostMedia(t *testing.T) {
	listener, err := gosrt.Listen("srt", "127.0.0.1:0", gosrt.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	sent := make([]byte, 50*payloadSize)
	_, _ = rand.NewChaCha8([32]byte{}).Read(sent)
	var sending sync.WaitGroup
	t.Cleanup(sending.Wait)
	sending.Go(func() {
		request, failed := listener.Accept2()
		if failed != nil {
			return
		}
		if conn, refused := request.Accept(); refused == nil {
			_, _ = conn.Write(sent)
			_, _ = io.Copy(io.Discard, conn) // until it has ended
		}
	})

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	pull, err := dialPull(ctx, permits.Probe(), startLossyLine(t, inet.AddrPortOf(listener.Addr())), "live/cam", connectTimeout)
	if err != nil {
		t.Fatal(err)
	}
	defer pull.Close() //nolint:errcheck // it never fails

	got := make([]byte, len(sent))
	n, err := io.ReadFull(pull, got)
	if !bytes.Equal(got, sent) {
		t.Errorf("read %d bytes, %v; want the %d that were sent", n, err, len(sent))
	}
}
