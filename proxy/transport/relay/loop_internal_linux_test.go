package relay

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"time"
)

// Moving a socket loses no bytes and triggers no timeout.
func TestSocketsMoveBetweenLoops(t *testing.T) {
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
	e.loops.Move = nil // only the test moves sockets
	var loops [2]*loop
	for i := range loops {
		loops[i], err = e.loops.Acquire()
		if err != nil {
			t.Fatal(err)
		}
		defer loops[i].Release()
	}
	var transfers sync.WaitGroup
	for seed := range byte(8) {
		far, near := pair()
		var socket Socket
		socket = e.Attach(near, SocketConfig{
			OnRead: func(b []byte) { socket.Write(b) }, OnDrain: func() {}, OnError: func(End) {}, ReadTimeout: time.Minute,
		})
		socket.SetReading(true)
		content := make([]byte, 4_000_000)
		_, _ = rand.NewChaCha8([32]byte{seed}).Read(content)
		transfers.Go(func() {
			defer far.Close()
			defer socket.Close()
			for piece := range slices.Chunk(content, 20_000) {
				_, _ = far.Write(piece)
				swapLoop(t, socket, loops) // 200 times, so it ends on the loop that it has acquired
			}
			received := make([]byte, len(content))
			if _, err := io.ReadFull(far, received); err != nil || !bytes.Equal(received, content) {
				t.Errorf("socket %d: other bytes came back, or %v", seed, err)
			}
		})
	}
	transfers.Wait()
}

// swapLoop moves a socket to the other of two loops.
func swapLoop(t *testing.T, socket Socket, loops [2]*loop) {
	t.Helper()
	s, _ := socket.(*loopSocket)
	from := loops[0]
	to := loops[1]
	if s.loop == to {
		from, to = to, from
	}
	moved := make(chan bool)
	from.Post(func() { moved <- s.move(to) })
	if !<-moved || s.move(to) {
		t.Error("the socket did not move exactly once")
	}
}
