package edge

import (
	"slices"
	"testing"
)

// withModEx puts extensions before the packet type of a message of enhanced RTMP.
func withModEx(size int, packet byte, rest string) []byte {
	length := []byte{byte(size - 1)}
	if size > 255 {
		length = []byte{255, byte((size - 1) >> 8), byte(size - 1)}
	}
	return slices.Concat([]byte{0x97}, length, make([]byte, size), []byte{packet}, []byte(rest))
}

func TestClassifyKnowsEveryCodec(t *testing.T) {
	const audio, video = audioType, videoType
	for name, test := range map[string]struct {
		typ  uint8
		data []byte
		kind kind
		tr   track
	}{
		"AVC header":               {video, []byte{0x17, 0, 0}, header, track{typ: video}},
		"AVC key frame":            {video, []byte{0x17, 1, 0}, keyFrame, track{typ: video}},
		"AVC end":                  {video, []byte{0x17, 2, 0}, frame, track{typ: video}},
		"AVC frame":                {video, []byte{0x27, 1, 0}, frame, track{typ: video}},
		"AVC seek":                 {video, []byte{0x57, 0}, frame, track{typ: video}},
		"fourCC seek":              {video, []byte("\xd0avc1\x00"), frame, track{typ: video}},
		"H.263 key frame":          {video, []byte{0x12, 0, 0}, keyFrame, track{typ: video}},
		"HEVC by id, header":       {video, []byte{0x1c, 0, 0}, header, track{typ: video}},
		"HEVC by id, key":          {video, []byte{0x1c, 1, 0}, keyFrame, track{typ: video}},
		"AV1 by id, header":        {video, []byte{0x1d, 0, 0}, header, track{typ: video}},
		"fourCC header":            {video, []byte("\x90hvc1"), header, track{typ: video}},
		"fourCC key frame":         {video, []byte("\x91hvc1"), keyFrame, track{typ: video}},
		"fourCC key frame X":       {video, []byte("\x93av01"), keyFrame, track{typ: video}},
		"fourCC frame":             {video, []byte("\xa1hvc1"), frame, track{typ: video}},
		"fourCC end":               {video, []byte("\x92hvc1"), frame, track{typ: video}},
		"colours":                  {video, []byte("\x94hvc1"), header, track{typ: video, part: extraHeader}},
		"header of a track":        {video, []byte("\x96\x00hvc1\x02"), header, track{typ: video, id: 2}},
		"key frame of track":       {video, []byte("\x96\x01hvc1\x02"), frame, track{typ: video, id: 2}},
		"key frame of first":       {video, []byte("\x96\x11hvc1\x00\x00\x00\x01"), keyFrame, track{typ: video}},
		"tracks of codecs":         {video, []byte("\x96\x20hvc1\x01\x00\x00\x01"), header, track{typ: video, id: 1}},
		"extended key frame":       {video, withModEx(3, 0x01, "hvc1"), keyFrame, track{typ: video}},
		"much extended":            {video, withModEx(300, 0x00, "hvc1"), header, track{typ: video}},
		"extended track":           {video, withModEx(3, 0x06, "\x00hvc1\x03"), header, track{typ: video, id: 3}},
		"cut in an extension":      {video, []byte{0x97, 200, 0}, frame, track{typ: video}},
		"cut in its length":        {video, []byte{0x97, 255}, frame, track{typ: video}},
		"cut in a track":           {video, []byte("\x96\x00hv"), frame, track{typ: video}},
		"AAC header":               {audio, []byte{0xaf, 0}, header, track{typ: audio}},
		"AAC":                      {audio, []byte{0xaf, 1}, frame, track{typ: audio}},
		"MP3":                      {audio, []byte{0x2f, 0}, frame, track{typ: audio}},
		"fourCC audio header":      {audio, []byte("\x90Opus"), header, track{typ: audio}},
		"fourCC audio":             {audio, []byte("\x91Opus"), frame, track{typ: audio}},
		"channels":                 {audio, []byte("\x94Opus"), header, track{typ: audio, part: extraHeader}},
		"header of an audio track": {audio, []byte("\x95\x00Opus\x01"), header, track{typ: audio, id: 1}},
		"metadata":                 {dataType, []byte("\x02\x00\x0aonMetaData\x08"), header, track{typ: dataType}},
		"other data":               {dataType, []byte("\x02\x00\x0aonTextData\x08"), frame, track{typ: dataType}},
		"nothing":                  {video, nil, frame, track{typ: video}},
	} {
		if kind, tr := classify(Message{Type: test.typ, Data: test.data}); kind != test.kind || tr != test.tr {
			t.Errorf("%s is %d of %+v; want %d of %+v", name, kind, tr, test.kind, test.tr)
		}
	}
}
