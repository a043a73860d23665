package splice

import (
	"srsx/proxy/media/tag"
	"srsx/proxy/media/ts"
)

// PresentationTime returns when a frame is shown, in ms. With B-frames that is after its timestamp.
func PresentationTime(m Message) uint32 { return m.Timestamp + compositionTime(m) }

// compositionTime returns how many ms after its timestamp a picture is shown, or 0 if that is unknown.
func compositionTime(m Message) uint32 {
	const limit = 1000

	var ms uint32
	if m.Type == Video {
		ms = uint32(tag.First(m.Type, m.Data).Delay)
	} else if IsTS(m) {
		pts, dts, _ := ts.Times(m.Data)
		ms = uint32((pts - dts) % ts.ClockWrap / ts.TicksPerMS)
	}

	if ms > limit { // or negative
		return 0
	}
	return ms
}
