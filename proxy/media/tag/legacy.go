package tag

import "srsx/proxy/media/codec"

// Codec IDs of video. The last two are unofficial but common.
const (
	idAVC  = 7
	idHEVC = 12
	idAV1  = 13
)

// Sound formats.
const (
	soundPCM          = 0
	soundADPCM        = 1
	soundMP3          = 2
	soundLittlePCM    = 3
	soundNellymoser16 = 4
	soundNellymoser8  = 5
	soundNellymoser   = 6
	soundPCMA         = 7
	soundPCMU         = 8
	soundEnhanced     = 9
	soundAAC          = 10
	soundSpeex        = 11
	soundOpus         = 13 // unofficial
	soundMP3At8       = 14
)

// readLegacy reads the header of a body of FLV 10.1, which has at least two bytes.
func (p *Part) readLegacy(body []byte) {
	if p.Type == Audio {
		p.Codec = soundCodec(p.first >> 4)
	} else {
		p.Codec = videoCodec(p.first & 0x0f)
	}

	switch p.Codec {
	case codec.AAC:
		p.packet = min(body[1], sequenceEnd)
		p.Offset = 2
	case codec.H264, codec.H265, codec.AV1:
		p.packet = min(body[1], sequenceEnd)
		p.Offset = 2
		p.readDelay(body)
	default: // older codecs have no packet type
		p.packet = codedFrames
		p.Offset = 1
	}
}

// readSoundFlags reads the first byte of the body, for the codecs that tell their format nowhere else.
func (p *Part) readSoundFlags(f *codec.Format) {
	switch p.first >> 4 {
	case soundPCM, soundADPCM, soundLittlePCM, soundNellymoser:
		f.SampleRate = 44_100 >> (3 - p.first>>2&3)
	case soundPCMA, soundPCMU, soundNellymoser8:
		f.SampleRate = 8000
	case soundSpeex, soundNellymoser16:
		f.SampleRate = 16_000
	default:
		return
	}

	f.Channels = 1 + p.first&1
}

func videoCodec(id byte) string {
	switch id {
	case idAVC:
		return codec.H264
	case idHEVC:
		return codec.H265
	case idAV1:
		return codec.AV1
	default:
		return [16]string{2: "Sorenson H.263", 3: "Screen video", 4: "VP6", 5: "VP6", 6: "Screen video 2"}[id]
	}
}

func soundCodec(format byte) string {
	switch format {
	case soundAAC:
		return codec.AAC
	case soundMP3, soundMP3At8:
		return codec.MP3
	case soundPCMA:
		return codec.PCMA
	case soundPCMU:
		return codec.PCMU
	case soundOpus:
		return codec.Opus
	case soundPCM, soundLittlePCM:
		return "PCM"
	case soundADPCM:
		return "ADPCM"
	case soundNellymoser, soundNellymoser8, soundNellymoser16:
		return "Nellymoser"
	case soundSpeex:
		return "Speex"
	default:
		return ""
	}
}
