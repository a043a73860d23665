package datagram

import (
	"testing"

	"srsx/test/kit/proxytest"
)

func TestPanicDropsOneDatagramOfABatch(t *testing.T) {
	recorded := proxytest.ExpectPanics(t)
	port := listenUDP(t, "127.0.0.1:0")
	client := dial(t, port.Addr(), nil)
	for _, text := range []string{"before", "victim", "after"} {
		if err := client.Send([]byte(text), Path{}); err != nil {
			t.Fatal(err)
		}
	}
	echoes := received(t, client)
	start(t, port, func(b []byte, from Path, out *Sender) {
		if string(b) == "victim" {
			panic("test")
		}
		out.Queue(port, b, from)
	})
	for _, want := range []string{"before", "after"} {
		if got := next(t, echoes); string(got) != want {
			t.Errorf("got %q; want %q", got, want)
		}
	}
	recorded.RequireOne(t, t.Name())
}
