package ingest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy/webrtc/sdp"
	"srsx/test/kit/proxytest"
)

func TestOffersThatAreRelayed(t *testing.T) {
	for text, want := range map[string]error{
		sessionLines + audioLines + videoLines: nil,
		sessionLines + audioLines:              nil,
		sessionLines + audioLines + strings.Replace(videoLines, " 9 ", " 0 ", 1) + "a=bundle-only\r\n": nil,

		"v=0\r\nm=\r\n": errSyntax,
		strings.Replace(sessionLines, "fingerprint", "x", 1) + videoLines:    ErrPlain,
		sessionLines + videoLines + "a=rid:h send\r\na=simulcast:send h\r\n": errSimulcast,
		sessionLines + videoLines + "a=ssrc-group:SIM 1 2\r\n":               errSimulcast,
		sessionLines + videoLines + videoLines:                               errSections,
		sessionLines + videoLines + audioLines + "a=recvonly\r\n":            errSections,

		sessionLines + videoLines + "m=application 9 UDP/DTLS/SCTP webrtc-datachannel\r\n": errSections,
		sessionLines + videoLines + strings.Replace(audioLines, "opus", "lyra", 1):         errCodecs,
		sessionLines + videoLines + strings.ReplaceAll(audioLines, "111", "96"):            errPayloads,
	} {
		if _, err := ReadOffer([]byte(text)); !errors.Is(err, want) {
			t.Errorf("%v; want %v for\n%s", err, want, text)
		}
	}
}

func requireLines(t *testing.T, description []byte, wanted, unwanted []string) {
	t.Helper()

	for _, line := range wanted {
		if !strings.Contains(string(description), line+"\r\n") {
			t.Errorf("no %q in\n%s", line, description)
		}
	}
	for _, text := range unwanted {
		if strings.Contains(string(description), text) {
			t.Errorf("%q in\n%s", text, description)
		}
	}
}

func TestEncoderGetsTheOriginsChoice(t *testing.T) {
	offer, err := ReadOffer([]byte(sessionLines + audioLines + videoLines))
	if err != nil {
		t.Fatal(err)
	}

	theirs := sessionLines + strings.Replace(audioLines, " 9 ", " 0 ", 1) + "m=video 9 UDP/TLS/RTP/SAVPF 50 96 102\r\na=fmtp:96 max-fr=30\r\n"
	requireLines(t, transport{}.answer(offer.sections, accepted(offer.sections, []byte(theirs))), []string{
		"a=group:BUNDLE 1", "m=audio 0 UDP/TLS/RTP/SAVPF 111", "m=video 9 UDP/TLS/RTP/SAVPF 96 102 97", "a=fmtp:96 max-fr=30",
		"a=rtcp-fb:96 nack", "a=rtcp-fb:96 transport-cc", "a=fmtp:97 apt=96", "transport-wide-cc-extensions-01",
	}, []string{"goog-remb", "red/"})
}

// An encoder may send any codec of the answer, and the next origin must take that one.
func TestNextOriginIsOfferedTheCodecInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEncoder(t)
		requireLines(t, e.Offer(), []string{"m=video 9 UDP/TLS/RTP/SAVPF 102 96", "a=rtcp-fb:102 nack"}, []string{"rtx", "extmap", "candidate"})

		e.play(time.Second)
		requireLines(t, e.Offer(), []string{"m=video 9 UDP/TLS/RTP/SAVPF 96"}, []string{"H264"})

		if e.suits([]byte(sessionLines+audioLines+"m=video 9 UDP/TLS/RTP/SAVPF 102\r\n")) || e.suits([]byte(sessionLines+videoLines)) {
			t.Error("an origin suits that lacks a track or the codec")
		}
	})
}

func FuzzDescriptions(f *testing.F) {
	f.Add(sessionLines+audioLines+videoLines, sessionLines+videoLines+audioLines)
	f.Add(sessionLines+videoLines+"a=extmap:999 x\r\na=rtpmap:96 VP8/0\r\n", sessionLines+"m=video 9 RTP/AVP 96 96 300\r\n")

	var payloads, codecs, repaired strings.Builder
	for payload := range 127 {
		fmt.Fprintf(&payloads, " %d", payload)
		fmt.Fprintf(&codecs, "a=rtpmap:%d VP8/90000\r\n", payload)
		fmt.Fprintf(&repaired, "apt=%d;", payload)
	}

	long := strings.Repeat(";", 10_000)
	for _, forAll := range []string{"a=fmtp:* ", "a=rtpmap:* VP8/", "a=rtpmap:127 rtx/90000\r\na=fmtp:127 " + repaired.String()} {
		text := sessionLines + "m=video 9 RTP/AVP 127" + payloads.String() + "\r\n" + codecs.String() + forAll + long + "\r\n"
		f.Add(text, text)
	}

	f.Fuzz(func(t *testing.T, theirOffer, theirAnswer string) {
		size := len(theirOffer) + len(theirAnswer)

		proxytest.AllocatesInProportion(t, size, func() {
			offer, err := ReadOffer([]byte(theirOffer))
			if err != nil {
				return
			}

			own := transport{credentials: sdp.NewCredentials()}
			for _, description := range [][]byte{own.offer(offer.sections), own.answer(offer.sections, accepted(offer.sections, []byte(theirAnswer)))} {
				proxytest.IsSmallMultiple(t, len(description), 4, size)
				if strings.Count(string(description), "\nm=") != len(offer.sections) {
					t.Errorf("not %d sections:\n%s", len(offer.sections), description)
				}
			}
		})
	})
}

func TestOnlyFFmpegIsSparedTheAlert(t *testing.T) {
	for origin, want := range map[string]bool{"o=FFmpeg": true, "o=rtc": false} {
		offer, err := ReadOffer([]byte(strings.Replace(sessionLines, "o=-", origin, 1) + audioLines))
		if err != nil || offer.partner.HangsAtAlert != want {
			t.Errorf("%s: %+v, %v; want HangsAtAlert %t", origin, offer, err, want)
		}
	}
}
