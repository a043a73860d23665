package datagram

import (
	"net"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// again returns another socket of the same port, as another process has it.
func again(t *testing.T, s *Socket) *Socket {
	t.Helper()
	var f *os.File
	if err := s.Control(func(fd uintptr) {
		if copied, err := unix.Dup(int(fd)); err == nil {
			f = os.NewFile(uintptr(copied), "port")
		}
	}); err != nil || f == nil {
		t.Fatalf("no copy of the port: %v", err)
	}
	packets, err := net.FilePacketConn(f)
	if err != nil {
		t.Fatal(err)
	}
	_ = f.Close()
	conn, ok := packets.(*net.UDPConn)
	if !ok {
		t.Fatalf("copy is a %T", packets)
	}
	copied, err := New(conn, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = copied.Close() })
	return copied
}

// Three processes have a port one after the other, and each goes on with its flows.
func TestFlowsOfFormerProcessesGoOn(t *testing.T) {
	lost := make(chan string, 1)
	serve := func(s *Socket, flow string) Take {
		return func(b []byte, from Way, out *Sender) {
			switch {
			case string(b) == flow:
				out.Queue(s, []byte("by "+flow), from)
			case !s.Unknown(b, from):
				lost <- flow + " lost " + string(b)
			}
		}
	}
	first := listenUDP(t, "0.0.0.0:0")
	start(t, first, serve(first, "first"))
	last := first
	for _, flow := range []string{"second", "third"} {
		next := again(t, last)
		here, there := net.Pipe()
		next.Precede(here)
		last.Succeed(there)
		start(t, next, serve(next, flow))
		last.Stop()
		last = next
	}
	client := dial(t, loopback(first), nil)
	answers := received(t, client)
	for _, flow := range []string{"first", "third", "second", "first"} {
		if err := client.Send([]byte(flow), Way{}); err != nil {
			t.Fatal(err)
		}
		if got := string(next(t, answers)); got != "by "+flow {
			t.Errorf("%s was answered %q", flow, got)
		}
	}
	if err := client.Send([]byte("nobody's"), Way{}); err != nil {
		t.Fatal(err)
	}
	if got := <-lost; got != "third lost nobody's" {
		t.Errorf("%s; want it to come back to the third", got)
	}
}
