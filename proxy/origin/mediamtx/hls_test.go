package mediamtx_test

import (
	"strings"
	"testing"

	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/mediamtx"
)

func TestSecretIsTakenOutOfEachURI(t *testing.T) {
	const secret = "06585117-1125-4db4-b9c0-0123456789ab"
	sessions := mediamtx.Kind{}.Dialect(kind.Identity{}).Sessions
	for uri, want := range map[string]string{
		"video1_stream.m3u8?session=S":                "video1_stream.m3u8",
		`URI="audio2_stream.m3u8?session=S&srsx=abc"`: `URI="audio2_stream.m3u8?srsx=abc"`,
		"main_stream.m3u8?jwt=a&session=S&token=b":    "main_stream.m3u8?jwt=a&token=b",
	} {
		playlist := []byte(strings.Replace(uri, "=S", "="+secret, 1))
		if got := string(sessions.WithoutSecrets(playlist)); got != want || sessions.SecretOf(playlist) != "session="+secret {
			t.Errorf("%s became %s with the secret %q; want %s", uri, got, sessions.SecretOf(playlist), want)
		}
	}
	for _, other := range []string{"low.m3u8?session=" + secret, "video1_stream.m3u8?session=7", "video1_stream.m3u8?mysession=" + secret} {
		if got := sessions.SecretOf([]byte(other)); got != "" {
			t.Errorf("%s has the secret %q; want it left to its own origin", other, got)
		}
	}
}
