// Package packetizer turns the messages of FLV or RTMP into RTP and RTCP for players of RTSP, and describes them
// in SDP. It takes the default track of each type, and does no I/O.
package packetizer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"srsx/proxy/media/splice"
	"srsx/proxy/media/tag"
)

// ErrChanged means that a frame does not fit the description, so players need a new one.
var ErrChanged = errors.New("the format of a track has changed")

// reportInterval is the most media between two sender reports, in ms. GStreamer ignores the one before a track's
// first packet, so the next must come soon.
const reportInterval = 500

// Packetizer converts one stream. It is not safe for concurrent use.
type Packetizer struct {
	tracks  []*track
	leftOut []string

	hasBFrames bool

	zero     time.Time // the wall clock at timestamp 0; unset before the first frame
	now      int64     // the last frame's timestamp in ms, which does not wrap
	reported int64     // the same at the last sender reports

	arrived time.Time // of the last frame
	skipped uint32    // ms that are added to all timestamps
}

// New returns a packetizer for the tracks that samples show. Those are the headers in force, and then a
// frame of each codec that has no header.
func New(samples []splice.Message) *Packetizer {
	p := new(Packetizer)

	for _, tagType := range []uint8{tag.Video, tag.Audio} {
		t := newTrack(tagType, len(p.tracks))
		for _, m := range samples {
			if part := tag.First(m.Type, m.Data); t.takes(&part) {
				t.observe(&part)
			}
		}

		if t.describe() {
			p.tracks = append(p.tracks, t)
		} else if t.format.Codec != "" {
			p.leftOut = append(p.leftOut, t.format.Codec)
		}
	}

	return p
}

// LeftOut names the codecs of the tracks that cannot be converted.
func (p *Packetizer) LeftOut() []string { return p.leftOut }

// HasBFrames reports whether any picture so far is shown later than it is decoded.
func (p *Packetizer) HasBFrames() bool { return p.hasBFrames }

// Description returns the SDP (RFC 8866) with the latest parameter sets, or nil if there is no track.
func (p *Packetizer) Description() []byte {
	if len(p.tracks) == 0 {
		return nil
	}

	sdp := []byte("v=0\r\no=- 0 0 IN IP4 127.0.0.1\r\ns=Stream\r\nc=IN IP4 0.0.0.0\r\nt=0 0\r\n")
	for _, t := range p.tracks {
		media, parameters := "audio", t.payload.parameters
		if t.tagType == tag.Video {
			media, parameters = "video", t.sets.parameters(t.described.Codec)
		}

		sdp = fmt.Appendf(sdp, "m=%s 0 RTP/AVP %d\r\na=rtpmap:%[2]d %s\r\n", media, t.payload.number, t.payload.rtpMap())
		if parameters != "" {
			sdp = fmt.Appendf(sdp, "a=fmtp:%d %s\r\n", t.payload.number, parameters)
		}
	}

	return sdp
}

// Append appends the packets of a message as interleaved frames (RFC 2326, section 10.12). Track n of the description
// has its RTP on channel 2n, and its RTCP on the next. Sender reports and parameter sets precede each key frame, so a
// player can start there. A malformed frame is dropped. The only error is [ErrChanged], which leaves b as it is.
func (p *Packetizer) Append(b []byte, m splice.Message, arrived time.Time) ([]byte, error) {
	part := tag.First(m.Type, m.Data)
	i := slices.IndexFunc(p.tracks, func(t *track) bool { return t.takes(&part) })
	if i < 0 {
		return b, nil
	}

	t := p.tracks[i]
	t.observe(&part)
	if !part.IsFrame() {
		return b, nil
	}
	if t.hasChanged() {
		return b, ErrChanged
	}

	p.hasBFrames = p.hasBFrames || part.Delay != 0
	p.now += int64(int32(m.Timestamp + p.skipped - uint32(p.now)))
	p.arrived = arrived

	isFirst := p.zero.IsZero()
	if isFirst {
		p.zero = arrived.Add(-time.Duration(p.now) * time.Millisecond)
	}

	if isFirst || part.Kind == tag.KeyFrame || p.now-p.reported >= reportInterval {
		b = p.appendReports(b)
	}

	return t.appendFrame(b, &part, p.now), nil
}

// Resume says that the next frame continues the timestamps, although media may be lost. The RTP clocks then skip the pause.
// Otherwise GStreamer takes all further packets for late, and corrects each track at another time.
func (p *Packetizer) Resume(now time.Time) {
	const shortestPause = 500 * time.Millisecond // longer than SRS collects frames

	if pause := now.Sub(p.arrived); pause > shortestPause && !p.arrived.IsZero() {
		p.skipped += uint32(pause.Milliseconds())
		p.arrived = now
	}
}

// HasStoodStill reports whether the timestamps, up to the last one of a batch, hide a pause of over a second. A peer
// upstream has then joined two origins. After a mere delay, the batch would have the media of that pause.
func (p *Packetizer) HasStoodStill(last uint32, arrived time.Time) bool {
	const longestBatch = 500 // ms

	step := int32(last + p.skipped - uint32(p.now))

	return arrived.Sub(p.arrived) > time.Second && step > 0 && step < longestBatch
}

// appendReports ties all tracks to one clock. That clock follows the timestamps and is never corrected, because
// ffmpeg would move its own timestamps with it.
func (p *Packetizer) appendReports(b []byte) []byte {
	p.reported = p.now
	wall := p.zero.Add(time.Duration(p.now) * time.Millisecond)

	for _, t := range p.tracks {
		b = t.appendReport(b, p.now, wall)
	}

	return b
}

// appendFrameHeader starts an interleaved frame of size bytes.
func appendFrameHeader(b []byte, channel uint8, size int) []byte {
	return binary.BigEndian.AppendUint16(append(b, '$', channel), uint16(size))
}
