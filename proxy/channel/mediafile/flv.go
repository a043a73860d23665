package mediafile

import (
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"time"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/flv"
	"srsx/proxy/media/splice"
	"srsx/proxy/media/tag"
)

// flvReader adds the tags of an FLV file to an index. It leaves out script data, which describes the
// file and not the feed, and all tracks but the default ones.
type flvReader struct {
	*index

	buffer      []byte // for the current tag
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
	offset := int64(binary.BigEndian.Uint32(dataOffset[:])) + flv.TagTrailerSize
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

	m, end, err := r.peek(offset)
	if err != nil {
		return 0, err
	}

	isKnown := m.Type == splice.Video || m.Type == splice.Audio || m.Type == splice.Data
	if m.Type == splice.Video|encrypted || m.Type == splice.Audio|encrypted {
		return 0, errEncrypted
	}
	if !isKnown || offset+int64(end) > r.file.Size() {
		r.cutOff = true
		return 0, nil
	}

	unread := end - flv.TagHeaderSize - len(m.Data)
	for p := range tag.Parts(m.Type, m.Data) {
		err = r.addPart(&p, frame{
			offset: offset + flv.TagHeaderSize + int64(p.Offset),
			size:   uint32(len(p.Data) + unread),
			at:     time.Duration(int32(m.Timestamp)) * time.Millisecond,
		})
		if err != nil {
			return 0, err
		}
	}
	return offset + int64(end) + flv.TagTrailerSize, r.count(1)
}

// peek is [flv.ReadTag] at an offset. It reads only the start of the tag if that tells all about it.
func (r *flvReader) peek(offset int64) (m splice.Message, end int, err error) {
	const start = 64 // bytes

	m, end, err = r.readBytes(offset, start)
	first := tag.First(m.Type, m.Data)
	isClear := first.Kind != tag.Other && !first.IsBatched() && !first.IsUnmarked()
	if err != nil || isClear || end <= start {
		return m, end, err
	}
	return r.readBytes(offset, end)
}

// readBytes is [flv.ReadTag] for some bytes at an offset. Those beyond the end of the file are zero.
func (r *flvReader) readBytes(offset int64, size int) (m splice.Message, end int, err error) {
	r.buffer = slices.Grow(r.buffer[:0], size)[:size]
	n, err := r.file.ReadAt(r.buffer, offset)
	if err != nil && !errors.Is(err, io.EOF) {
		return m, 0, err
	}
	clear(r.buffer[n:])

	m, end = flv.ReadTag(r.buffer)
	return m, end, nil
}

// addPart adds a header or a frame. f has its place and time.
func (r *flvReader) addPart(p *tag.Part, f frame) error {
	isMedia := p.Kind == tag.Header || p.IsFrame()

	switch {
	case !isMedia || p.Track != 0 || f.size == 0:
		return nil
	case p.Type == tag.Audio:
		return r.addAudio(p, f)
	default:
		return r.addVideo(p, f)
	}
}

func (r *flvReader) addAudio(p *tag.Part, f frame) error {
	switch {
	case p.Codec != codec.AAC:
		return unsupportedAudio(cmp.Or(p.Codec, "of an unknown codec"))
	case p.Kind == tag.Header:
		_, err := r.addConfig(&r.audio, p.Codec, f)
		return err
	case len(r.audio.configs) == 0:
		r.earlyAudio = true
		return nil
	default:
		return r.add(&r.audio, f)
	}
}

func (r *flvReader) addVideo(p *tag.Part, f frame) (err error) {
	switch {
	case p.Codec != codec.H264 && p.Codec != codec.H265:
		return unsupportedVideo(cmp.Or(p.Codec, "of an unknown codec"))
	case p.Kind == tag.Header:
		r.videoConfig, err = r.addConfig(&r.video, p.Codec, f)
		return err
	case len(r.video.configs) == 0:
		r.earlyVideo = true
		return nil
	}

	f.delay = time.Duration(p.Delay) * time.Millisecond
	f.config = r.videoConfig
	f.key = p.Kind == tag.KeyFrame
	return r.add(&r.video, f)
}

func (r *flvReader) addConfig(to *track, name string, place frame) (uint16, error) {
	config, err := r.readConfig(place.offset, int64(place.size))
	if err != nil {
		return 0, err
	}
	return to.addConfig(name, config)
}
