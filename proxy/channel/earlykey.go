package channel

import (
	"bytes"
	"slices"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/splice"
	"srsx/proxy/media/tag"
)

// maxEarlyKey, in ms, keeps the step after the key frame below the 250 ms that SRS takes for a jump.
const maxEarlyKey = 160

// earlyKey has the key frame after a new video header decoded as early as possible. It is still shown at its time.
//
// mpegts.js loses one or two pictures before such a header, depending on how the network has cut the bytes. Chromium
// stops for good at that hole, unless some step between two decoding times is at least half as wide.
type earlyKey struct {
	header      []byte
	isNewHeader bool // since the last picture
	hasPicture  bool
	decoded     uint32 // timestamp of the last picture
}

// retime takes each message of a stream's only video track.
func (e *earlyKey) retime(m splice.Message) splice.Message {
	p := tag.First(m.Type, m.Data)
	if p.Codec != codec.H264 && p.Codec != codec.H265 { // others have only one time
		return m
	}

	early := min(max(int32(m.Timestamp-e.decoded)-1, 0), maxEarlyKey)

	if p.Kind == tag.Header {
		e.isNewHeader = e.isNewHeader || (e.hasPicture && !bytes.Equal(p.Data, e.header))
		e.header = p.Data
	}
	if e.isNewHeader && !p.IsFrame() {
		m.Timestamp -= uint32(early)
	}
	if !p.IsFrame() {
		return m
	}

	if e.isNewHeader && p.Kind == tag.KeyFrame {
		m.Timestamp -= uint32(early)
		m.Data = slices.Concat(tag.Head(p.Codec, p.Kind, p.Delay+early), p.Data)
	}

	e.isNewHeader = false
	e.hasPicture = true
	e.decoded = m.Timestamp

	return m
}
