package handover

import (
	"cmp"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"srsx/proxy/transport/datagram"
	"srsx/test/kit/proxytest"
)

// Three processes own a port one after another, and each keeps serving its own flow.
func TestUDPFlowsSurviveRestarts(t *testing.T) {
	t.Parallel()
	var port uint16
	serve := func(flow string) func(*Ports) {
		return func(p *Ports) {
			s, err := p.ListenUDP(t.Context(), "srt", "0.0.0.0:0")
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = s.Close() })
			port = cmp.Or(port, s.Addr().Port())
			err = s.Start(func(b []byte, from datagram.Path, out *datagram.Sender) {
				if string(b) == flow || !s.Unknown(b, from) {
					out.Queue(s, []byte(flow), from)
				}
			})
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	first := start(t, nil)
	serve("first")(first.ports)
	restart(t, restart(t, first, serve("second")), serve("third"))

	client, err := net.Dial("udp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	_ = client.SetDeadline(time.Now().Add(proxytest.Timeout))
	for _, flow := range []string{"first", "third", "second", "first", "new", "second"} {
		want := strings.Replace(flow, "new", "third", 1) // a new flow returns to the newest process
		_, err = client.Write([]byte(flow))
		if err != nil {
			t.Fatal(err)
		}
		reply := make([]byte, 100)
		if n, err := client.Read(reply); err != nil || string(reply[:n]) != want {
			t.Errorf("flow %s was answered by %q, %v; want %s", flow, reply[:n], err, want)
		}
	}
}
