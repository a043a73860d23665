package ingest

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	pionsdp "github.com/pion/sdp/v3"

	"srsx/proxy/webrtc/sdp"
	"srsx/proxy/webrtc/secure"
)

// Why an offer must be relayed. Operators read these texts.
var (
	ErrPlain     = errors.New("its media is not encrypted")
	errSyntax    = errors.New("its offer is not understood")
	errSimulcast = errors.New("it sends simulcast")
	errSections  = errors.New("it offers more than one video and one audio track to send")
	errCodecs    = errors.New("it has a track with only unknown codecs")
	errPayloads  = errors.New("its tracks share a payload type")
)

var errNoTracks = errors.New("the origin does not take the encoder's codecs")

// knownCodecs lists those whose key frames this peer finds, by kind.
var knownCodecs = map[string][]string{ //nolint:gochecknoglobals // a constant
	"video": {"H264", "H265", "VP8", "VP9", "AV1"},
	"audio": {"OPUS", "MULTIOPUS", "PCMA", "PCMU", "G722", "L16"},
}

// Offer is an encoder's offer that this peer can answer.
type Offer struct {
	partner  secure.Partner
	sections []section
}

// section is one track of an offer.
type section struct {
	kind, mid, protocol string

	formats    []sdp.Format // with known codecs
	repairs    []sdp.Format // RTX (RFC 4588)
	congestion uint8        // the id of the header extension for transport-wide feedback; 0: none
}

// ssrc can be constant, because this peer is the only sender in its session at an origin.
func (s *section) ssrc() uint32 {
	if s.isVideo() {
		return 0x73727876
	}

	return 0x73727861
}

func (s *section) isVideo() bool { return s.kind == "video" }

// ReadOffer fails if the offer must be relayed, and says why.
func ReadOffer(text []byte) (*Offer, error) {
	var description pionsdp.SessionDescription
	if description.Unmarshal(text) != nil || len(description.MediaDescriptions) == 0 {
		return nil, errSyntax
	}

	o := &Offer{partner: secure.Partner{Fingerprint: sdp.Attribute(text, "fingerprint"), IsPassive: sdp.Attribute(text, "setup") == "passive"}}
	o.partner.HangsAtAlert = description.Origin.Username == "FFmpeg"
	if o.partner.Fingerprint == "" {
		return nil, ErrPlain
	}

	for _, media := range description.MediaDescriptions {
		err := o.add(media)
		if err != nil {
			return nil, err
		}
	}

	return o, nil
}

func (o *Offer) add(media *pionsdp.MediaDescription) error {
	s := section{kind: media.MediaName.Media, protocol: strings.Join(media.MediaName.Protos, "/")}
	s.mid, _ = media.Attribute("mid")

	isSecond := slices.ContainsFunc(o.sections, func(other section) bool { return other.kind == s.kind })
	if isSecond || knownCodecs[s.kind] == nil || !isUsed(media, "recvonly") {
		return errSections
	}

	for _, a := range media.Attributes {
		if a.Key == "simulcast" || (a.Key == "ssrc-group" && strings.HasPrefix(a.Value, "SIM ")) {
			return errSimulcast
		}

		if id, uri, _ := strings.Cut(a.Value, " "); a.Key == "extmap" && uri == pionsdp.TransportCCURI {
			n, _ := strconv.ParseUint(id, 10, 8) // 0 if it has a direction, which no encoder gives it
			s.congestion = uint8(n)
		}
	}

	for _, f := range sdp.FormatsOf(media) {
		if len(o.sections) > 0 && hasPayload(o.sections[0].formats, f.Payload) {
			return errPayloads // packets find their track by it
		}

		if f.Name() == "RTX" {
			s.repairs = append(s.repairs, f)
		} else if slices.Contains(knownCodecs[s.kind], f.Name()) {
			s.formats = append(s.formats, f)
		}
	}

	if len(s.formats) == 0 {
		return errCodecs
	}
	o.sections = append(o.sections, s)

	return nil
}

// isUsed reports whether a section is neither rejected nor inactive, and lacks the wrong direction.
func isUsed(media *pionsdp.MediaDescription, wrongDirection string) bool {
	_, isWrong := media.Attribute(wrongDirection)
	_, isInactive := media.Attribute("inactive")
	_, isBundled := media.Attribute("bundle-only")

	return !isWrong && !isInactive && (media.MediaName.Port.Value != 0 || isBundled)
}

func hasPayload(formats []sdp.Format, payload uint8) bool {
	return slices.ContainsFunc(formats, func(f sdp.Format) bool { return f.Payload == payload })
}

