package sdp

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	pionsdp "github.com/pion/sdp/v3"
)

// Format is one payload type of a media section.
type Format struct {
	Payload    uint8
	Map        string   // as in a=rtpmap: H264/90000, opus/48000/2
	Parameters string   // as in a=fmtp; may be empty
	Feedback   []string // as in a=rtcp-fb; only the kinds that a peer handles
}

// FormatsOf returns the formats of a section in its order, each once.
func FormatsOf(section *pionsdp.MediaDescription) (formats []Format) {
	for _, text := range section.MediaName.Formats {
		payload, err := strconv.ParseUint(text, 10, 7)
		if err != nil || slices.ContainsFunc(formats, func(f Format) bool { return f.Payload == uint8(payload) }) {
			continue
		}

		f := Format{Payload: uint8(payload)}
		for _, a := range section.Attributes {
			of, value, _ := strings.Cut(a.Value, " ")
			isForAll := of == "*" && a.Key == "rtcp-fb" // no other attribute has a wildcard (RFC 4585 section 4.2)
			if of == text || isForAll {
				f.set(a.Key, strings.TrimSpace(value)) // pion 3 writes "nack " with a space
			}
		}
		formats = append(formats, f)
	}

	return formats
}

func (f *Format) set(attribute, value string) {
	switch attribute {
	case "rtpmap":
		f.Map = value
	case "fmtp":
		f.Parameters = value
	case "rtcp-fb":
		isKnown := slices.Contains([]string{"nack", "nack pli", "ccm fir", "transport-cc"}, value)
		if isKnown && !slices.Contains(f.Feedback, value) {
			f.Feedback = append(f.Feedback, value)
		}
	}
}

// Parameter returns the first value of a name in Parameters, or "". The case of the name does not matter.
func (f Format) Parameter(name string) string {
	for part := range strings.SplitSeq(f.Parameters, ";") {
		key, value, _ := strings.Cut(strings.TrimSpace(part), "=")
		if strings.EqualFold(key, name) {
			return value
		}
	}

	return ""
}

// Name returns the codec's name in capitals.
func (f Format) Name() string {
	name, _, _ := strings.Cut(f.Map, "/")
	return strings.ToUpper(name)
}

// Clock returns the RTP clock rate in Hz, which is not 0.
func (f Format) Clock() uint32 {
	_, rest, _ := strings.Cut(f.Map, "/")
	rate, _, _ := strings.Cut(rest, "/")
	n, err := strconv.ParseUint(rate, 10, 32)
	if err != nil || n == 0 {
		return 90_000 // the rate of all video codecs
	}

	return uint32(n)
}

// Write describes the format, with those of its kinds of feedback that the writer handles.
func (f Format) Write(b *strings.Builder, handled ...string) {
	fmt.Fprintf(b, "a=rtpmap:%d %s\r\n", f.Payload, f.Map)
	if f.Parameters != "" {
		fmt.Fprintf(b, "a=fmtp:%d %s\r\n", f.Payload, f.Parameters)
	}

	for _, feedback := range handled {
		if slices.Contains(f.Feedback, feedback) {
			fmt.Fprintf(b, "a=rtcp-fb:%d %s\r\n", f.Payload, feedback)
		}
	}
}

// Attribute returns the first value of an attribute anywhere in b, or "". WHIP bundles all media on one transport.
func Attribute(b []byte, name string) string {
	for line := range strings.Lines(string(b)) {
		if value, found := strings.CutPrefix(line, "a="+name+":"); found {
			return strings.Clone(strings.TrimSpace(value))
		}
	}

	return ""
}
