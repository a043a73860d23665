package relay

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"time"
)

// Moving a relay loses no bytes and triggers no timeout.
func TestRelaysMoveBetweenLoops(t *testing.T) {
	e := New(time.Millisecond)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	pair := func() (mine, theirs net.Conn) {
		mine, err = net.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		theirs, err = ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		_ = mine.SetDeadline(time.Now().Add(30 * time.Second))
		return mine, theirs
	}
	e.loops.Size = func(int) int { return 2 }
	e.loops.Move = nil // only the test moves relays
	var loops [2]*loop
	for i := range loops {
		loops[i], err = e.loops.Acquire()
		if err != nil {
			t.Fatal(err)
		}
		defer loops[i].Release()
	}
	var transfers, ended sync.WaitGroup
	for seed := range byte(8) {
		client, c := pair()
		origin, o := pair()
		ended.Add(1)
		r, _ := e.Join(Side{Conn: c, ReadTimeout: time.Minute}, Side{Conn: o}, func(End) { ended.Done() }).(*loopRelay)
		content := make([]byte, 4_000_000)
		_, _ = rand.NewChaCha8([32]byte{seed}).Read(content)
		transfers.Go(func() {
			for rest := content; len(rest) > 0; {
				n := min(len(rest), 20_000)
				_, _ = client.Write(rest[:n])
				rest = rest[n:]
				swapLoop(t, r, loops) // 200 times, so it ends on the loop that it has acquired
			}
			_ = client.Close()
		})
		transfers.Go(func() {
			if received, err := io.ReadAll(origin); err != nil || !bytes.Equal(received, content) {
				t.Errorf("relay %d: %d bytes arrived of %d, or they differ: %v", seed, len(received), len(content), err)
			}
			_ = origin.Close()
		})
	}
	transfers.Wait()
	ended.Wait()
}

// swapLoop moves a relay to the other of two loops.
func swapLoop(t *testing.T, r *loopRelay, loops [2]*loop) {
	t.Helper()
	from := loops[0]
	to := loops[1]
	if r.loop == to {
		from, to = to, from
	}
	moved := make(chan bool)
	from.Post(func() { moved <- move(&r.sides[Client], to) && !move(&r.sides[Origin], to) })
	if !<-moved {
		t.Error("the relay did not move exactly once")
	}
}
