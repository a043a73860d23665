package pulled

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pion/rtp"

	"srsx/proxy/edge"
	"srsx/proxy/transport/rtspwire"
)

// ffmpeg loses the timestamp of the first picture that it gets by RTP, and cannot guess it if the stream has B-frames.
// If that picture is a key frame, "-c copy" to MPEG-TS fails. So ffmpeg first gets a lead-in: a copy of the second
// picture. It drops that, as when it joins another server in the middle of a GOP.

// secondPictureWait bounds the time for which the first picture is held back.
const secondPictureWait = 250 * time.Millisecond

// alignmentPause is the time that a player by UDP gets to read the first packet of each track.
const alignmentPause = 40 * time.Millisecond

// feed is the [rtsp.Feed] of a viewer.
type feed struct {
	*edge.RTPViewer

	isFFmpeg   bool
	byUDP      bool
	hasStarted bool   // the first picture has gone out
	rest       []byte // of the first batch; it follows after alignmentPause
}

// Start gives the cached GOP only to ffmpeg by TCP. By UDP, that burst would overflow the socket. GStreamer and MediaMTX
// set their clocks by the arrival of packets, so it would take their sound out of step.
func (f *feed) Start(byUDP bool, userAgent string) {
	f.isFFmpeg = strings.HasPrefix(userAgent, "Lavf") || strings.HasPrefix(userAgent, "FFmpeg")
	f.byUDP = byUDP
	f.RTPViewer.Start(f.isFFmpeg && !byUDP)
}

// Next sends the first two pictures together, with the sound between them. A key frame often ends its batch, and
// players would take the wait for the next batch for an offset of the sound.
func (f *feed) Next(ctx context.Context) ([][]byte, error) {
	if rest := f.rest; len(rest) > 0 {
		f.rest = nil
		time.Sleep(alignmentPause)

		return [][]byte{rest}, nil
	}

	batch, err := f.RTPViewer.Next(ctx)
	if err != nil || f.hasStarted {
		return batch, err
	}

	ctx, cancel := context.WithTimeout(ctx, secondPictureWait)
	defer cancel()

	held := slices.Concat(batch...)
	lead, hasPicture := leadIn(held)
	f.hasStarted = hasPicture

	for hasPicture && lead == nil && ctx.Err() == nil && batch != nil {
		batch, _ = f.RTPViewer.Next(ctx) // the next call returns an error of the stream again
		held = append(held, slices.Concat(batch...)...)
		lead, _ = leadIn(held)
	}

	if !f.isFFmpeg || !f.HasBFrames() {
		lead = nil
	}
	if f.byUDP {
		held, f.rest = cutAfterFirstSound(held)
	}

	return [][]byte{lead, held}, nil
}

// cutAfterFirstSound keeps the tracks in step at MediaMTX, which pairs the first picture with the last sound that it
// has read. By UDP each track has its own socket, so it might otherwise read all sound of the batch first.
func cutAfterFirstSound(frames rtspwire.Frames) (first, rest []byte) {
	const soundChannel = 2

	for channel, packet := range frames.All {
		first = rtspwire.AppendFrame(first, channel, packet)
		if channel == soundChannel {
			break
		}
	}

	return first, frames[len(first):]
}

// leadIn returns the second picture of channel 0, numbered and dated to precede the first. It is nil without one.
func leadIn(frames rtspwire.Frames) (lead []byte, hasPicture bool) {
	const pictureTicks = 3600 // 40 ms

	var pictures [2][]rtp.Packet
	complete := 0

	for channel, b := range frames.All {
		var p rtp.Packet
		if channel != 0 || complete == len(pictures) || p.Unmarshal(b) != nil {
			continue
		}

		pictures[complete] = append(pictures[complete], p)
		if p.Marker {
			complete++
		}
	}

	for i, p := range pictures[1] {
		p.SequenceNumber = pictures[0][0].SequenceNumber - uint16(len(pictures[1])-i)
		p.Timestamp = pictures[0][0].Timestamp - pictureTicks

		b, _ := p.Marshal() // it has no padding
		lead = rtspwire.AppendFrame(lead, 0, b)
	}

	return lead, pictures[0] != nil
}
