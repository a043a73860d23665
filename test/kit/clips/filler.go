package clips

import "slices"

// keyFrameWeight is how many other pictures a filled key frame is worth.
const keyFrameWeight = 5

// PictureSize returns the least size in bytes of a filled picture, or 0 for a kind without a bit rate.
func (k Kind) PictureSize() int {
	perGOP := int(k.GOP / PictureTime)
	return k.Bitrate / 8 / pictureRate * perGOP / (perGOP - 1 + keyFrameWeight)
}

// Fill brings a picture up to the kind's bit rate. The filler follows the data of the last slice, where
// decoders ignore it. A NAL unit of its own would be dropped on the way to RTP.
func (k Kind) Fill(f Frame) Frame {
	missing := k.PictureSize()
	if f.Key {
		missing *= keyFrameWeight
	}

	if f.Track != Picture || missing == 0 {
		return f
	}

	for _, unit := range f.Units {
		if k.isSlice(unit) {
			missing -= len(unit)
		}
	}

	last := len(f.Units) - 1
	f.Units = slices.Clone(f.Units)
	f.Units[last] = slices.Concat(f.Units[last], slices.Repeat([]byte{0xff}, max(0, missing)))

	return f
}

// isSlice reports whether a NAL unit holds a part of the picture (H.264 table 7-1, H.265 table 7-1).
func (k Kind) isSlice(unit []byte) bool {
	if k.HEVC {
		return hevcType(unit) < 32
	}

	return unit[0]&0x1f <= 5
}