// accepted returns the sections that an origin's answer takes, with the formats that it takes.
func accepted(sections []section, answer []byte) (taken []section) {
	var description pionsdp.SessionDescription
	if description.Unmarshal(answer) != nil {
		return nil
	}

	for _, s := range sections {
		at := slices.IndexFunc(description.MediaDescriptions, func(m *pionsdp.MediaDescription) bool {
			return m.MediaName.Media == s.kind && isUsed(m, "sendonly")
		})
		if at >= 0 && s.narrow(sdp.FormatsOf(description.MediaDescriptions[at])) {
			taken = append(taken, s)
		}
	}

	return taken
}

// narrow keeps those of its formats that are in a list, in the order of that list, and their formats for repairs.
// It reports whether any is left.
func (s *section) narrow(list []sdp.Format) bool {
	var formats, repairs []sdp.Format

	repairOf := make(map[string]sdp.Format) // by payload type; the first one counts
	for _, f := range slices.Backward(s.repairs) {
		repairOf[f.Parameter("apt")] = f
	}

	for _, listed := range list {
		at := slices.IndexFunc(s.formats, func(f sdp.Format) bool { return f.Payload == listed.Payload })
		if at < 0 {
			continue
		}

		kept := s.formats[at]
		kept.Parameters = cmp.Or(listed.Parameters, kept.Parameters) // an origin may ask for stereo
		formats = append(formats, kept)

		if repair, ok := repairOf[strconv.Itoa(int(kept.Payload))]; ok {
			repairs = append(repairs, repair)
		}
	}

	s.formats = formats
	s.repairs = repairs

	return len(formats) > 0
}

// transport is this peer's side of one session description.
type transport struct {
	credentials sdp.Credentials
	fingerprint string
	setup       string // active or passive
}

func writeSession(b *strings.Builder, sections []section) {
	b.WriteString("v=0\r\no=srsx 1 1 IN IP4 0.0.0.0\r\ns=-\r\nt=0 0\r\na=msid-semantic: WMS *\r\na=group:BUNDLE")
	for _, s := range sections {
		b.WriteString(" " + s.mid)
	}
	b.WriteString("\r\n")
}

func (t transport) writeSection(b *strings.Builder, s section, formats []sdp.Format) {
	fmt.Fprintf(b, "m=%s 9 %s", s.kind, s.protocol)
	for _, f := range formats {
		fmt.Fprintf(b, " %d", f.Payload)
	}

	fmt.Fprintf(b, "\r\nc=IN IP4 0.0.0.0\r\na=ice-ufrag:%s\r\na=ice-pwd:%s\r\na=fingerprint:%s\r\na=setup:%s\r\na=mid:%s\r\na=rtcp-mux\r\na=rtcp-rsize\r\n",
		t.credentials.Ufrag, t.credentials.Password, t.fingerprint, t.setup, s.mid)
}

// offer returns the offer to an origin. It has no candidates, and no header extensions.
func (t transport) offer(sections []section) []byte {
	var b strings.Builder
	writeSession(&b, sections)

	for _, s := range sections {
		t.writeSection(&b, s, s.formats)

		for _, f := range s.formats {
			f.Feedback = []string{"nack", "nack pli"} // also if the encoder has neither
			if !s.isVideo() {
				f.Feedback = f.Feedback[:1]
			}
			f.Write(&b, f.Feedback...)
		}

		fmt.Fprintf(&b, "a=sendonly\r\na=msid:srsx %[1]s\r\na=ssrc:%[2]d cname:srsx\r\na=ssrc:%[2]d msid:srsx %[1]s\r\n", s.kind, s.ssrc())
	}

	return []byte(b.String())
}

// answer returns the answer to the encoder, without candidates. It rejects the sections that are not taken.
func (t transport) answer(offered, taken []section) []byte {
	var b strings.Builder
	writeSession(&b, taken)
	b.WriteString("a=ice-lite\r\n")

	for _, s := range offered {
		at := slices.IndexFunc(taken, func(other section) bool { return other.kind == s.kind })
		if at < 0 {
			fmt.Fprintf(&b, "m=%s 0 %s %d\r\nc=IN IP4 0.0.0.0\r\na=mid:%s\r\na=inactive\r\n", s.kind, s.protocol, s.formats[0].Payload, s.mid)
			s.formats[0].Write(&b)

			continue
		}

		s = taken[at]
		formats := slices.Concat(s.formats, s.repairs)
		t.writeSection(&b, s, formats)
		b.WriteString("a=recvonly\r\n")

		if s.congestion != 0 {
			fmt.Fprintf(&b, "a=extmap:%d %s\r\n", s.congestion, pionsdp.TransportCCURI)
		}
		for _, f := range formats {
			f.Write(&b, "nack", "nack pli", "transport-cc")
		}
	}

	return []byte(b.String())
}
