package fsm_test

import (
	"encoding/json"
	"testing"

	"srsx/fsm"
)

func TestShortNamesAreReadableAndLossless(t *testing.T) {
	for want, s := range map[string]fsm.Stream{
		"live/cam":                   {VHost: fsm.DefaultVHost, App: "live", Name: "cam"},
		"tv.example/a%2Fb/cam":       {VHost: "tv.example", App: "a/b", Name: "cam"},
		"live/直播(1),'é'":             {VHost: fsm.DefaultVHost, App: "live", Name: "直播(1),'é'"},
		"live/%D6%B1%B2%A5":          {VHost: fsm.DefaultVHost, App: "live", Name: "\xd6\xb1\xb2\xa5"},
		"live/%1B[2J%20%25%E2%80%AE": {VHost: fsm.DefaultVHost, App: "live", Name: "\x1b[2J %\u202e"},
	} {
		var decoded fsm.Stream
		if encoded, _ := json.Marshal(s); json.Unmarshal(encoded, &decoded) != nil || decoded != s {
			t.Errorf("%s is %s after JSON: %s", s, decoded, encoded)
		}
		if back, err := fsm.ParseStream(s.Short()); s.Short() != want || back != s {
			t.Errorf("Short of %s = %s, read back as %s, %v; want %s", s, s.Short(), back, err, want)
		}
	}
}
