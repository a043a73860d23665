package mediafile

import (
	"errors"
	"strconv"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/tag"
)

var errEncrypted = errors.New("it is encrypted")

// videoCodec returns the codec for the fourCC of an MP4 sample entry.
func videoCodec(fourCC string) (string, error) {
	switch fourCC {
	case "avc1", "avc3":
		return codec.H264, nil
	case "hvc1", "hev1":
		return codec.H265, nil
	case "encv":
		return "", errEncrypted
	default:
		return "", unsupportedVideo(codecName(fourCC))
	}
}

// codecName returns the common name for a fourCC.
func codecName(fourCC string) string {
	switch fourCC {
	case "av01", "vp09", ".mp3", "Opus":
		return tag.CodecOf(fourCC)
	case "mp4v":
		return "MPEG-4 Visual"
	case "apch", "apcn", "apcs", "apco", "ap4h":
		return "ProRes"
	case "sowt", "twos", "lpcm", "ipcm", "in24":
		return "PCM"
	case "ac-3", "ec-3":
		return "Dolby Digital"
	default:
		return strconv.QuoteToASCII(fourCC)
	}
}

func unsupportedVideo(name string) error {
	return encodeAll.because("the picture is %s, not H.264 or HEVC", name)
}

func unsupportedAudio(name string) error {
	return encodeAudio.because("the sound is %s, not AAC", name)
}
