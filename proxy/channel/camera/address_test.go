package camera

import (
	"strings"
	"testing"
)

func TestAddressesAreReadAsTyped(t *testing.T) {
	pin := strings.Repeat("ab", 32)

	for text, want := range map[string]Address{
		"RTSP://cam":                       {Host: "cam"},
		"rtsp://u:a@b@[::1]:8554/a b":      {Host: "[::1]:8554", login: "u:a@b", path: "/a%20b"},
		"rtsp://u:12/34@10.0.0.1/a":        {Host: "10.0.0.1", login: "u:12/34", path: "/a"},
		"rtsp://u:a@b#c@cam.example/a":     {Host: "cam.example", login: "u:a@b#c", path: "/a"},
		"rtsp://u:a?b@cam/a":               {Host: "cam", login: "u:a?b", path: "/a"},
		"rtsp://u:p@10.0.0.1/a@10.0.0.2/b": {Host: "10.0.0.1", login: "u:p", path: "/a@10.0.0.2/b"},
		"rtsp://u:p@cam.example/live@main": {Host: "cam.example", login: "u:p", path: "/live@main"},
		"rtsp://cam/live@main":             {Host: "cam", path: "/live@main"},
		"rtsp://cam:554/pw=a@b&channel=1":  {Host: "cam:554", path: "/pw=a@b&channel=1"},
		"rtsps://cam/a#sha256=" + pin:      {Host: "cam", path: "/a", pin: pin},

		"rtsps://cam#sha256=" + strings.Repeat("AB:", 31) + "AB": {Host: "cam", pin: pin},
	} {
		got, err := ParseAddress(text)
		want.Scheme, _, _ = strings.Cut(strings.ToLower(text), ":")
		if err != nil || got != want {
			t.Errorf("%s: %+v, %v; want %+v", text, got, err, want)
		}
	}
}

func TestBadAddressesAreNotQuoted(t *testing.T) {
	for text, want := range map[string]string{
		"rtsp://admin:SECRET/a":                           "no host",
		"rtsp://10.0.0.1@admin:SECRET/a":                  "no host",
		"rtsp://10.0.0.1:554@SECRET/a":                    "no host",
		"rtsp://u:SECRET@cam:99999/a":                     "wrong port",
		"rtsp://u:12/SECRET@cam/a":                        "unclear",
		"rtsp://u:a@SECRET.b/c@10.0.0.1/a":                "unclear",
		"rtsp://cam/SECRET\r\nSession: 1":                 "one line",
		"rtsps://cam/a#sha256=SECRET":                     "64 hex digits",
		"rtsp://cam/a#sha256=" + strings.Repeat("ab", 32): "needs rtsps",
	} {
		_, err := ParseAddress(text)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%q: %v; want %q", text, err, want)
		}
	}
}
