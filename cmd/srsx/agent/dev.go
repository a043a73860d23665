package agent

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"

	"srsx/lb"
	"srsx/proxy/devorigin"
	"srsx/proxy/hostnet"
)

// startDev runs the built-in origin on loopback and returns its registration.
func (a *agent) startDev(ctx context.Context) (lb.Registration, error) {
	var listeners [2]net.Listener
	for i := range listeners {
		ln, err := (&net.ListenConfig{}).Listen(ctx, "tcp", "127.0.0.1:0")
		if err != nil {
			return lb.Registration{}, fmt.Errorf("-dev: %w", err)
		}
		listeners[i] = ln
	}
	origin := devorigin.New(a.log)
	a.tasks.Go(func() error { return origin.Serve(ctx, listeners[0], listeners[1]) })
	return lb.Registration{Replace: true, Origin: lb.Origin{
		ID: "dev", Incarnation: lb.Incarnation{Server: "dev", Service: a.dir.NodeID(), PID: "0"}, IP: "127.0.0.1",
		Endpoints: lb.Endpoints{RTMP: []string{listeners[0].Addr().String()}, HTTP: []string{listeners[1].Addr().String()}},
		Weight:    lb.DefaultWeight, Static: true,
	}}, nil
}

func (a *agent) printDevHelp(w io.Writer) {
	at := func(flag string) netip.AddrPort {
		bound, _ := hostnet.Bound(a.config.Listeners()[flag])
		return netip.AddrPortFrom(cmp.Or(bound, hostnet.Loopback()), a.port(flag))
	}
	_, _ = fmt.Fprintf(w, `
srsx is running: one peer, with a small origin inside and a test clip at live/demo.

  watch     http://%[2]s/
  RTMP      rtmp://%[1]s/live/demo
  HTTP-FLV  http://%[2]s/live/demo.flv
  HLS       http://%[2]s/live/demo.m3u8
  publish   rtmp://%[1]s/live/mine

  ffmpeg -re -f lavfi -i testsrc2=s=640x360:r=25 -f lavfi -i sine=440 -c:v libx264 -g 25 -pix_fmt yuv420p -c:a aac -f flv rtmp://%[1]s/live/mine

  srsx origin list        list the origins
  srsx placement list     list the streams and their origins

`, at("rtmp"), at("http"))
}
