package fanout

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	pionsdp "github.com/pion/sdp/v3"

	"srsx/proxy/webrtc/sdp"
	"srsx/test/kit/proxytest"
)

var local = sdp.Credentials{Ufrag: "oooo", Password: "0123456789abcdef01234567"}

// offerOf builds a browser's offer from media sections.
func offerOf(lines ...string) []byte {
	return []byte("v=0\r\no=- 1 2 IN IP4 127.0.0.1\r\ns=-\r\nt=0 0\r\na=fingerprint:sha-256 AB:CD\r\n" + strings.Join(lines, "\r\n") + "\r\n")
}

const (
	audioSection = "m=audio 9 UDP/TLS/RTP/SAVPF 111 0\r\na=mid:0\r\na=recvonly\r\na=rtpmap:111 opus/48000/2\r\na=fmtp:111 useinbandfec=1\r\na=rtpmap:0 PCMU/8000"
	videoSection = "m=video 9 UDP/TLS/RTP/SAVPF 98 102 104 106 45\r\na=mid:1\r\na=recvonly\r\na=rtcp-fb:* nack\r\n" +
		"a=rtpmap:98 VP8/90000\r\na=rtcp-fb:98 nack pli\r\na=rtcp-fb:98 transport-cc\r\n" +
		"a=rtpmap:102 H264/90000\r\na=fmtp:102 packetization-mode=0;profile-level-id=42e01f\r\n" +
		"a=rtpmap:104 H264/90000\r\na=fmtp:104 packetization-mode=1;profile-level-id=640c1f\r\n" +
		"a=rtpmap:106 H264/90000\r\na=fmtp:106 packetization-mode=1;profile-level-id=42e01f\r\n" +
		"a=rtpmap:45 AV1/90000"
	data = "m=application 9 UDP/DTLS/SCTP webrtc-datachannel\r\na=mid:2"
)

func TestViewerGetsTheFormatThatSuitsTheSource(t *testing.T) {
	h264 := func(format string) []Codec {
		return []Codec{{Kind: Video, Payload: 125, Map: "H264/90000", Format: format}}
	}
	for what, c := range map[string]struct {
		codecs []Codec
		want   uint8
	}{
		"VP8":                  {[]Codec{{Kind: Video, Payload: 125, Map: "VP8/90000"}}, 98},
		"H.264":                {h264("profile-level-id=42e034;packetization-mode=1"), 106},
		"H.264, high":          {h264("packetization-mode=1;profile-level-id=640033"), 104},
		"H.264, single units":  {h264("packetization-mode=0;profile-level-id=42e01f"), 102},
		"H.264, of no profile": {h264("packetization-mode=1"), 104},
	} {
		a, err := accept(offerOf(audioSection, videoSection), c.codecs, local, "FF")
		if err != nil {
			t.Errorf("%s: %v", what, err)
			continue
		}
		if got := a.payloads[Video][125]; got != c.want|mappedBit {
			t.Errorf("%s goes as type %d; want %d", what, got&127, c.want)
		}
	}
}

func TestAnswerListsSupportedMedia(t *testing.T) {
	a, err := accept(offerOf(audioSection, videoSection, data), sourceCodecs(), local, "sha-256 FF:EE")
	if err != nil {
		t.Fatal(err)
	}
	var parsed pionsdp.SessionDescription
	err = parsed.UnmarshalString(a.answer)
	if err != nil {
		t.Fatalf("%v in\n%s", err, a.answer)
	}
	if len(parsed.MediaDescriptions) != 3 || parsed.MediaDescriptions[2].MediaName.Port.Value != 0 {
		t.Errorf("want three media, the last rejected:\n%s", a.answer)
	}
	for _, want := range []string{
		"a=group:BUNDLE 0 1\r\n", "m=audio 9 UDP/TLS/RTP/SAVPF 111\r\n", "m=video 9 UDP/TLS/RTP/SAVPF 98\r\n", "a=setup:passive\r\n",
		"a=ice-lite\r\n", "a=fingerprint:sha-256 FF:EE\r\n", "a=sendonly\r\n", "a=rtcp-fb:98 nack\r\n", "a=rtcp-fb:98 nack pli\r\n",
		"a=fmtp:111 useinbandfec=1\r\n", "a=ice-ufrag:oooo\r\n",
	} {
		if !strings.Contains(a.answer, want) {
			t.Errorf("no %q in\n%s", want, a.answer)
		}
	}
	if strings.Contains(a.answer, "transport-cc") {
		t.Error("the answer advertises unsupported feedback")
	}
}

