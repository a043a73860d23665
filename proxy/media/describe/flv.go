package describe

import (
	"bytes"
	"encoding/binary"

	"srsx/proxy/media/splice"
)

// Packet types of enhanced RTMP. The first two are also those of FLV's AVC and AAC.
const (
	sequenceStart = 0
	codedFrames   = 1
	codedFramesX  = 3 // video without a composition time
	channelLayout = 4 // audio
	audioTracks   = 5
	videoTracks   = 6
	modEx         = 7 // extensions precede the real packet type
)

// tag is one track's part of an FLV tag, without the headers of FLV and enhanced RTMP.
type tag struct {
	kind, codec string
	id, packet  uint8
	at          uint32
	isKey       bool
	body        []byte
}

// FLV reads an FLV tag or RTMP message (FLV 10.1, annex E.4; enhanced RTMP v2). The caller splits
// aggregate messages.
func (r *Reader) FLV(m splice.Message) {
	if len(m.Data) < 2 {
		return
	}
	switch m.Type {
	case splice.Video:
		r.readVideoTag(m)
	case splice.Audio:
		r.readAudioTag(m)
	case splice.Data:
		r.readMetadata(m.Data)
	}
}

func (r *Reader) readVideoTag(m splice.Message) {
	const enhanced, key, command = 0x80, 1, 5 // a flag; frame types
	first := m.Data[0]
	frameType := first >> 4 & 7
	if frameType == command {
		return
	}
	role, _ := splice.Classify(m)
	t := tag{kind: Video, at: m.Timestamp, isKey: frameType == key || role == splice.KeyFrame}
	if first&enhanced != 0 {
		r.readEnhanced(t, m.Data, videoTracks)
		return
	}
	t.codec = videoCodec(first & 0x0f)
	t.packet = m.Data[1]
	t.body = m.Data[2:]
	const compositionTime = 3 // bytes, which enhanced RTMP has only in pictures of H.264 and H.265
	switch {
	case t.codec != H264 && t.codec != H265 && t.codec != AV1:
		t.packet = codedFramesX
	case t.packet == sequenceStart, t.codec == AV1:
		t.body = t.body[min(compositionTime, len(t.body)):]
	}
	r.readTag(t)
}

func (r *Reader) readAudioTag(m splice.Message) {
	const enhanced = 9
	first := m.Data[0]
	t := tag{kind: Audio, at: m.Timestamp, isKey: true}
	if first>>4 == enhanced {
		r.readEnhanced(t, m.Data, audioTracks)
		return
	}
	t.codec = audioCodec(first >> 4)
	t.packet = codedFrames
	t.body = m.Data[1:]
	if t.codec == AAC {
		t.packet = m.Data[1]
		t.body = m.Data[2:]
	}
	r.readTag(t)
}

// readEnhanced reads each track of a message of enhanced RTMP.
func (r *Reader) readEnhanced(t tag, b []byte, multitrack uint8) {
	const fourCC = 4                  // bytes
	const oneTrack, manyCodecs = 0, 2 // layouts of a multitrack message
	t.packet, b = skipExtensions(b)
	if len(b) < fourCC {
		return
	}
	if t.packet != multitrack {
		t.codec = enhancedCodec(b[:fourCC])
		t.body = b[fourCC:]
		r.readTag(t)
		return
	}
	layout := b[0] >> 4
	t.packet = b[0] & 0x0f
	b = b[1:]
	for i := range MaxTracks {
		if i == 0 || layout == manyCodecs {
			if len(b) < fourCC {
				return
			}
			t.codec = enhancedCodec(b[:fourCC])
			b = b[fourCC:]
		}
		head := 1 + 3 // the ID and the size
		size := 0
		switch {
		case layout == oneTrack:
			head = 1
			size = len(b) - head
		case len(b) >= head:
			size = int(binary.BigEndian.Uint32(b) & 0xffffff)
		}
		if len(b) < head || len(b) < head+size {
			return
		}
		t.id = b[0]
		t.body = b[head:][:size]
		r.readTag(t)
		b = b[head+size:]
	}
}

