package clips

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/bluenviron/gortmplib/pkg/amf0"

	"srsx/test/kit/mediatest"
)

// FLV returns the clip as an FLV file. The clip must not have Opus.
func (c *Clip) FLV() []byte {
	file := mediatest.FLVHeader()
	if !c.HasPicture() {
		file[4] = 4 // audio only
	}
	tagger := Tagger{Kind: c.Kind}
	for _, f := range c.Frames {
		for _, tag := range tagger.Tags(f) {
			file = mediatest.AppendTag(file, tag)
		}
	}
	return file
}

// Tagger turns the frames of one stream into FLV tags (FLV 10.1 annex E; Enhanced RTMP v1 for HEVC).
type Tagger struct {
	Kind

	started bool
	config  []byte // the last record of parameter sets
}

// Tags returns the tag of a frame, after the metadata and sequence headers that it needs.
func (t *Tagger) Tags(f Frame) (tags []mediatest.Tag) {
	add := func(kind uint8, parts ...[]byte) {
		tags = append(tags, mediatest.Tag{Type: kind, Timestamp: uint32(f.DTS.Milliseconds()), Data: slices.Concat(parts...)})
	}
	if !t.started {
		t.started = true
		add(mediatest.TypeData, t.metadata())
		add(mediatest.TypeAudio, []byte{0xaf, 0, 0x11, 0x90}) // AAC LC, 48 kHz, stereo
	}
	switch f.Track {
	case KLV, Language: // only MPEG-TS has them
	case Data:
		// SRS and nginx-rtmp pass on no data message but onMetaData, so a cue point comes in both forms.
		name := amf0.ObjectEntry{Key: "name", Value: string(f.Units[0])}
		add(mediatest.TypeData, script("onCuePoint", amf0.Object{name}))
		add(mediatest.TypeData, t.metadata(name))
	case Sound:
		add(mediatest.TypeAudio, []byte{0xaf, 1}, f.Units[0])
	case Picture:
		sets, body := t.split(f.Units)
		if len(sets) > 0 && !bytes.Equal(t.record(sets), t.config) {
			t.config = t.record(sets)
			add(mediatest.TypeVideo, t.config)
		}
		add(mediatest.TypeVideo, t.pictureHeader(f), body)
	}
	return tags
}

func (t *Tagger) metadata(more ...amf0.ObjectEntry) []byte {
	properties := append(amf0.ECMAArray{{Key: "audiocodecid", Value: 10.0}}, more...)
	if t.HasPicture() {
		codec := 7.0
		if t.HEVC {
			codec = float64(binary.BigEndian.Uint32([]byte("hvc1")))
		}
		properties = append(properties, amf0.ObjectEntry{Key: "videocodecid", Value: codec})
	}
	return script("onMetaData", properties)
}

func script(values ...any) []byte {
	data, err := amf0.Data(values).Marshal()
	if err != nil {
		panic(err) // the values are constants
	}
	return data
}

// split returns the parameter sets, and the other NAL units with their lengths.
func (t *Tagger) split(units [][]byte) (sets [][]byte, body []byte) {
	for _, unit := range units {
		if t.isParameterSet(unit) {
			sets = append(sets, unit)
			continue
		}
		body = binary.BigEndian.AppendUint32(body, uint32(len(unit)))
		body = append(body, unit...)
	}
	return sets, body
}

func (t *Tagger) pictureHeader(f Frame) []byte {
	frameType := byte(0x20)
	if f.Key {
		frameType = 0x10
	}
	delay := (f.PTS - f.DTS).Milliseconds()
	if t.HEVC {
		return []byte{0x81 | frameType, 'h', 'v', 'c', '1', 0, byte(delay >> 8), byte(delay)}
	}
	return []byte{7 | frameType, 1, 0, byte(delay >> 8), byte(delay)}
}

// record returns the body of a sequence header (ISO/IEC 14496-15, sections 5.3.3.1 and 8.3.3.1).
func (t *Tagger) record(sets [][]byte) []byte {
	sized := func(unit []byte) []byte {
		return append(binary.BigEndian.AppendUint16(nil, uint16(len(unit))), unit...)
	}
	if !t.HEVC {
		sps := sets[0]
		pps := sets[1]
		return slices.Concat([]byte{0x17, 0, 0, 0, 0, 1}, sps[1:4], []byte{0xff, 0xe1}, sized(sps), []byte{1}, sized(pps))
	}
	sps := bytes.ReplaceAll(sets[1], []byte{0, 0, 3}, []byte{0, 0})
	profile := sps[3:15]
	record := slices.Concat([]byte("\x90hvc1\x01"), profile, []byte{0xf0, 0, 0xfc, 0xfd, 0xf8, 0xf8, 0, 0, 0x0f, byte(len(sets))})
	for _, set := range sets {
		record = slices.Concat(record, []byte{0x80 | hevcType(set), 0, 1}, sized(set))
	}
	return record
}
