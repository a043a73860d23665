//go:build full

package real

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"srsx/test/kit/judge"
	"srsx/test/kit/realorigin"
)

// The programs that speak RTSP.
const (
	rtspFFmpeg    = "ffmpeg"
	rtspGStreamer = "GStreamer"
	rtspMediaMTX  = "MediaMTX"
)

// rtspClient is an encoder or a player.
type rtspClient struct {
	program   string
	transport string // tcp or udp
}

func (c rtspClient) String() string { return c.program + " by " + c.transport }

// runOnce runs a command line, and returns an error if it ends before ctx.
func runOnce(ctx context.Context, output io.Writer, line string) error {
	var messages bytes.Buffer
	words := strings.Fields(line)
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Stdout = output
	cmd.Stderr = &messages

	err := cmd.Run()
	if ctx.Err() != nil {
		return nil //nolint:nilerr // the show is over
	}

	return fmt.Errorf("%s %s has ended: %s: %s", clock(), words[0], fmt.Sprint(err), &messages)
}

// canForward reports whether a MediaMTX can publish by itself. A packaged one does not know its version.
func canForward(ctx context.Context, mediaMTX realorigin.Program) bool {
	version, _ := exec.CommandContext(ctx, mediaMTX.Path, "--version").Output()

	var major, minor int
	_, _ = fmt.Sscanf(string(version), "v%d.%d", &major, &minor)

	return major > 1 || minor >= 20
}

// publisher returns a function that runs the encoder.
func (p *rtspPerformance) publisher(c rtspClient) func(context.Context) {
	if c.program == "" {
		return p.encoder.run
	}

	if c.program == rtspMediaMTX {
		p.encoder.servers = []server{p.startMediaMTX(fmt.Sprintf("forward: [{dest: %q}]", p.url(p.entrance)))}
		return p.encoder.run
	}

	file := filepath.Join(p.t.TempDir(), "clip.flv")
	if err := os.WriteFile(file, p.encoder.clip.FLV(), 0o600); err != nil {
		p.t.Fatal(err)
	}

	// MediaMTX aligns the tracks by their arrival, so ffmpeg must not collect its frames of sound.
	line := "ffmpeg -nostdin -v error -re -i %s -c copy -muxdelay 0 -rtsp_transport %s -f rtsp %s"
	if c.program == rtspGStreamer {
		line = "gst-launch-1.0 -q filesrc location=%s ! flvdemux name=in rtspclientsink name=out protocols=%s location=%s " +
			"in.video ! queue ! h264parse ! out. in.audio ! queue ! aacparse ! out."
	}

	return func(ctx context.Context) {
		if err := runOnce(ctx, nil, fmt.Sprintf(line, file, c.transport, p.url(p.entrance))); err != nil {
			p.encoder.cuts = append(p.encoder.cuts, err)
		}
	}
}

// player returns a function that plays a URL once, and records what the program makes of it.
func (p *rtspPerformance) player(c rtspClient, url string, v *viewer) func(context.Context) {
	line := "ffmpeg -nostdin -v error -analyzeduration 500k -fpsprobesize 0 -rtsp_transport %s -i %s " +
		"-c copy -bsf:v dump_extra -max_interleave_delta 100k -muxdelay 0 -flush_packets 1 -f mpegts -"

	switch c.program {
	case rtspMediaMTX: // if it loses its source, it cuts its own viewer
		v.servers = []server{p.startMediaMTX(fmt.Sprintf("source: %q, rtspTransport: %s", url, c.transport))}
		return v.run
	case rtspGStreamer:
		const toMuxer = " ! queue max-size-time=0 max-size-buffers=0 ! out."

		codec, format := "h264", "avc3" // with parameter sets in the pictures
		if p.kind().HEVC {
			codec, format = "h265", "hev1"
		}

		// The muxer for MPEG-TS of GStreamer 1.22 at times loses a track, also without srsx.
		// So does gst-launch if a link from rtspsrc has caps: two threads then race to insert a filter.
		line = "gst-launch-1.0 -q rtspsrc name=in latency=500 protocols=%s location=%s matroskamux streamable=true name=out ! fdsink sync=false async=false" +
			" in. ! capsfilter caps=application/x-rtp,media=audio ! parsebin ! aacparse" + toMuxer +
			fmt.Sprintf(" in. ! rtp%sdepay ! %[1]sparse config-interval=-1 ! video/x-%[1]s,stream-format=%s", codec, format) + toMuxer
	}

	recording := new(judge.Recording)
	v.connections = []connection{{recording: recording}}

	return func(ctx context.Context) {
		v.lastError = runOnce(ctx, recording, fmt.Sprintf(line, c.transport, url))
		v.connections[0].cut = v.lastError
		if v.lastError != nil {
			p.t.Errorf("%s: %v", v.place, v.lastError)
		}
	}
}

// startMediaMTX starts one as a client, with settings for the stream's path.
func (p *rtspPerformance) startMediaMTX(settings string) server {
	const config = `{rtsp: false, hls: false, webrtc: false, srt: false, rtmpAddress: "{rtmp}", paths: {%q: {%s}}}`

	found, _ := realorigin.Find(p.t)
	for _, program := range found {
		if program.Kind == realorigin.MediaMTX {
			return server{Ports: realorigin.Start(p.t, program, fmt.Sprintf(config, stream, settings)).Ports, name: rtspMediaMTX}
		}
	}

	p.t.Fatal("MediaMTX is one of the players: set MTX_BIN")

	return server{}
}
