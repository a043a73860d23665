package live

import (
	"errors"

	"srsx/proxy/media/flv"
	"srsx/proxy/media/splice"
)

// splitter finds the messages of one body; see [splice.TSSplitter.Split].
type splitter interface {
	Split(b []byte) (m splice.Message, size int, err error)
}

// Types of messages, beyond those of package splice.
const (
	preamble   = flv.Preamble + iota // an FLV header or ID3 tag, which a player gets only once
	audioFrame                       // of MP3 or AAC
)

var errContainer = errors.New("body is not in the format of its extension")

// splitAs sets the splitter for an extension, unless such a body cannot be spliced.
func (d *body) splitAs(ext string) {
	switch ext {
	case ".flv":
		d.splitter = &d.flv
	case ".ts":
		d.splitter = splice.NewTSSplitter()
	case ".mp3", ".aac":
		d.splitter = &audioSplitter{}
	}
}

// audioSplitter splits MP3 and ADTS. Neither has timestamps, so it counts frames.
type audioSplitter struct{ clock uint32 }

func (a *audioSplitter) Split(b []byte) (m splice.Message, size int, err error) {
	const (
		id3Header = 10 // bytes; the other headers are shorter
		frameTime = 24 // ms, roughly
	)
	m.Type = audioFrame
	switch {
	case len(b) < id3Header:
		return m, 0, nil
	case string(b[:3]) == "ID3" && b[6] == 0: // ID3v2 section 3.1; up to 2 MB
		m.Type = preamble
		size = id3Header + int(b[7])<<14 + int(b[8])<<7 + int(b[9])
	case b[0] == 0xff && b[1]&0xf6 == 0xf0: // ADTS (ISO 14496-3, section 1.A.2.2)
		size = int(b[3]&3)<<11 | int(b[4])<<3 | int(b[5]>>5)
	case b[0] == 0xff && b[1]&0xe6 == 0xe2:
		size = mp3FrameSize(b)
	}
	if size == 0 {
		return m, 0, errContainer
	}
	if len(b) < size {
		return m, 0, nil
	}
	a.clock += frameTime
	m.Timestamp = a.clock
	m.Data = b[:size]
	return m, size, nil
}

// mp3FrameSize reads a header of layer III (ISO 11172-3 and 13818-3, section 2.4.2.3). It returns 0
// for the free format and for reserved values.
func mp3FrameSize(b []byte) int {
	const mpeg1, mpeg25 = 3, 0
	version := b[1] >> 3 & 3
	rate := [4]int{44100, 48000, 32000}[b[2]>>2&3]
	kbits := [16]int{0, 8, 16, 24, 32, 40, 48, 56, 64, 80, 96, 112, 128, 144, 160}[b[2]>>4]
	switch version { // MPEG-2 halves both the rate and the samples of a frame
	case mpeg1:
		kbits = [16]int{0, 32, 40, 48, 56, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320}[b[2]>>4]
	case mpeg25:
		rate /= 2
	}
	if rate == 0 || kbits == 0 {
		return 0
	}
	return 144_000*kbits/rate + int(b[2]>>1&1)
}
