package judge

import (
	"bytes"
	"slices"
	"time"

	"srsx/test/kit/clips"
)

// countLostData leaves out the first pictures, since an origin may send its cached GOP without data messages.
func (j *Judge) countLostData(report *Report, pictures []placed, data []byte) {
	from := time.Duration(pictures[0].index)*clips.PictureTime + j.clip.GOP
	to := time.Duration(pictures[len(pictures)-1].index) * clips.PictureTime
	isFLV := bytes.HasPrefix(data, []byte("FLV"))

	for _, f := range j.clip.Frames {
		if f.DTS <= from || f.DTS >= to {
			continue
		}

		switch {
		case f.Track == clips.Data && isFLV && !bytes.Contains(data, f.Units[0]):
			report.LostData++
		case f.Track == clips.Data && !isFLV && !j.hasCueInPlace(f, pictures, data):
			report.LostSCTE35++
		case f.Track == clips.KLV && bytes.Count(data, f.Units[0]) != 1:
			report.LostKLV++
		}
	}
}

// hasCueInPlace reports whether a cue in MPEG-TS has moved in time as far as the picture before or after it.
func (j *Judge) hasCueInPlace(cue clips.Frame, pictures []placed, data []byte) bool {
	offset, at, found := clips.FindCue(data, cue.Units[0])
	next := slices.IndexFunc(pictures, func(p placed) bool { return p.offset > offset })
	if !found || next < 0 {
		return false
	}

	return slices.ContainsFunc(pictures[max(next-1, 0):next+1], func(p placed) bool {
		shift := p.dts - time.Duration(p.index)*clips.PictureTime
		return (at - cue.PTS - shift).Abs() < clips.PictureTime/2
	})
}
