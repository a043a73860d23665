package urltext_test

import (
	"cmp"
	"testing"

	"srsx/proxy/inet/urltext"
)

func TestPullQueryNamesNoOtherVHost(t *testing.T) {
	const query, want = "k=v&vhost=a&vhost=b&x=y,vhost,b&z?domain=b&myvhost=b", "k=v&vhost=a&myvhost=b"
	if got := urltext.PullQuery(query, "a"); got != want {
		t.Errorf("urltext.PullQuery = %q; want %q", got, want)
	}
}

func TestLoginsAreHidden(t *testing.T) {
	for text, want := range map[string]string{
		"open rtsp://admin:a/b@c@cam:554/s: no such file": "open rtsp://***@cam:554/***: no such file",
		`no command "RTSPS://cam?password=x"; see help`:   `no command "RTSPS://cam/***"; see help`,
		"/api/v1/channels/v/admin:secret@cam/a":           "/api/v1/channels/v/***@cam/a",
		"write rtmp://USER:PASSWORD@HOST/APP/NAME":        "",
		"http://peer:80/a, to: me@example.com":            "",
		"from rtsp://cam:554/*** to rtsp:// or rtmp://":   "",
	} {
		if got := urltext.HideLogins(text); got != cmp.Or(want, text) {
			t.Errorf("%s: got %s", text, got)
		}
	}
}
