package quality

import (
	"fmt"
	"slices"
	"time"

	"srsx/proxy"
	"srsx/proxy/media/describe"
)

// longKeyFrameInterval is the shortest that gets advice, in seconds. Most platforms ask for 2, and allow 4.
const longKeyFrameInterval = 4.5

// advise names the settings that harm a stream's viewers whatever its verdict.
func advise(r *Report, longestStill time.Duration) []Advice {
	advice := []Advice{}
	add := func(code, format string, args ...any) {
		advice = append(advice, Advice{Code: code, Text: fmt.Sprintf(format, args...)})
	}
	video, _ := r.Media.First(describe.Video)
	hasWebRTC := slices.ContainsFunc(r.Audience, func(a Audience) bool { return proxy.Kind(a.Protocol).IsNegotiated() })
	if video.KeyFrameInterval >= longKeyFrameInterval {
		add("key-frame-interval", "Key frames are up to %.0f s apart, so viewers start late and HLS segments are long. Set the encoder to 2 s.",
			video.KeyFrameInterval)
	}
	if video.BFrames && hasWebRTC {
		add("b-frames", "The video has B-frames, which make it stutter for WebRTC viewers. Turn them off in the encoder.")
	}
	if longestStill >= minPause {
		add("still-picture", "Pictures were up to %s apart. That is normal for slides or a screen. For a camera, the encoder or its input drops frames.",
			seconds(longestStill))
	}
	isSettled := len(r.History.Points) > 2 // an encoder may begin with a burst
	if r.Encoder != nil && isSettled && !r.Trouble && valueOf(r.Encoder.Speed) >= 1.5 {
		add("faster-than-real-time", "Media arrives at %.1f times real time, so viewers skip or fall behind. Give ffmpeg the option -re for a file.",
			*r.Encoder.Speed)
	}
	return advice
}
