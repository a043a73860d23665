package proxy_test

import (
	"encoding/json"
	"strings"
	"testing"

	"srsx/proxy"
)

func TestUserAgentIsBoundedText(t *testing.T) {
	for said, want := range map[string]string{
		"":                             "",
		"Lavf/59.27.100":               "Lavf/59.27.100",
		"a\r\nb\x1b[0m\xff\u202e":      "a\ufffd\ufffdb\ufffd[0m\ufffd\ufffd",
		strings.Repeat("x", 60_000):    strings.Repeat("x", 256),
		"xx" + strings.Repeat("播", 99): "xx" + strings.Repeat("播", 84),
		strings.Repeat("\xff", 300):    strings.Repeat("\ufffd", 85),
	} {
		agent := proxy.NewUserAgent(said)
		if agent.String() != want {
			t.Errorf("%.40q gives %q; want %q", said, agent, want)
		}
		encoded, err := json.Marshal(agent)
		if err != nil {
			t.Fatal(err)
		}
		var decoded proxy.UserAgent
		err = json.Unmarshal(encoded, &decoded)
		if err != nil || decoded != agent {
			t.Errorf("%s is read as %q, %v", encoded, decoded, err)
		}
	}
}
