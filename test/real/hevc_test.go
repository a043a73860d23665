//go:build full

package real

import (
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h264"

	"srsx/test/kit/clips"
	"srsx/test/kit/mediatest"
)

var errHEVC = errors.New("invalid HEVC tag")

// recordHEVC writes tags as MPEG-TS, because ffmpeg before 6.1 cannot read HEVC in FLV. A key frame
// gets the parameter sets of the last sequence header, so a missing header still shows.
func recordHEVC(next func() (mediatest.Tag, error), kind clips.Kind, to io.Writer) error {
	writer, err := clips.NewTSWriter(to, kind)
	var sets [][]byte
	for err == nil {
		var tag mediatest.Tag
		tag, err = next()
		at := time.Duration(tag.Timestamp) * time.Millisecond
		switch {
		case tag.Type == mediatest.TypeAudio && len(tag.Data) > 2 && !tag.Header():
			err = writer.Write(clips.Frame{Track: clips.Sound, DTS: at, PTS: at, Units: [][]byte{tag.Data[2:]}})
		case tag.Type == mediatest.TypeVideo && len(tag.Data) > 8:
			packetType, delay, body := splitHEVC(tag.Data)
			if packetType == 0 {
				sets, err = parameterSets(body)
				continue
			}
			var units h264.AVCC // H.265 has the same lengths before its NAL units
			err = units.Unmarshal(body)
			if err != nil {
				continue
			}
			if tag.Keyframe() {
				units = slices.Concat(sets, units)
			}
			err = writer.Write(clips.Frame{Track: clips.Picture, DTS: at, PTS: at + delay, Units: units})
		}
	}
	return err
}

// splitHEVC reads a video tag of Enhanced RTMP v1, or one with the codec id 12.
func splitHEVC(data []byte) (packetType byte, delay time.Duration, body []byte) {
	enhanced := data[0]&0x80 != 0
	packetType = data[1]
	body = data[2:]
	if enhanced {
		packetType = data[0] & 0x0f
		body = data[5:]
	}
	if enhanced && packetType != 1 {
		return packetType, 0, body
	}
	return packetType, time.Duration(binary.BigEndian.Uint16(body[1:])) * time.Millisecond, body[3:]
}

// parameterSets reads an HEVCDecoderConfigurationRecord with one NAL unit in each array.
func parameterSets(record []byte) (sets [][]byte, err error) {
	const recordHeader, arrayHeader = 23, 5 // bytes
	for rest := record[min(recordHeader, len(record)):]; len(rest) > arrayHeader; {
		end := arrayHeader + int(binary.BigEndian.Uint16(rest[3:]))
		if end > len(rest) {
			return nil, errHEVC
		}
		sets = append(sets, rest[arrayHeader:end])
		rest = rest[end:]
	}
	return sets, nil
}
