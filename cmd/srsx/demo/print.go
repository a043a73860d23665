package demo

import (
	"fmt"
	"os"
	"time"

	"srsx/cmd/srsx/command"
)

const banner = `
The cluster is running. Ctrl-C stops it.

  player    $http/?stream=live/demo
  console   $console/
  RTMP      $rtmp/live/demo
  HTTP-FLV  $http/live/demo.flv
  HLS       $http/live/demo.m3u8
  RTSP      $rtsp/live/demo   (for VLC or ffplay)

You can publish to $rtmp/live/mine. The channel live/channel
shows that stream, and the clip when you stop it.

Open the player. While it plays, paste these commands into another terminal.
What you drain or kill comes back, so you can repeat them.

1. See where each stream is, and why:
     $srsx placement list$addr
     $srsx placement explain live/demo$addr
2. Drain the origin of live/demo, or kill it:
     $srsx origin drain $origin -yes$addr
     kill -9 $originPID
3. Kill the leader:
     kill -9 $leaderPID

`

func (d *demo) printBanner() {
	cat := func(file string) string { return "$(cat " + command.ShellQuote(d.group.path(file)) + ")" }
	words := map[string]string{
		"http":    "http://" + local(d.args.Int("http")),
		"rtmp":    "rtmp://" + local(d.args.Int("rtmp")),
		"rtsp":    "rtsp://" + local(d.args.Int("rtsp")),
		"console": "http://" + local(d.args.Int("system-api")),
		"srsx":    command.ProgramName(d.process.Args[0]),
		"origin":  cat(originFile), "originPID": cat(originPIDFile), "leaderPID": cat(leaderPIDFile),
	}

	_, hasOtherPeer := d.process.Env("SRSX_ADDR") // the drain must not reach that one
	if hasOtherPeer || d.args.Int("system-api") != systemPort {
		words["addr"] = " -addr " + words["console"]
	}

	text := os.Expand(banner, func(name string) string { return words[name] })
	_ = command.Print(d.args, text, map[string]any{"http": words["http"], "rtmp": words["rtmp"], "rtsp": words["rtsp"], "console": words["console"], "dir": d.group.dir})
}

// say prints one line, with the time.
func (d *demo) say(format string, args ...any) {
	text := command.Printable(fmt.Sprintf(format, args...))
	_ = command.Print(d.args, time.Now().Format(time.TimeOnly)+"  "+text+"\n", map[string]any{"message": text})
}