func TestOfferThatCannotBeServedIsRefused(t *testing.T) {
	h265 := []Codec{{Kind: Audio, Payload: opus, Map: "opus/48000/2"}, {Kind: Video, Payload: 116, Map: "H265/90000"}}
	for what, c := range map[string]struct {
		offer  []byte
		codecs []Codec
		want   error
	}{
		"no SDP":         {[]byte("hello"), sourceCodecs(), ErrOffer},
		"no fingerprint": {[]byte("v=0\r\no=- 1 2 IN IP4 127.0.0.1\r\ns=-\r\nt=0 0\r\n" + audioSection + "\r\n"), sourceCodecs(), ErrOffer},
		"no codec":       {offerOf(audioSection, videoSection), h265, ErrCodec},
		"sends":          {offerOf(strings.ReplaceAll(videoSection, "recvonly", "sendonly")), sourceCodecs(), ErrCodec},
		"audio only":     {offerOf(audioSection), h265, nil},
	} {
		if _, err := accept(c.offer, c.codecs, local, "FF"); !errors.Is(err, c.want) {
			t.Errorf("%s: %v; want %v", what, err, c.want)
		}
	}
}

func TestCodecsAreThoseOfTheAnswer(t *testing.T) {
	answer := []byte("v=0\r\no=- 1 2 IN IP4 0.0.0.0\r\ns=-\r\nt=0 0\r\nm=audio 0 UDP/TLS/RTP/SAVPF 111\r\nm=video 9 UDP/TLS/RTP/SAVPF 106\r\na=rtpmap:106 H264/90000\r\n")
	codecs, err := NegotiatedCodecs(offerOf(audioSection, videoSection), answer)
	want := Codec{Kind: Video, Payload: 106, Map: "H264/90000", Format: "packetization-mode=1;profile-level-id=42e01f"}
	if err != nil || len(codecs) != 1 || codecs[0] != want {
		t.Errorf("Agreed = %+v, %v; want %+v", codecs, err, want)
	}
}

// Any accepted offer gets a valid answer with the same number of media sections.
func FuzzOffer(f *testing.F) {
	f.Add(offerOf(audioSection, videoSection, data))
	f.Add(offerOf("m=video 9 X 200 -1 98", "a=rtpmap:98 VP8/90000", "m=", "a=mid:\x00"))

	allPayloads := []byte("m=video 9 RTP/AVP")
	for payload := range 128 {
		allPayloads = fmt.Appendf(allPayloads, " %d", payload)
	}
	f.Add(offerOf(audioSection, videoSection, string(allPayloads), "a=rtpmap:* H264/90000", "a=fmtp:* "+strings.Repeat("x", 10_000)))
	f.Add(offerOf(audioSection, videoSection+strings.Repeat("\n"+string(allPayloads)+strings.Repeat("\na=rtcp-fb:*", 17), 200)))

	f.Fuzz(func(t *testing.T, offer []byte) {
		var a negotiation
		var err error

		proxytest.AllocatesInProportion(t, len(offer), func() { a, err = accept(offer, sourceCodecs(), local, "FF") })
		proxytest.IsSmallMultiple(t, len(a.answer), 4, len(offer))
		if err != nil {
			return
		}
		var o, parsed pionsdp.SessionDescription
		err = errors.Join(o.Unmarshal(offer), parsed.UnmarshalString(a.answer))
		if err != nil || len(parsed.MediaDescriptions) != len(o.MediaDescriptions) {
			t.Errorf("%v: %q is answered by %q", err, offer, a.answer)
		}
		_, _ = NegotiatedCodecs(offer, []byte(a.answer))
	})
}

func TestFeedbackMayEndWithASpace(t *testing.T) {
	a, err := accept(offerOf(audioSection, strings.Replace(videoSection, "* nack", "* nack ", 1)), sourceCodecs(), local, "FF")
	if err != nil || !strings.Contains(a.answer, " nack\r\n") {
		t.Errorf("answer without nack: %s, %v", a.answer, err)
	}
}
