//go:build full

package e2e

import (
	"testing"

	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// gstreamer publishes the clip through one of GStreamer's RTMP sinks.
func (c *clip) gstreamer(t *testing.T, sink, url string) *peertest.Process {
	t.Helper()
	if sink == "rtmpsink" {
		url += " live=1" // librtmp: options follow the address
	}
	return c.pipeTo(t, "flv", toolPath(t, "gst-launch-1.0")+" -q fdsrc ! flvdemux name=clip"+
		" clip.video ! queue ! h264parse ! mux. clip.audio ! queue ! aacparse ! mux."+
		" flvmux name=mux streamable=true ! "+sink+" sync=false 'location="+url+"'")
}

// With B-frames, flvmux would give its first frames the same timestamp.
func TestGStreamerPublishes(t *testing.T) {
	t.Parallel()
	peer := startPeer(t, startLAL(t, "lal1"), startNginx(t, "nginx1"))
	for _, sink := range []string{"rtmpsink", "rtmp2sink"} {
		for _, app := range []string{"lal", "nginx"} {
			t.Run(sink+" to "+app, func(t *testing.T) {
				name := app + "/" + sink
				noBFrames.gstreamer(t, sink, "rtmp://"+peer.RTMP+"/"+name)
				waittest.Eventually(t, "publisher", publishing(t, peer, name))
				noBFrames.requirePlays(t, "rtmp://"+peer.RTMP+"/"+name, 2)
			})
		}
	}
}
