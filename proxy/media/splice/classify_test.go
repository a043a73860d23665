package splice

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
	const audio, video = Audio, Video
	const ( // NAL units with their lengths
		delimiter = "\x00\x00\x00\x02\x09\xf0"
		recovery  = "\x00\x00\x00\x05\x06\x06\x01\xc4\x80"
		slice     = "\x00\x00\x00\x02\x41\x9a"
	)
	for name, test := range map[string]struct {
		typ  uint8
		data []byte
		kind Kind
		tr   Track
	}{
		"AVC header":               {video, []byte{0x17, 0, 0}, Header, Track{Type: video}},
		"AVC key frame":            {video, []byte{0x17, 1, 0}, KeyFrame, Track{Type: video}},
		"AVC end":                  {video, []byte{0x17, 2, 0}, Frame, Track{Type: video}},
		"AVC frame":                {video, []byte{0x27, 1, 0}, Frame, Track{Type: video}},
		"AVC recovery point":       {video, []byte("\x27\x01\x00\x00\x00" + delimiter + recovery + slice), KeyFrame, Track{Type: video}},
		"AVC other SEI":            {video, []byte("\x27\x01\x00\x00\x00" + "\x00\x00\x00\x02\x06\x05" + slice), Frame, Track{Type: video}},
		"AVC SEI after a slice":    {video, []byte("\x27\x01\x00\x00\x00" + slice + recovery), Frame, Track{Type: video}},
		"AVC unit too long":        {video, []byte("\x27\x01\x00\x00\x00" + "\xff\xff\xff\xff\x09\xf0" + recovery), Frame, Track{Type: video}},
		"AVC seek":                 {video, []byte{0x57, 0}, Frame, Track{Type: video}},
		"fourCC seek":              {video, []byte("\xd0avc1\x00"), Frame, Track{Type: video}},
		"H.263 key frame":          {video, []byte{0x12, 0, 0}, KeyFrame, Track{Type: video}},
		"HEVC by id, header":       {video, []byte{0x1c, 0, 0}, Header, Track{Type: video}},
		"HEVC by id, key":          {video, []byte{0x1c, 1, 0}, KeyFrame, Track{Type: video}},
		"AV1 by id, header":        {video, []byte{0x1d, 0, 0}, Header, Track{Type: video}},
		"fourCC header":            {video, []byte("\x90hvc1"), Header, Track{Type: video}},
		"fourCC key frame":         {video, []byte("\x91hvc1"), KeyFrame, Track{Type: video}},
		"fourCC key frame X":       {video, []byte("\x93av01"), KeyFrame, Track{Type: video}},
		"fourCC frame":             {video, []byte("\xa1hvc1"), Frame, Track{Type: video}},
		"fourCC end":               {video, []byte("\x92hvc1"), Frame, Track{Type: video}},
		"colours":                  {video, []byte("\x94hvc1"), Header, Track{Type: video, isInfo: true}},
		"header of a track":        {video, []byte("\x96\x00hvc1\x02"), Header, Track{Type: video, id: 2}},
		"key frame of track":       {video, []byte("\x96\x01hvc1\x02"), Frame, Track{Type: video, id: 2}},
		"key frame of first":       {video, []byte("\x96\x11hvc1\x00\x00\x00\x01"), KeyFrame, Track{Type: video}},
		"tracks of codecs":         {video, []byte("\x96\x20hvc1\x01\x00\x00\x01"), Header, Track{Type: video, id: 1}},
		"extended key frame":       {video, withModEx(3, 0x01, "hvc1"), KeyFrame, Track{Type: video}},
		"much extended":            {video, withModEx(300, 0x00, "hvc1"), Header, Track{Type: video}},
		"extended track":           {video, withModEx(3, 0x06, "\x00hvc1\x03"), Header, Track{Type: video, id: 3}},
		"cut in an extension":      {video, []byte{0x97, 200, 0}, Frame, Track{Type: video}},
		"cut in its length":        {video, []byte{0x97, 255}, Frame, Track{Type: video}},
		"cut in a track":           {video, []byte("\x96\x00hv"), Frame, Track{Type: video}},
		"AAC header":               {audio, []byte{0xaf, 0}, Header, Track{Type: audio}},
		"AAC":                      {audio, []byte{0xaf, 1}, Frame, Track{Type: audio}},
		"MP3":                      {audio, []byte{0x2f, 0}, Frame, Track{Type: audio}},
		"fourCC audio header":      {audio, []byte("\x90Opus"), Header, Track{Type: audio}},
		"fourCC audio":             {audio, []byte("\x91Opus"), Frame, Track{Type: audio}},
		"channels":                 {audio, []byte("\x94Opus"), Header, Track{Type: audio, isInfo: true}},
		"header of an audio track": {audio, []byte("\x95\x00Opus\x01"), Header, Track{Type: audio, id: 1}},
		"metadata":                 {Data, []byte("\x02\x00\x0aonMetaData\x08"), Header, Track{Type: Data}},
		"other data":               {Data, []byte("\x02\x00\x0aonTextData\x08"), Frame, Track{Type: Data}},
		"nothing":                  {video, nil, Frame, Track{Type: video}},
	} {
		if kind, tr := Classify(Message{Type: test.typ, Data: test.data}); kind != test.kind || tr != test.tr {
			t.Errorf("%s is %d of %+v; want %d of %+v", name, kind, tr, test.kind, test.tr)
		}
	}
}
