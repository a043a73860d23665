package fanout

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	pionsdp "github.com/pion/sdp/v3"

	"srsx/proxy"
	"srsx/proxy/webrtc/sdp"
)

// Negotiation errors.
var (
	ErrOffer  = proxy.Refusal{Status: http.StatusBadRequest, Reason: "offer not understood"}
	ErrAnswer = proxy.Refusal{Status: http.StatusBadGateway, Reason: "answer of upstream not understood"}
	ErrCodec  = proxy.Refusal{Status: http.StatusNotAcceptable, Reason: "the stream has no codec that the offer has"}
)

type negotiation struct {
	answer      string
	fingerprint string // of the client's certificate: "sha-256 AB:CD..."
	payloads    [kinds]*payloadMap
}

// media is one m= section of an offer.
type media struct {
	*pionsdp.MediaDescription

	mid     string
	kind    Kind
	chosen  []sdp.Format // empty: rejected
	formats []sdp.Format
}

// accept answers an offer with the source's codecs. The answer has no candidates yet.
func accept(offer []byte, codecs []Codec, local sdp.Credentials, fingerprint string) (negotiation, error) {
	var o pionsdp.SessionDescription
	if err := o.Unmarshal(offer); err != nil {
		return negotiation{}, fmt.Errorf("%w: %w", ErrOffer, err)
	}
	var a negotiation
	var sections []media
	var bundle []string
	a.fingerprint = sdp.Attribute(offer, "fingerprint")
	for _, description := range o.MediaDescriptions {
		m := readMedia(description)
		if m.kind != kinds && a.payloads[m.kind] == nil && m.receives() {
			types, chosen := match(ofKind(codecs, m.kind), m.formats)
			if len(chosen) > 0 {
				m.chosen = chosen
				a.payloads[m.kind] = &types
				bundle = append(bundle, m.mid)
			}
		}
		sections = append(sections, m)
	}
	switch {
	case a.fingerprint == "":
		return negotiation{}, fmt.Errorf("%w: no fingerprint", ErrOffer)
	case len(bundle) == 0, a.payloads[Video] == nil && wantsVideo(sections, codecs):
		return negotiation{}, ErrCodec
	default:
	}
	a.answer = writeAnswer(sections, bundle, local, fingerprint)
	return a, nil
}

// wantsVideo reports whether the client asks for video that the source has. Audio alone will not do
// then.
func wantsVideo(sections []media, codecs []Codec) bool {
	return len(ofKind(codecs, Video)) > 0 &&
		slices.ContainsFunc(sections, func(m media) bool { return m.kind == Video && m.receives() })
}

func ofKind(codecs []Codec, k Kind) []Codec {
	return slices.DeleteFunc(slices.Clone(codecs), func(c Codec) bool { return c.Kind != k })
}

func readMedia(d *pionsdp.MediaDescription) media {
	m := media{MediaDescription: d, kind: kinds, formats: sdp.FormatsOf(d)}
	m.mid, _ = d.Attribute("mid")
	if at := slices.Index([]string{"audio", "video"}, d.MediaName.Media); at >= 0 {
		m.kind = Kind(at)
	}
	return m
}

func (m media) receives() bool {
	_, sendOnly := m.Attribute("sendonly")
	_, inactive := m.Attribute("inactive")
	return !sendOnly && !inactive
}

// writeAnswer describes one bundled ICE-lite transport. The client starts DTLS (RFC 8842 section
// 5.3).
func writeAnswer(sections []media, bundle []string, local sdp.Credentials, fingerprint string) string {
	var b strings.Builder
	b.WriteString("v=0\r\no=srsx 1 1 IN IP4 0.0.0.0\r\ns=-\r\nt=0 0\r\na=ice-lite\r\n" +
		"a=group:BUNDLE " + strings.Join(bundle, " ") + "\r\na=msid-semantic: WMS *\r\n")
	for _, m := range sections {
		protocols := strings.Join(m.MediaName.Protos, "/")
		if len(m.chosen) == 0 {
			fmt.Fprintf(&b, "m=%s 0 %s %s\r\nc=IN IP4 0.0.0.0\r\na=mid:%s\r\na=inactive\r\n",
				m.MediaName.Media, protocols, strings.Join(m.MediaName.Formats, " "), m.mid)
			for _, f := range m.formats {
				if f.Map != "" { // pion refuses a payload type without one, even here
					f.Write(&b)
				}
			}
			continue
		}
		fmt.Fprintf(&b, "m=%s 9 %s", m.MediaName.Media, protocols)
		for _, f := range m.chosen {
			fmt.Fprintf(&b, " %d", f.Payload)
		}
		fmt.Fprintf(&b, "\r\nc=IN IP4 0.0.0.0\r\na=ice-ufrag:%s\r\na=ice-pwd:%s\r\na=fingerprint:%s\r\n"+
			"a=setup:passive\r\na=mid:%s\r\na=sendonly\r\na=rtcp-mux\r\na=rtcp-rsize\r\n", local.Ufrag, local.Password, fingerprint, m.mid)
		for _, f := range m.chosen {
			f.Write(&b, "nack", "nack pli", "ccm fir")
		}
		fmt.Fprintf(&b, "a=msid:srsx %[1]s\r\na=ssrc:%[2]d cname:srsx\r\na=ssrc:%[2]d msid:srsx %[1]s\r\n", m.kind, m.kind.ssrc())
	}
	return b.String()
}

// NegotiatedCodecs returns the codecs that upstream may send after an offer and its answer.
func NegotiatedCodecs(offer, answer []byte) ([]Codec, error) {
	var o, a pionsdp.SessionDescription
	if err := errors.Join(o.Unmarshal(offer), a.Unmarshal(answer)); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrAnswer, err)
	}
	formats := make(map[uint8]sdp.Format)
	for _, description := range o.MediaDescriptions {
		for _, f := range readMedia(description).formats {
			formats[f.Payload] = f
		}
	}
	var codecs []Codec
	for _, description := range a.MediaDescriptions {
		m := readMedia(description)
		if _, inactive := m.Attribute("inactive"); m.kind == kinds || m.MediaName.Port.Value == 0 || inactive {
			continue
		}
		for _, f := range m.formats {
			offered, ok := formats[f.Payload]
			codec := Codec{Kind: m.kind, Payload: f.Payload, Map: cmp.Or(f.Map, offered.Map), Format: cmp.Or(f.Parameters, offered.Parameters)}
			if ok && codec.isMedia() {
				codecs = append(codecs, codec)
			}
		}
	}
	if len(codecs) == 0 {
		return nil, fmt.Errorf("%w: no media", ErrAnswer)
	}
	return codecs, nil
}
