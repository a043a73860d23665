package fanout

import (
	"testing"

	"srsx/proxy/media/packet"
)

func TestKeyFrameDetection(t *testing.T) {
	for what, c := range map[string]struct {
		codec string
		b     []byte
		want  bool
	}{
		"H.264 parameter sets":             {"H264", []byte{0x67, 0x42}, true},
		"H.264 parameter sets, aggregated": {"H264", []byte{0x78, 0, 9, 0x67, 0x42}, true},
		"H.264 IDR":                        {"H264", []byte{0x65, 0x88}, true},
		"H.264 IDR, first fragment":        {"H264", []byte{0x7c, 0x85, 1}, true},
		"H.264 IDR, second fragment":       {"H264", []byte{0x7c, 0x05, 1}, false},
		"H.264 slice":                      {"H264", []byte{0x61, 0x88}, false},
		"H.265 parameter sets":             {"H265", []byte{0x40, 1, 0}, true},
		"H.265 IDR, first fragment":        {"H265", []byte{0x62, 1, 0x93, 0}, true},
		"H.265 IDR, last fragment":         {"H265", []byte{0x62, 1, 0x53, 0}, false},
		"H.265 slice":                      {"H265", []byte{0x02, 1, 0}, false},
		"VP8 key frame":                    {"VP8", []byte{0x10, 0x50}, true},
		"VP8 key frame of a browser":       {"VP8", []byte{0x90, 0xe0, 0x81, 2, 3, 4, 0x50}, true},
		"VP8 frame of a browser":           {"VP8", []byte{0x90, 0xe0, 0x81, 2, 3, 4, 0x51}, false},
		"VP8, continuation":                {"VP8", []byte{0x00, 0x50}, false},
		"VP8, cut off":                     {"VP8", []byte{0x90, 0xff}, false},
		"VP9 key frame":                    {"VP9", []byte{0x8b, 0x81, 2, 3}, true},
		"VP9 frame":                        {"VP9", []byte{0xcb, 0x81, 2, 3}, false},
		"VP9 key frame, upper layer":       {"VP9", []byte{0xab, 0x81, 2, 0x02}, false},
		"AV1 sequence":                     {"AV1", []byte{0x18, 1}, true},
		"AV1 frame":                        {"AV1", []byte{0x10, 1}, false},
		"H.264 sets after a delimiter":     {"H264", []byte{0x78, 0, 2, 9, 0xf0, 0, 2, 0x67, 0x42}, true},
		"H.264 IDR after SEI":              {"H264", []byte{0x78, 0, 3, 6, 5, 0, 0, 2, 0x65, 0x88}, true},
		"H.264 slice after a delimiter":    {"H264", []byte{0x78, 0, 2, 9, 0xf0, 0, 2, 0x41, 0x9a}, false},
		"H.264 with start codes":           {"H264", []byte{0x7c, 0x89, 0xf0, 0, 0, 0, 1, 0x65, 0x88}, true},
		"H.264 recovery point alone":       {"H264", []byte{6, 6, 1, 0xc4}, false},
		"H.265 IDR after a delimiter":      {"H265", []byte{0x60, 1, 0, 3, 0x46, 1, 0x50, 0, 2, 0x26, 1}, true},
		"H.265 slice after a delimiter":    {"H265", []byte{0x60, 1, 0, 3, 0x46, 1, 0x50, 0, 2, 2, 1}, false},
		"VP9 key frame of ffmpeg":          {"VP9", []byte{0x08, 0x82, 0x49, 0x83, 0x42, 0, 7, 0xf0, 4, 0x76}, true},
		"VP9 frame of ffmpeg":              {"VP9", []byte{0x08, 0x86, 0, 0x40}, false},
		"AV1 key frame in a sequence":      {"AV1", []byte{0x20, 2, 0x08, 0, 0x30, 0x10}, true},
		"AV1 header after a delimiter":     {"AV1", []byte{0x00, 1, 0x10, 2, 0x08, 0}, true},
		"AV1 header before another frame":  {"AV1", []byte{0x20, 2, 0x08, 0, 0x30, 0x30}, false},
		"AV1, continuation":                {"AV1", []byte{0x90, 0x08, 0}, false},
		"unknown codec":                    {"X", []byte{0, 0}, true},
	} {
		for size := range c.b {
			packet.StartsKeyFrame(c.codec, c.b[:size:size]) // must not panic
		}

		if got := packet.StartsKeyFrame(c.codec, c.b); got != c.want {
			t.Errorf("%s: %t; want %t", what, got, c.want)
		}
	}
}
