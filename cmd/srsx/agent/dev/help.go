package dev

import (
	"fmt"
	"io"
	"slices"

	"srsx/cmd/srsx/agent/listeners"
	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/proxy/web/address"
)

// PrintHelp prints addresses and commands that work as printed, for the listeners that are on.
func PrintHelp(w io.Writer, arg0 string, c *config.Config, ports *listeners.Set) {
	web := ports.LocalURL("http", "http")
	rtmp := ports.LocalURL("rtmp", "rtmp")
	system := ports.LocalURL("http", "system-api")
	line := func(url, text string) {
		if url != "" {
			_, _ = fmt.Fprintln(w, text)
		}
	}

	_, _ = fmt.Fprint(w, "\nsrsx is running with a built-in origin and a test clip. Ctrl-C stops it.\n\n")
	line(web, "  player    "+web+"/")
	line(system, "  console   "+system+"/")
	line(rtmp, "  RTMP      "+rtmp+pathOf(address.RTMP, "demo"))
	line(web, "  HTTP-FLV  "+web+pathOf(address.FLV, "demo"))
	line(web, "  HLS       "+web+pathOf(address.HLS, "demo"))
	line(rtmp, "\nPublish your own stream:\n  ffmpeg -re -f lavfi -i testsrc2=s=640x360:r=25 -f lavfi -i sine=440"+
		" -c:v libx264 -g 25 -pix_fmt yuv420p -c:a aac -f flv "+rtmp+pathOf(address.RTMP, "mine"))
	if HasChannel(c, c) {
		line(web, "\nThe channel live/channel shows that stream, and the clip when you stop it:\n  "+web+pathOf(address.FLV, "channel"))
	}

	srsx := command.ProgramName(arg0)
	addr := ""
	if system != "http://127.0.0.1:12025" { // the default of -addr
		addr = " -addr " + command.ShellQuote(system)
	}

	line(system, "\nList the origins and the streams:\n  "+srsx+" origin list"+addr+"\n  "+srsx+" placement list"+addr+"\n")
}

// pathOf returns what follows the port in one kind of address of live/NAME.
func pathOf(kind, name string) string {
	all := address.Of(address.Request{Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name}})
	return all[slices.IndexFunc(all, func(a address.Address) bool { return a.Kind == kind })].Rest
}
