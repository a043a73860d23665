package rtsp

import "testing"

func TestH264WithoutAModeMayHaveFragments(t *testing.T) {
	const h264 = "m=video 0 RTP/AVP 96\r\na=rtpmap:96 H264/90000\r\n"

	for section, want := range map[string]string{
		h264: "packetization-mode=1",
		h264 + "a=fmtp:96 profile-level-id=42\r\n":   "packetization-mode=1;profile-level-id=42",
		h264 + "a=fmtp:96 packetization-mode=0\r\n":  "packetization-mode=0",
		"m=video 0 RTP/AVP 96\r\na=rtpmap:96 H265/9": "",
	} {
		media, err := parseDescription("v=0\r\nm=audio 0 RTP/AVP 96\r\na=fmtp:96 config=1\r\n" + section)
		if err != nil {
			t.Fatal(err)
		}

		media.declareFragments()

		passedOn, err := parseDescription(media.text)
		if err != nil || passedOn.tracks[0].fmtp != "config=1" || passedOn.tracks[1].fmtp != want || media.tracks[1].fmtp != want {
			t.Errorf("%q becomes %q, %v; want %q for the picture", section, media.text, err, want)
		}
	}
}
