package fanout

import (
	"cmp"
	"slices"
	"strings"

	"srsx/proxy/webrtc/sdp"
)

// Kind is audio or video.
type Kind uint8

// The kinds of tracks.
const (
	Audio Kind = iota
	Video
	kinds
)

// String returns the SDP media name.
func (k Kind) String() string { return [kinds]string{"audio", "video"}[k] }

// ssrc can be constant because we are the only sender in each viewer's session.
func (k Kind) ssrc() uint32 { return [kinds]uint32{0x73727861, 0x73727876}[k] }

// Codec is a payload format that a source may send.
type Codec struct {
	Kind    Kind
	Payload uint8  // the source's payload type
	Map     string // as in a=rtpmap: H264/90000, opus/48000/2
	Format  string // as in a=fmtp; may be empty
}

func (c Codec) name() string { return sdp.Format{Map: c.Map}.Name() }

// isMedia is false for repair and auxiliary formats.
func (c Codec) isMedia() bool {
	return !slices.Contains([]string{"", "RTX", "RED", "ULPFEC", "FLEXFEC-03", "CN", "TELEPHONE-EVENT"}, c.name())
}

// score rates how well an offered format suits the codec. 0 means incompatible.
func (c Codec) score(offered sdp.Format) int {
	if !strings.EqualFold(c.Map, offered.Map) && !strings.EqualFold(c.Map, offered.Map+"/1") {
		return 0
	}
	ours := sdp.Format{Parameters: c.Format}
	switch c.name() {
	case "H264":
		// The packetization mode matters most: the default, 0, has no fragments (RFC 6184 section
		// 8.1). Levels may differ, and decoders accept more profiles than they offer.
		score := 1
		if ours.Parameter("packetization-mode") == offered.Parameter("packetization-mode") {
			score += 4
		}
		if a, b := ours.Parameter("profile-level-id"), offered.Parameter("profile-level-id"); len(a) == 6 && len(b) == 6 && strings.EqualFold(a[:2], b[:2]) {
			score += 2
			if strings.EqualFold(a[2:4], b[2:4]) {
				score++
			}
		}
		return score
	case "VP9":
		return scoreProfile(ours.Parameter("profile-id"), offered.Parameter("profile-id"))
	case "AV1":
		return scoreProfile(ours.Parameter("profile"), offered.Parameter("profile"))
	default:
		return 1
	}
}

// scoreProfile requires equal profiles. The default is 0.
func scoreProfile(a, b string) int {
	if cmp.Or(a, "0") != cmp.Or(b, "0") {
		return 0
	}
	return 1
}

// payloadMap maps the source's payload types to a viewer's. Valid entries have mappedBit set.
type payloadMap [128]uint8

const mappedBit = 0x80

// match picks the best offered format for each codec. chosen is in source order, without
// duplicates.
func match(codecs []Codec, offered []sdp.Format) (types payloadMap, chosen []sdp.Format) {
	for _, codec := range codecs {
		best := -1
		bestScore := 0
		for i, f := range offered {
			if score := codec.score(f); score > bestScore {
				best = i
				bestScore = score
			}
		}
		if best < 0 {
			continue
		}
		f := offered[best]
		types[codec.Payload&127] = f.Payload | mappedBit
		if !slices.ContainsFunc(chosen, func(c sdp.Format) bool { return c.Payload == f.Payload }) {
			chosen = append(chosen, f)
		}
	}
	return types, chosen
}
