package rtmp

import (
	"errors"
	"testing"
)

func TestRedirectKeepsTLS(t *testing.T) {
	at, err := parseLocation("rtmps://cdn/live/key")
	if err != nil {
		t.Fatal(err)
	}

	for target, want := range map[string]error{"rtmp://next/live": errInsecureRedirect, "rtmps://next/live": nil} {
		next, got := at.redirected(target)
		if !errors.Is(got, want) || (got == nil && next.hostPort != "next:443") {
			t.Errorf("%s leads to %q, %v; want the error %v", target, next.hostPort, got, want)
		}
	}
}
