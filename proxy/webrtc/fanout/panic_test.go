package fanout

import (
	"errors"
	"testing"

	"srsx/proxy/panics"
	"srsx/proxy/transport/datagram"
	"srsx/test/kit/proxytest"
)

func TestPanicEndsOneViewer(t *testing.T) {
	recorded := proxytest.ExpectPanics(t)
	s := newStream()
	victim := watch(t, s)
	neighbour := watch(t, s)
	var reason error
	victim.end = func(err error) { reason = err }
	victim.send = func([]byte, *datagram.Sender) {
		if reason == nil { // it may be offered more packets before it has left
			panic("test")
		}
	}
	(&source{to: s}).send(1, key)
	if !errors.Is(reason, panics.ErrPanic) || len(neighbour.got) != perFrame {
		t.Errorf("the victim ended with %v, and the neighbour got %d packets; want ErrPanic and a frame", reason, len(neighbour.got))
	}
	s.leave(victim.Viewer) // needs the stream's lock
	recorded.RequireOne(t, t.Name())
}
