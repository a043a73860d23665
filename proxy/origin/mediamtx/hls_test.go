package mediamtx_test

import (
	"strings"
	"testing"

	"srsx/proxy/origin/mediamtx"
)

func TestSecretIsTakenOutOfEachURI(t *testing.T) {
	const secret = "06585117-1125-4db4-b9c0-0123456789ab"
	for uri, want := range map[string]string{
		"video1_stream.m3u8?session=S":                "video1_stream.m3u8",
		`URI="audio2_stream.m3u8?session=S&srsx=abc"`: `URI="audio2_stream.m3u8?srsx=abc"`,
		"main_stream.m3u8?jwt=a&session=S&token=b":    "main_stream.m3u8?jwt=a&token=b",
	} {
		playlist := []byte(strings.Replace(uri, "=S", "="+secret, 1))
		if got := string(mediamtx.WithoutSession(playlist)); got != want || mediamtx.SessionOf(playlist) != secret {
			t.Errorf("%s became %s with the secret %q; want %s", uri, got, mediamtx.SessionOf(playlist), want)
		}
	}
	for _, other := range []string{"low.m3u8?session=" + secret, "video1_stream.m3u8?session=7", "video1_stream.m3u8?mysession=" + secret} {
		if got := mediamtx.SessionOf([]byte(other)); got != "" {
			t.Errorf("%s has the secret %q; want it left to its own origin", other, got)
		}
	}
}
