package agent

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"srsx/cmd/srsx/config"
	"srsx/cmd/srsx/devorigin"
	"srsx/lb"
	"srsx/proxy/channel"
	"srsx/proxy/channel/control"
	"srsx/proxy/inet/hostnet"
	"srsx/proxy/web/address"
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

// registerDev registers the built-in origin and its clip, which reaches it without this peer.
func (a *agent) registerDev(ctx context.Context, dev lb.Registration) error {
	err := a.balancer.Register(ctx, dev)
	if err != nil {
		return err
	}
	return a.balancer.Adopt(ctx, dev.Origin.ID, lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "demo"})
}

// hasDevChannel reports whether -dev adds its channel to a configuration.
func (a *agent) hasDevChannel(c *config.Config) bool {
	return a.config.Dev && a.group == nil && c.Channels == nil
}

// devChannel runs on demand, so that it adds no session or placement until it is watched.
func devChannel() control.Definition {
	live := func(name string) lb.Stream { return lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name} }
	inputs := []channel.Input{{Stream: live("mine")}, {Stream: live("demo")}}
	return control.Definition{OnDemand: true, Spec: channel.Spec{Name: live("channel"), Inputs: inputs}}
}

// printDevHelp prints addresses and commands that work as printed, for the listeners that are on.
func (a *agent) printDevHelp(w io.Writer) {
	web := a.localURL("http", "http")
	rtmp := a.localURL("rtmp", "rtmp")
	system := a.localURL("http", "system-api")
	line := func(url, text string) {
		if url != "" {
			_, _ = fmt.Fprintln(w, text)
		}
	}
	_, _ = fmt.Fprint(w, "\nsrsx is running with a built-in origin and a test clip. Ctrl-C stops it.\n\n")
	line(web, "  player    "+web+"/")
	line(system, "  console   "+system+"/")
	line(rtmp, "  RTMP      "+rtmp+devAddress(address.RTMP, "demo"))
	line(web, "  HTTP-FLV  "+web+devAddress(address.FLV, "demo"))
	line(web, "  HLS       "+web+devAddress(address.HLS, "demo"))
	line(rtmp, "\nPublish your own stream:\n  ffmpeg -re -f lavfi -i testsrc2=s=640x360:r=25 -f lavfi -i sine=440"+
		" -c:v libx264 -g 25 -pix_fmt yuv420p -c:a aac -f flv "+rtmp+devAddress(address.RTMP, "mine"))
	if a.hasDevChannel(a.config) {
		line(web, "\nThe channel live/channel shows that stream, and the clip when you stop it:\n  "+web+devAddress(address.FLV, "channel"))
	}

	srsx := commandName(a.process.Args[0])
	addr := ""
	if system != "http://127.0.0.1:12025" { // the default of -addr
		addr = " -addr " + shellQuote(system)
	}
	line(system, "\nList the origins and the streams:\n  "+srsx+" origin list"+addr+"\n  "+srsx+" placement list"+addr+"\n")
}

// devAddress returns what follows the port in one kind of address of live/NAME.
func devAddress(kind, name string) string {
	all := address.Of(address.Request{Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name}})
	return all[slices.IndexFunc(all, func(a address.Address) bool { return a.Kind == kind })].Rest
}

// localURL returns a listener's URL for clients on this host, or "" if the listener is off.
func (a *agent) localURL(scheme, flag string) string {
	port := a.port(flag)
	if port == 0 {
		return ""
	}
	if slices.Contains(a.config.TLSOnly, flag) {
		scheme += "s"
	}
	bound, _ := hostnet.Bound(a.config.Listeners()[flag])
	return scheme + "://" + netip.AddrPortFrom(cmp.Or(bound, hostnet.Loopback()), port).String()
}

// commandName returns a word that starts this program from a shell in any directory.
func commandName(arg0 string) string {
	if abs, err := filepath.Abs(arg0); err == nil && strings.Contains(arg0, "/") {
		arg0 = abs
	}
	return shellQuote(arg0)
}

var plainWord = regexp.MustCompile(`^[\w./:@+-]+$`)

func shellQuote(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