// skipExtensions returns the real packet type and what follows it, or nil if the message is malformed.
func skipExtensions(b []byte) (packet uint8, rest []byte) {
	for b[0]&0x0f == modEx {
		if len(b) < 4 {
			return 0, nil
		}
		next := 2 + int(b[1]) + 1
		if b[1] == 0xff {
			next = 4 + int(binary.BigEndian.Uint16(b[2:])) + 1
		}
		if next >= len(b) {
			return 0, nil
		}
		b = b[next:]
	}
	return b[0] & 0x0f, b[1:]
}

func (r *Reader) readTag(in tag) {
	isFrame := in.packet == codedFrames || (in.packet == codedFramesX && in.kind == Video)
	isLayout := in.packet == channelLayout && in.kind == Audio
	if !isFrame && !isLayout && in.packet != sequenceStart {
		return
	}
	t := r.track(in.kind, uint32(in.id))
	if t == nil {
		return
	}
	t.setCodec(in.codec)
	switch {
	case isFrame:
		t.readFrame(in)
	case !isLayout:
		t.readConfig(in.body)
	case len(in.body) >= 2:
		t.channels = in.body[1]
	}
}

func (t *track) readConfig(b []byte) {
	switch t.codec {
	case H264:
		t.readAVCConfig(b)
	case H265:
		t.readHEVCConfig(b)
	case AV1:
		t.readAV1Config(b)
	case AAC:
		t.readAACConfig(b)
	case Opus:
		t.readOpusHead(b)
	}
}

func (t *track) readFrame(in tag) {
	f := frame{at: in.at, isKey: in.isKey}
	b := in.body
	switch {
	case !t.isVideo:
		if t.sampleRate == 0 {
			t.readSoundFrame(b)
		}
	case t.codec == H264, t.codec == H265:
		if in.packet == codedFrames && len(b) >= 3 {
			f.delay = int32(int8(b[0]))<<16 | int32(b[1])<<8 | int32(b[2])
			b = b[3:]
		}
	case t.codec == VP9 && in.isKey:
		t.readVP9KeyFrame(b)
	case t.codec == vp8 && in.isKey:
		t.readVP8KeyFrame(b)
	}
	t.meter.add(f)
	t.meter.addBytes(len(b))
}

// readMetadata finds the property "encoder" of onMetaData. The other properties are only claims.
func (r *Reader) readMetadata(b []byte) {
	const setDataFrame, onMetaData, property = "\x02\x00\x0d@setDataFrame", "\x02\x00\x0aonMetaData", "\x00\x07encoder\x02"
	b = bytes.TrimPrefix(b, []byte(setDataFrame))
	if !bytes.HasPrefix(b, []byte(onMetaData)) {
		return
	}
	_, value, _ := bytes.Cut(b, []byte(property))
	if len(value) >= 2 {
		size := min(int(binary.BigEndian.Uint16(value)), len(value)-2, maxName)
		r.SetEncoder(string(value[2:][:size]))
	}
}

// videoCodec names a CodecID. 12 and 13 are unofficial but common.
func videoCodec(id uint8) string {
	return [16]string{2: "Sorenson H.263", 3: "Screen video", 4: "VP6", 5: "VP6", 6: "Screen video 2", 7: H264, 12: H265, 13: AV1}[id]
}

// audioCodec names a SoundFormat. 13 is unofficial.
func audioCodec(id uint8) string {
	const nellymoser = "Nellymoser"
	return [16]string{"PCM", "ADPCM", MP3, "PCM", nellymoser, nellymoser, nellymoser, pcma, pcmu, 10: AAC, 11: "Speex", 13: Opus, 14: MP3}[id]
}

func enhancedCodec(fourCC []byte) string {
	switch string(fourCC) {
	case "avc1":
		return H264
	case "hvc1":
		return H265
	case "vvc1":
		return "H.266"
	case "av01":
		return AV1
	case "vp08":
		return vp8
	case "vp09":
		return VP9
	case "mp4a":
		return AAC
	case ".mp3":
		return MP3
	case "Opus":
		return Opus
	case "fLaC":
		return "FLAC"
	case "ac-3":
		return dolby
	case "ec-3":
		return dolbyPlus
	default:
		return ""
	}
}
