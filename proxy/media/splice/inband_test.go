package splice_test

import (
	"strings"
	"testing"

	"srsx/proxy/media/splice"
)

const (
	avcRecord  = "\x17\x00\x00\x00\x00\x01\x42\x00\x1e\xff\xe1\x00\x02\x67S\x01\x00\x02\x68P"
	avcKeyHead = "\x17\x01\x00\x00\x00"
	unitOfTwo  = "\x00\x00\x00\x02"
	avcSets    = unitOfTwo + "\x67S" + unitOfTwo + "\x68P"
	avcSlice   = unitOfTwo + "\x65I"
)

func withSets(frame, header string) string {
	return string(splice.WithParameterSets(splice.Message{Type: splice.Video, Data: []byte(frame)}, splice.Message{Type: splice.Video, Data: []byte(header)}))
}

func TestWithParameterSets(t *testing.T) {
	const delimiter, hevcSlice, hevcSets = unitOfTwo + "\x09\xf0", unitOfTwo + "\x26I", unitOfTwo + "\x40V" + unitOfTwo + "\x42S"
	hevcRecord := strings.Repeat("\x01", 21) + "\x03\x02\x20\x00\x01\x00\x02\x40V\x21\x00\x01\x00\x02\x42S"
	for name, c := range map[string]struct{ header, before, sets, after string }{
		"H.264":           {avcRecord, avcKeyHead, avcSets, avcSlice},
		"a delimiter":     {avcRecord, avcKeyHead + delimiter, avcSets, avcSlice},
		"has them":        {avcRecord, avcKeyHead, "", avcSets + avcSlice},
		"header is short": {avcRecord[:len(avcRecord)-1], avcKeyHead, "", avcSlice},
		"H.265":           {"\x90hvc1" + hevcRecord, "\x93hvc1", hevcSets, hevcSlice},
		"H.265 with time": {"\x90hvc1" + hevcRecord, "\x91hvc1\x00\x00\x28", hevcSets, hevcSlice},
		"codec 12":        {"\x1c\x00\x00\x00\x00" + hevcRecord, "\x1c\x01\x00\x00\x00", hevcSets, hevcSlice},
		"AV1":             {"\x90av01" + hevcRecord, "\x91av01", "", hevcSlice},
	} {
		if got := withSets(c.before+c.after, c.header); got != c.before+c.sets+c.after {
			t.Errorf("%s: %q; want %q", name, got, c.before+c.sets+c.after)
		}
	}
}

func TestNewFeedsHeaderCountsOnlyByItsParameterSets(t *testing.T) {
	for header, want := range map[string]bool{avcRecord + "\xfd\xf8\xf8\x00": false, strings.Replace(avcRecord, "S", "T", 1): true} {
		var timeline splice.Timeline
		timeline.Note(splice.Message{Type: splice.Video, Data: []byte(avcRecord)})
		timeline.Note(splice.Message{Type: splice.Video, Data: []byte(avcKeyHead + avcSlice)})
		timeline.Switch()

		if _, isSent := timeline.Retime(splice.Message{Type: splice.Video, Data: []byte(header)}); isSent != want {
			t.Errorf("%q is sent: %t; want %t", header, isSent, want)
		}
	}
}

func FuzzWithParameterSets(f *testing.F) {
	f.Add(avcKeyHead+avcSlice, avcRecord)
	f.Add("\x93hvc1\xff\xff\xff\xff\x46\x01", "\x90hvc1"+strings.Repeat("\xff", 30))
	f.Fuzz(func(t *testing.T, frame, header string) {
		if got := withSets(frame, header); len(got) < len(frame) || len(got) > len(frame)+2*len(header) {
			t.Errorf("%d bytes of a frame of %d and a header of %d", len(got), len(frame), len(header))
		}
	})
}
