package rtmp_test

import (
	"fmt"
	"strings"
	"testing"

	"srsx/test/kit/origintest"
)

func redirectStatus(target string) *origintest.Status {
	return &origintest.Status{Code: "NetConnection.Connect.Rejected", Redirect: target}
}

func TestRemotePublisherFollowsARedirect(t *testing.T) {
	for target, want := range map[string]string{
		"rtmp://next":                "live cam?key=k",
		"rtmp://next/live/":          "live cam?key=k",
		"rtmp://next/other/instance": "other/instance cam?key=k",
		"rtmp://next/other?ticket=t": "other?ticket=t cam?key=k",
		"rtmp://next/other/cam":      "other cam?key=k",
		"rtmp://private/live":        "private:1935 is not allowed",
		"http://next/live":           "not rtmp or rtmps",
		"rtmp://cdn/live":            "redirect",
	} {
		for _, script := range []origintest.Script{{RefuseConnect: redirectStatus(target)}, {RefusePublish: redirectStatus(target)}} {
			first := origintest.Start(t, origintest.Config{Script: script})
			next := origintest.Start(t, origintest.Config{})
			remote := remoteAt(map[string]string{"cdn:1935": first.RTMP(), "next:1935": next.RTMP()})

			p, err := remote.Publish(t.Context(), "rtmp://cdn/live/cam?key=k")
			got := fmt.Sprint(err)
			if err == nil {
				_ = p.Close()
				got = next.Seen("publish")[0].App + " " + next.Seen("publish")[0].Name
			}
			if !strings.Contains(got, want) {
				t.Errorf("%s: %s; want %s", target, got, want)
			}
		}
	}
}
