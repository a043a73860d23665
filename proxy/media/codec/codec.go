// Package codec reads what the headers and frames of a codec say, in any container: the format of a
// track, and where a decoder can start. It decodes no media, and keeps no reference to its input.
package codec

import (
	"math"
	"slices"
)

// Names of codecs, as operators see them.
const (
	H264 = "H.264"
	H265 = "H.265"
	H266 = "H.266"
	AV1  = "AV1"
	VP8  = "VP8"
	VP9  = "VP9"

	AAC  = "AAC"
	MP3  = "MP3"
	Opus = "Opus"
	FLAC = "FLAC"
	AC3  = "AC-3"
	EAC3 = "E-AC-3"
	PCMA = "G.711 A-law"
	PCMU = "G.711 mu-law"
)

// MaxHeader bounds the bytes of a parameter set that is parsed.
const MaxHeader = 4096

// Format describes a track. A zero field is not known yet. Its methods read the bytes as Codec says,
// and change nothing if they cannot.
type Format struct {
	Codec string

	SampleRate int32 // Hz, of the decoder's output
	Channels   uint8

	Width, Height uint16 // pixels
	Profile       uint8  // as the codec numbers it: the object type of AAC, the layer of MP3
}

// ProfileName names the profile (H.264, annex A.2; H.265, annex A.3; ISO 14496-3, table 1.17), or returns "".
func (f *Format) ProfileName() string {
	switch f.Codec {
	case H264:
		return map[uint8]string{66: "Baseline", 77: "Main", 88: "Extended", 100: "High", 110: "High 10", 122: "High 4:2:2", 244: "High 4:4:4"}[f.Profile]
	case H265:
		return map[uint8]string{1: "Main", 2: "Main 10", 3: "Main Still Picture", 4: "Range Extensions"}[f.Profile]
	case AAC:
		return map[uint8]string{1: "Main", 2: "LC", 4: "LTP", 5: "HE", 29: "HEv2"}[f.Profile]
	case MP3:
		return map[uint8]string{2: "Layer II"}[f.Profile]
	default:
		return ""
	}
}

// ReadHeader reads the configuration record of FLV or MP4.
func (f *Format) ReadHeader(record []byte) {
	const av1Head = 4 // bytes before the OBUs (AV1 in ISOBMFF, section 2.3.3)

	switch f.Codec {
	case H264, H265:
		sets, _ := ParameterSets(f.Codec, record)
		first := slices.IndexFunc(sets, func(unit []byte) bool { return UnitOf(f.Codec, unit) == SPS })
		if first >= 0 {
			f.ReadSPS(sets[first])
		}
	case AV1:
		f.readAV1(record[min(av1Head, len(record)):])
	case AAC:
		f.readAAC(record)
	case Opus:
		f.readOpus(record)
	case FLAC:
		f.readFLAC(record)
	}
}

// ReadFrame reads a key frame or a frame of sound, for the codecs whose header does not tell the format.
func (f *Format) ReadFrame(frame []byte) {
	switch f.Codec {
	case AV1: // MediaMTX sends the same header for every stream
		f.readAV1(frame)
	case VP8:
		f.readVP8(frame)
	case VP9:
		f.readVP9(frame)
	case MP3:
		f.readMP3(frame)
	case AC3:
		f.readAC3(frame)
	case EAC3:
		f.readEAC3(frame)
	case Opus:
		f.SampleRate = opusRate
	}
}

func (f *Format) setSize(width, height int) {
	if min(width, height) > 0 && max(width, height) <= math.MaxUint16 {
		f.Width = uint16(width)
		f.Height = uint16(height)
	}
}
