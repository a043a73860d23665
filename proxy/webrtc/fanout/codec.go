package fanout

import (
	"slices"
	"strconv"
	"strings"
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

func (c Codec) name() string {
	name, _, _ := strings.Cut(c.Map, "/")
	return strings.ToUpper(name)
}

// isMedia is false for repair and auxiliary formats.
func (c Codec) isMedia() bool {
	return !slices.Contains([]string{"", "RTX", "RED", "ULPFEC", "FLEXFEC-03", "CN", "TELEPHONE-EVENT"}, c.name())
}

// clock returns the RTP clock rate in Hz.
func (c Codec) clock() uint32 {
	_, rest, _ := strings.Cut(c.Map, "/")
	rate, _, _ := strings.Cut(rest, "/")
	n, err := strconv.ParseUint(rate, 10, 32)
	if err != nil {
		return 90_000 // the rate of all video codecs
	}
	return uint32(n)
}

// score rates how well an offered format suits the codec. 0 means incompatible.
func (c Codec) score(offered format) int {
	if !strings.EqualFold(c.Map, offered.rtpmap) && !strings.EqualFold(c.Map, offered.rtpmap+"/1") {
		return 0
	}
	ours, theirs := parameters(c.Format), parameters(offered.fmtp)
	switch c.name() {
	case "H264":
		// The packetization mode matters most: the default, 0, has no fragments (RFC 6184 section
		// 8.1). Levels may differ, and decoders accept more profiles than they offer.
		like := 1
		if ours["packetization-mode"] == theirs["packetization-mode"] {
			like += 4
		}
		if a, b := ours["profile-level-id"], theirs["profile-level-id"]; len(a) == 6 && len(b) == 6 && strings.EqualFold(a[:2], b[:2]) {
			like += 2
			if strings.EqualFold(a[2:4], b[2:4]) {
				like++
			}
		}
		return like
	case "VP9":
		return like(ours["profile-id"], theirs["profile-id"], "0")
	case "AV1":
		return like(ours["profile"], theirs["profile"], "0")
	default:
		return 1
	}
}

// like compares a parameter that has to be the same.
func like(a, b, absent string) int {
	if a == "" {
		a = absent
	}
	if b == "" {
		b = absent
	}
	if a != b {
		return 0
	}
	return 1
}

// parameters parses an a=fmtp value.
func parameters(text string) map[string]string {
	all := make(map[string]string)
	for part := range strings.SplitSeq(text, ";") {
		name, value, _ := strings.Cut(strings.TrimSpace(part), "=")
		all[strings.ToLower(name)] = value
	}
	return all
}

// format is one payload type of an offer.
type format struct {
	payload  uint8
	rtpmap   string
	fmtp     string
	feedback []string
}

// payloadMap maps the source's payload types to a viewer's. Valid entries have mappedBit set.
type payloadMap [128]uint8

const mappedBit = 0x80

// match picks the best offered format for each codec. chosen is in source order, without
// duplicates.
func match(codecs []Codec, offered []format) (types payloadMap, chosen []format) {
	taken := make(map[uint8]bool)
	for _, codec := range codecs {
		best, likeness := -1, 0
		for i, f := range offered {
			if buf := codec.score(f); buf > likeness {
				best, likeness = i, buf
			}
		}
		if best < 0 {
			continue
		}
		f := offered[best]
		types[codec.Payload&127] = f.payload | mappedBit
		if !taken[f.payload] {
			taken[f.payload] = true
			chosen = append(chosen, f)
		}
	}
	return types, chosen
}

// payloadType reads one.
func payloadType(text string) (uint8, bool) {
	n, err := strconv.ParseUint(text, 10, 7)
	return uint8(n), err == nil
}
