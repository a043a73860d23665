package channel_test

import (
	"fmt"
	"strings"
	"testing"

	"srsx/proxy/channel"
)

func TestInputsAreShownWithoutKeys(t *testing.T) {
	for text, want := range map[string]string{
		"in/main":                                       "in/main",
		"example.com/in/main":                           "example.com/in/main",
		"rtmp://h:1936/live/SECRET":                     "rtmp://h:1936/live/***",
		"RTMPS://h/live/a/b?key=SECRET":                 "rtmps://h/live/***",
		"rtmp://h/SECRET":                               "rtmp://h/***",
		"rtmp://h/live?key=SECRET/cam":                  "rtmp://h/***",
		"rtmp://u:12/SECRET@h/live/cam":                 "rtmp://u:12/***",
		"https://user:SECRET@[::1]/live/cam.flv#SECRET": "https://[::1]/live/***",
		"https://h/SECRETSECRETSECRET/cam.flv":          "https://h/***",
		"rtsp://h/admin:SECRET/main":                    "rtsp://h/***",
	} {
		in := input(t, " "+text+"\r")
		all := fmt.Sprintf("%v %+v %#v", in, channel.Spec{Inputs: []channel.Input{in}}, in)
		if in.String() != want || strings.Contains(all, "SECRET") {
			t.Errorf("%q is shown as %s; want %s", text, all, want)
		}
	}
}

func TestBadAddressesAreRefusedWithoutQuotes(t *testing.T) {
	for text, want := range map[string]string{
		"SECRET":                      "want a stream",
		"in/main?key=SECRET":          "want a stream",
		"srt://h:1?streamid=SECRET":   "must start with rtmp://",
		"rtmp:///live/SECRET":         "no host",
		"rtmp://h:99999/live/SECRET":  "port",
		"rtmp://h/live/SECRET%":       "%25",
		"rtmp://h?key=SECRET":         "names no stream",
		"rtmp://u:SECRET@h/":          "names no stream",
		"rtmp://h/live/SECRET\nmore.": "not a valid URL",
	} {
		_, err := channel.ParseInput(text)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%q: %v; want %q", text, err, want)
		}
	}
	if _, err := channel.ParseOutput("https://h/live/cam.flv"); err == nil {
		t.Error("an output by HTTP is accepted")
	}
}
