package mediafile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"time"

	"srsx/proxy/media/splice"
)

// Sizes in bytes (FLV 10.1, annex E.3 and E.4.1).
const (
	tagHeader   = 11
	tagTrailer  = 4
	longestHead = 8 // of a tag's body, before the codec's own data
)

// tag is an FLV tag, of which only the start was read.
type tag struct {
	kind   uint8
	at     time.Duration
	offset int64 // of the body
	size   int64 // of the body
	head   [longestHead]byte
}

// flvReader adds the tags of an FLV file to an index. It leaves out script data, which describes the
// file and not the feed.
type flvReader struct {
	*index

	videoConfig uint16 // of the last sequence header

	earlyVideo, earlyAudio bool // frames came before the first sequence header
}

func readFLV(x *index) error {
	const atDataOffset = 5
	r := flvReader{index: x}
	var dataOffset [4]byte
	_, err := x.file.ReadAt(dataOffset[:], atDataOffset)
	if errors.Is(err, io.EOF) {
		x.cutOff = true
		return nil
	}
	offset := int64(binary.BigEndian.Uint32(dataOffset[:])) + tagTrailer
	for err == nil && offset < x.file.Size() && !x.cutOff {
		offset, err = r.readTag(offset)
	}
	lacksHeader := (r.earlyVideo && len(x.video.configs) == 0) || (r.earlyAudio && len(x.audio.configs) == 0)
	if err == nil && lacksHeader {
		return encodeAll.because("a track has no sequence header")
	}
	return err
}

// readTag reads the tag at an offset, and returns the offset of the next.
func (r *flvReader) readTag(offset int64) (next int64, err error) {
	const encrypted = 0x20
	var b [tagHeader + longestHead]byte
	_, err = r.file.ReadAt(b[:], offset)
	if err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	t := tag{
		kind:   b[0],
		at:     time.Duration(int32(bits.RotateLeft32(binary.BigEndian.Uint32(b[4:]), -8))) * time.Millisecond,
		offset: offset + tagHeader,
		size:   int64(binary.BigEndian.Uint32(b[:]) & 0xffffff),
		head:   [longestHead]byte(b[tagHeader:]),
	}
	next = t.offset + t.size + tagTrailer
	if t.offset+t.size > r.file.Size() {
		r.cutOff = true
		return next, nil
	}
	switch t.kind {
	case splice.Video:
		err = r.addVideo(t)
	case splice.Audio:
		err = r.addAudio(t)
	case splice.Data:
	case splice.Video | encrypted, splice.Audio | encrypted:
		err = errEncrypted
	default:
		r.cutOff = true
	}
	if err != nil {
		return 0, err
	}
	return next, r.count(1)
}

func (r *flvReader) addAudio(t tag) error {
	const (
		headSize = 2
		mp3      = 2
	)
	switch format := t.head[0] >> 4; {
	case t.size <= headSize:
		return nil
	case format == mp3:
		return unsupportedAudio("MP3")
	case format != flvAAC:
		return unsupportedAudio(fmt.Sprintf("FLV format %d", format))
	case t.head[1] == sequenceStart:
		_, err := r.addConfig(&r.audio, codecAAC, t, headSize)
		return err
	case len(r.audio.configs) == 0:
		r.earlyAudio = true
		return nil
	default:
		return r.add(&r.audio, frame{offset: t.offset + headSize, size: uint32(t.size - headSize), at: t.at})
	}
}

func (r *flvReader) addVideo(t tag) error {
	frameType := t.head[0] >> 4 & 7
	if t.size < 2 || frameType == commandFrame {
		return nil
	}
	h, err := parseVideoHead(t.head)
	switch {
	case err != nil:
		return err
	case t.size <= h.size:
		return nil
	case h.packet == sequenceStart:
		r.videoConfig, err = r.addConfig(&r.video, h.codec, t, h.size)
		return err
	case h.packet != codedFrames:
		return nil
	case len(r.video.configs) == 0:
		r.earlyVideo = true
		return nil
	}
	return r.add(&r.video, frame{
		offset: t.offset + h.size,
		size:   uint32(t.size - h.size),
		at:     t.at,
		delay:  h.delay,
		config: r.videoConfig,
		key:    frameType == keyFrame,
	})
}

func (r *flvReader) addConfig(to *track, codec string, t tag, headSize int64) (uint16, error) {
	config, err := r.readConfig(t.offset+headSize, t.size-headSize)
	if err != nil {
		return 0, err
	}
	return to.addConfig(codec, config)
}

// videoHead is the start of a video tag's body.
type videoHead struct {
	codec  string
	packet uint8
	delay  time.Duration
	size   int64 // bytes
}

func parseVideoHead(b [longestHead]byte) (videoHead, error) {
	const shortHead = 5
	low := b[0] & 0x0f
	if b[0]&enhanced == 0 {
		h := videoHead{codec: codecAVC, packet: b[1], delay: compositionTime(b[1:]), size: shortHead}
		switch low {
		case flvAVC:
		case flvHEVC:
			h.codec = codecHEVC
		default:
			return h, unsupportedVideo(fmt.Sprintf("FLV codec %d", low))
		}
		return h, nil
	}
	if low >= multitrack {
		return videoHead{}, remux.because("it uses several tracks or extensions of enhanced FLV")
	}
	codec, err := videoCodec(string(b[1:shortHead]))
	h := videoHead{codec: codec, packet: low, size: shortHead}
	switch low {
	case codedFrames:
		h.delay = compositionTime(b[4:])
		h.size = longestHead
	case codedFramesX:
		h.packet = codedFrames
	}
	return h, err
}

// compositionTime reads the signed 24 bits that follow the first byte.
func compositionTime(b []byte) time.Duration {
	return time.Duration(int32(binary.BigEndian.Uint32(b)<<8)>>8) * time.Millisecond
}
